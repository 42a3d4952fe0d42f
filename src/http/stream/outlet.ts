/** The transport of one response. */
export interface Outlet {
  /** Bytes that the transport keeps for an open stream. */
  readonly cost: number;
  /** The rest of the request's body, where the transport has it in a lighter form than a web stream. */
  readonly chunks?: AsyncIterator<Uint8Array>;
  /** Takes over the response. From here on the listener, not the transport, counts `cost` in the budget. */
  listen(listener: OutletListener): void;
  /** Once, before any `write`. */
  respond(status: number, headers: Headers): void;
  /** The next `size` bytes are one HTTP chunk or WebSocket message. Otherwise each write is one. */
  beginFrame?(size: number): void;
  /**
   * `bytes` are not empty and never change, so other outlets may get them too. False: hold back until `onDrain`. The outlet of a
   * stream counts what it keeps as unsent.
   */
  write(bytes: Uint8Array): boolean;
  /** Completes the response after what was written. */
  end(): void;
  /** Breaks the response off, so that the client sees a failure. */
  abort(): void;
}

export interface OutletListener {
  /** The outlet takes more. It may also say so when nothing was held back. */
  onDrain(): void;
  /** The client is gone, and further writes are dropped. */
  onGone(): void;
}
