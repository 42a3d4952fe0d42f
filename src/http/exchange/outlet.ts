import type { HttpField } from "../../io/net.ts";

/** The transport of one response: HTTP/1.1, HTTP/2, or a WebSocket. */
export interface Outlet {
  /** Sets the listener for this response's events, replacing any earlier one. */
  listen(listener: OutletListener): void;
  /**
   * Declares the response a stream, whose client may pause. It must precede `respond`. Returns the memory that the
   * transport holds for the stream, which the caller must charge to the client's budget from then on.
   * `isWatch` says that the stream will not end by itself.
   */
  beginStream(isWatch: boolean): number;
  /** Makes the connection that carries this response accept no further requests. */
  retireConnection(): void;
  /** If this is set and returns true, a response with a 5xx status retires its connection. */
  isTurningAway?: () => boolean;
  /** Sends the status and headers. It must be called once, before any `write`. */
  respond(status: number, fields: readonly HttpField[]): void;
  /** Begins an HTTP chunk or WebSocket message of `size` bytes. Without this call, each write forms its own. */
  beginFrame?(size: number): void;
  /**
   * Sends body bytes, which must be non-empty and immutable, so that outlets can share them. Returns false if the
   * caller must wait for `onDrain`. For a stream, the outlet charges queued bytes to the memory pool for unsent output.
   */
  write(bytes: Uint8Array): boolean;
  /** Completes the response after what was written. */
  end(): void;
  /** Breaks the response off, so that the client sees a failure. */
  abort(): void;
}

export interface OutletListener {
  /** The outlet accepts writes again. This may also be called when no write was blocked. */
  onDrain(): void;
  /** Called when the client has gone away. Further writes are dropped. */
  onGone(): void;
}
