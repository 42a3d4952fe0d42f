import { Buffer } from "node:buffer";
import { Duplex } from "node:stream";
import { HTTP_READ_SIZE } from "./limits.ts";
import type { Http1Socket, SocketReader } from "./socket.ts";
import type { OutletListener } from "./stream/mod.ts";

/** Milliseconds for a response to a client that has closed its half of such a connection. Then it counts as gone. */
const HTTP_LAST_RESPONSE_MS = 100;

/** The callback that node's streams pass to a write. */
type Callback = (error?: Error | null) => void;

/** An Http1Socket as what node:http takes for a socket. */
export class SocketDuplex extends Duplex implements SocketReader, OutletListener {
  readonly socket: Http1Socket;
  /** A request is being served, and nothing of its response has been written. */
  isResponseDue = false;
  /** The response is written by another party, so what node writes for it is dropped. */
  isMuted = false;
  /** Callback of the write that the socket has not taken in full yet. */
  #onTaken: Callback | undefined = undefined;

  constructor(socket: Http1Socket) {
    super({ allowHalfOpen: true, readableHighWaterMark: HTTP_READ_SIZE });
    this.socket = socket;
    socket.reader = socket.writer = this;
  }

  /** Ends for node:http, which then frees its parser and its messages. The socket stays open, without a reader. */
  release(): void {
    const { socket } = this;
    socket.reader = undefined;
    if (this.readableLength > 0) socket.unread(this.read(this.readableLength));
    this.destroy();
  }

  /** Ends the stream once everything is sent. */
  destroySoon(): void {
    if (this.writable) this.end();
    if (this.writableFinished) this.socket.destroySoon();
    else this.once("finish", () => this.socket.destroySoon());
  }

  // node:http calls these on a socket. The server that owns the connection keeps its times, so they do nothing.

  setTimeout(): this {
    return this;
  }

  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  // --- From the socket.

  onInput({ buffer, byteOffset, length }: Uint8Array): boolean {
    return this.push(Buffer.from(buffer, byteOffset, length)) || this.socket.reader !== this;
  }

  onInputEnd(): void {
    // node drops the request at the end of its input, but a client such as `nc` still reads.
    if (this.isResponseDue) setTimeout(() => this.#endInput(), HTTP_LAST_RESPONSE_MS);
    else this.#endInput();
  }

  #endInput(): void {
    if (this.socket.reader === this) this.push(null);
    else this.socket.onEnd();
  }

  onDrain(): void {
    const onTaken = this.#onTaken;
    this.#onTaken = undefined;
    onTaken?.();
  }

  onGone(): void {
    this.destroy();
  }

  // --- From node.

  override _read(): void {
    if (this.socket.reader === this) this.socket.resumeInput();
  }

  override _write(chunk: Uint8Array, _encoding: unknown, callback: Callback): void {
    this.isResponseDue = false;
    if (this.isMuted || this.socket.write(chunk)) callback();
    else this.#onTaken = callback;
  }

  override _writev(chunks: { chunk: Uint8Array }[], callback: Callback): void {
    this._write(Buffer.concat(chunks.map(({ chunk }) => chunk)), undefined, callback);
  }

  override _final(callback: Callback): void {
    this.socket.end();
    if (this.socket.isBlocked && this.socket.writer === this) this.#onTaken = callback;
    else callback();
  }

  override _destroy(error: Error | null, callback: Callback): void {
    this.#onTaken = undefined;
    if (this.socket.reader === this) this.socket.destroy();
    callback(error);
  }
}
