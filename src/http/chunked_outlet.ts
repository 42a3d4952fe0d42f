/** A streamed response on HTTP/1.1. node:http has read its request, but its bytes go straight to the socket. */

import { bytesFromLatin1, utf8 } from "../base/bytes.ts";
import { HTTP1_STREAM_COST } from "./limits.ts";
import type { Http1Socket } from "./socket.ts";
import type { Outlet, OutletListener } from "./stream/mod.ts";
import { statusText } from "./status_text.ts";

const LINE_END = utf8("\r\n"), LAST_CHUNK = utf8("0\r\n\r\n");

/** The watchers of one event follow each other, and their chunks have one size. */
let lastChunk = { size: 0, head: LINE_END };

export class ChunkedOutlet implements Outlet {
  readonly cost = HTTP1_STREAM_COST;
  readonly #socket: Http1Socket;
  readonly #onEnd: () => void;
  /** Without chunks, as in HTTP/1.0, the response ends with the connection. */
  #isChunked: boolean;
  readonly #isLast: boolean;
  /** Bytes that the present chunk still lacks. */
  #leftSize = 0;

  /** `isLast`: the connection closes after this response. `onEnd` runs once the socket has taken the whole response. */
  constructor(socket: Http1Socket, isChunked: boolean, isLast: boolean, onEnd: () => void) {
    this.#socket = socket;
    this.#isChunked = isChunked;
    this.#isLast = isLast;
    this.#onEnd = onEnd;
  }

  listen(listener: OutletListener): void {
    this.#socket.writer = listener;
    this.#socket.mayStall = true;
    if (this.#socket.isClosed) listener.onGone();
  }

  respond(status: number, headers: Headers): void {
    let head = `HTTP/1.1 ${status} ${statusText(status) ?? "unknown"}\r\n`;
    for (const [name, value] of headers) if (name !== "connection") head += `${name}: ${value}\r\n`;
    head += `Date: ${new Date().toUTCString()}\r\nConnection: ${this.#isLast ? "close" : "keep-alive"}\r\n`;
    this.#isChunked &&= !headers.has("content-length");
    this.#socket.write(bytesFromLatin1(`${head}${this.#isChunked ? "Transfer-Encoding: chunked\r\n" : ""}\r\n`));
  }

  beginFrame(size: number): void {
    if (!this.#isChunked) return;
    if (lastChunk.size !== size) lastChunk = { size, head: utf8(`${size.toString(16)}\r\n`) };
    this.#socket.write(lastChunk.head);
    this.#leftSize = size;
  }

  write(bytes: Uint8Array): boolean {
    if (!this.#isChunked) return this.#socket.write(bytes);
    if (this.#leftSize === 0) this.beginFrame(bytes.length);
    this.#leftSize -= bytes.length;
    const isFlowing = this.#socket.write(bytes);
    return this.#leftSize > 0 ? isFlowing : this.#socket.write(LINE_END);
  }

  end(): void {
    if (this.#isChunked) this.#socket.write(LAST_CHUNK);
    this.#socket.mayStall = false;
    if (this.#socket.isBlocked) this.#socket.writer = { onDrain: this.#onEnd, onGone() {} };
    else this.#onEnd();
  }

  abort(): void {
    this.#socket.destroy();
  }
}
