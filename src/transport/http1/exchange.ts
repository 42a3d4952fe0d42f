/** One request on a server's connection, and its response. */

import { assert } from "../../base/assert.ts";
import { utf8 } from "../../base/bytes.ts";
import type { ByteStream, HttpExchange, HttpField, StreamSecurity } from "../../io/net.ts";
import type { Framing, RequestHead } from "./head.ts";
import type { Output } from "./output.ts";
import { statusText } from "./status_text.ts";

/** What an exchange needs of its connection. */
export interface ExchangeConnection {
  readonly stream: ByteStream;
  readonly output: Output;
  pauseBody(): void;
  resumeBody(): void;
  /** Tells the connection that the response begins. Returns whether it may serve another request afterwards. */
  beginResponse(framing: Framing): boolean;
  /** Tells the connection that the response is a stream, which may last for days. */
  beginStream(): void;
  /** Switches protocols (status 101). All further input is then treated as the body of this request. */
  upgrade(): void;
  /** Called when the handler has completed the response. */
  onResponded(): void;
  retire(): void;
  drop(): void;
}

const SWITCHING_PROTOCOLS = 101;
const LINE_END = utf8("\r\n");
const LAST_CHUNK = utf8("0\r\n\r\n");

/** The last chunk header is cached, because one event is sent to many watchers in a row, in chunks of the same size. */
let lastChunk = { size: 0, head: LINE_END };

export class Http1Exchange implements HttpExchange {
  readonly method: string;
  readonly scheme = "http";
  authority: string;
  path: string;
  headers: readonly HttpField[];
  readonly isVersion10: boolean;
  /**
   * Whether the handler may respond with 101 Switching Protocols. After that, all input of the connection is the
   * request body, and all output is the response body.
   */
  readonly mayUpgrade: boolean;
  /** Set by the handler of an upgraded connection while it cannot continue without input. */
  awaitsClient = false;

  readonly #connection: ExchangeConnection;
  #isResponded = false;
  #isClosed = false;
  #framing: Framing = "none";
  /** Bytes left to send of a body whose length was announced, or of the chunk that `beginChunk` has announced. */
  #left = 0;

  #dataListener: ((chunk: Uint8Array) => void) | undefined = undefined;
  #endListener: (() => void) | undefined = undefined;
  #drainListener: (() => void) | undefined = undefined;
  #abortListener: (() => void) | undefined = undefined;

  constructor(connection: ExchangeConnection, head: RequestHead) {
    this.#connection = connection;
    this.isVersion10 = head.isVersion10;
    this.method = head.method;
    this.authority = head.authority;
    this.path = head.path;
    this.headers = head.headers;
    this.mayUpgrade = head.framing !== "chunked" && head.size === 0;
  }

  // --- For the connection.

  get isResponded(): boolean {
    return this.#isResponded;
  }

  deliver(chunk: Uint8Array): void {
    this.#dataListener?.(chunk);
  }

  deliverEnd(): void {
    const listener = this.#endListener;
    this.#dataListener = this.#endListener = undefined;
    listener?.();
  }

  deliverDrain(): void {
    this.#drainListener?.();
  }

  /** Closes the exchange because its connection was lost, and calls the handler's abort listener. */
  lose(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#abortListener?.();
  }

  // --- For the handler.

  get remoteAddress(): string {
    return this.#connection.stream.remoteAddress;
  }

  get security(): StreamSecurity | undefined {
    return this.#connection.stream.security;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /**
   * The unsent bytes of this response. Requests are served one after the other, so that is all unsent output of the
   * connection.
   */
  get pendingSize(): number {
    return this.#isClosed ? 0 : this.#connection.output.pendingSize;
  }

  /** Returns false if the socket is blocked until the client reads. The `onDrain` listener is then called later. */
  continueOrAwaitDrain(): boolean {
    const { output } = this.#connection;
    if (output.isBlocked) output.awaitDrain(0);
    return !output.isBlocked;
  }

  onData(listener: (chunk: Uint8Array) => void): void {
    this.#dataListener = listener;
  }

  onEnd(listener: () => void): void {
    this.#endListener = listener;
  }

  onDrain(listener: () => void): void {
    this.#drainListener = listener;
  }

  onAbort(listener: () => void): void {
    this.#abortListener = listener;
  }

  pause(): void {
    if (!this.#isClosed) this.#connection.pauseBody();
  }

  resume(): void {
    if (!this.#isClosed) this.#connection.resumeBody();
  }

  /** Makes the connection close after this response. */
  retireConnection(): void {
    if (!this.#isClosed) this.#connection.retire();
  }

  /**
   * Prepares for a response that may last for days, and frees the request's head. From now on, output that the client
   * has not read is charged to the memory budget's pool for unsent output.
   */
  beginStream(): void {
    this.authority = this.path = "";
    this.headers = [];
    if (!this.#isClosed) this.#connection.beginStream();
  }

  respond(status: number, headers: readonly HttpField[]): void {
    if (this.#isClosed) return;
    assert(!this.#isResponded, "an exchange is responded to once");
    this.#isResponded = true;
    const length = headers.findLast((field) => field[0] === "content-length")?.[1];
    const { output } = this.#connection;
    this.#framing = this.#framingOf(status, length);
    this.#left = this.#framing === "length" ? Number(length) : 0;
    const isReusable = this.#connection.beginResponse(this.#framing);
    output.text(`HTTP/1.1 ${status} ${statusText(status)}\r\n`);
    output.fields(headers);
    if (this.#framing === "chunked") output.text("transfer-encoding: chunked\r\n");
    output.text(isReusable || status === SWITCHING_PROTOCOLS ? "\r\n" : "connection: close\r\n\r\n");
    if (status !== SWITCHING_PROTOCOLS) return;
    assert(this.mayUpgrade, "only a request without a body is upgraded");
    this.#connection.upgrade();
  }

  #framingOf(status: number, length: string | undefined): Framing {
    if (status === 204 || status === 304 || this.method === "HEAD") return "none";
    if (length !== undefined) return "length";
    return this.isVersion10 || status === SWITCHING_PROTOCOLS ? "until close" : "chunked";
  }

  write(chunk: Uint8Array): boolean {
    if (!this.#takes(chunk)) return true;
    const { output } = this.#connection;
    if (this.#framing === "chunked") output.chunk(chunk);
    else output.bytes(chunk);
    return output.continueOrAwaitDrain();
  }

  /** Makes the next `size` bytes passed to `share` one chunk. By default, each call of `share` is its own chunk. */
  beginChunk(size: number): void {
    if (this.#isClosed || this.#framing !== "chunked") return;
    if (lastChunk.size !== size) lastChunk = { size, head: utf8(`${size.toString(16)}\r\n`) };
    this.#connection.output.share(lastChunk.head);
    this.#left = size;
  }

  /** Like `write`, for immutable bytes (see `Output.share`). Returns false as soon as the socket blocks. */
  share(bytes: Uint8Array): boolean {
    if (!this.#takes(bytes)) return true;
    const { output } = this.#connection;
    if (this.#framing !== "chunked") return output.share(bytes);
    if (this.#left === 0) this.beginChunk(bytes.length);
    this.#left -= bytes.length;
    assert(this.#left >= 0, "a chunk is not longer than was said");
    const isFlowing = output.share(bytes);
    return this.#left > 0 ? isFlowing : output.share(LINE_END);
  }

  /** Returns whether these body bytes should be sent, and counts them against the Content-Length. */
  #takes({ length }: Uint8Array): boolean {
    if (this.#isClosed || length === 0) return false;
    assert(this.#isResponded, "a body follows its head");
    if (this.#framing !== "length") return this.#framing !== "none";
    this.#left -= length;
    assert(this.#left >= 0, "a body is not longer than was said");
    return true;
  }

  end(trailers: readonly HttpField[] = []): void {
    if (this.#isClosed) return;
    assert(this.#isResponded, "a body follows its head");
    assert(this.#left === 0, "a body is not shorter than was said");
    const { output } = this.#connection;
    if (this.#framing === "chunked" && trailers.length === 0) output.share(LAST_CHUNK);
    else if (this.#framing === "chunked") {
      output.text("0\r\n");
      output.fields(trailers);
      output.text("\r\n");
    }
    this.#isClosed = true;
    this.#connection.onResponded();
  }

  abort(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#connection.drop();
  }
}
