import type { HttpField } from "../../io/net.ts";

/** The transport of one response: HTTP/1.1, HTTP/2, or a WebSocket. */
export interface Outlet {
  /** Replaces the earlier listener. */
  listen(listener: OutletListener): void;
  /**
   * Before `respond`: the response is a stream, whose client may pause. Returns the bytes that the transport keeps for it, which
   * the caller has to count from now on.
   */
  beginStream(): number;
  /** The connection takes no further requests. */
  retireConnection(): void;
  /** Once, before any `write`. */
  respond(status: number, fields: readonly HttpField[]): void;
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
