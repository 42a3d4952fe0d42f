import { Buffer } from "node:buffer";
import { Duplex } from "node:stream";
import type { BudgetShare, ClientJob, Scheduler } from "../transport/admission/mod.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import { HTTP_READ_SIZE } from "./connect/mod.ts";
import type { ByteStream, ByteStreamListener } from "../io/net.ts";

/** Milliseconds for a response to a client that has closed its half of such a connection. Then it counts as gone. */
const HTTP_LAST_RESPONSE_MS = 100;

/** Bytes given to the stream at once, so that the progress of a slow client through a large write can be seen. */
const HTTP_WRITE_SIZE = 256 * 1024;

/** The callback that node's streams pass to a write. */
type Callback = (error?: Error | null) => void;

/** A ByteStream as what node:http takes for a socket. */
export class StreamDuplex extends Duplex implements ByteStreamListener {
  /** As ByteStream.remoteAddress. */
  readonly peer: string;
  /** Whether the stream uses TLS. */
  readonly isSecure: boolean;
  /** The memory that this connection may hold, a part of its address's share. */
  readonly budget: BudgetShare;
  /** A request is being served, and nothing of its response has been written. */
  isResponseDue = false;
  /** The response has no known length, so it may be a watch, whose client may pause for as long as it likes. */
  mayStall = false;
  /** Bytes passed on to node so far. */
  bytesRead = 0;
  readonly #stream: ByteStream;
  readonly #scheduler: Scheduler;

  // Receiving.
  /** Received bytes that were not passed on yet. */
  #input: Uint8Array = new Uint8Array(0);
  #hasEnded = false;
  /** Whether to pass nothing on: the reader is full, or `holdInput` was called. */
  #isFull = false;
  #isHeld = false;
  #isPassingOn = false;
  /** The input waits for the client's turn. */
  #isQueued = false;

  // Sending.
  /** Callback of the write that the stream has not taken in full yet. */
  #onTaken: Callback | undefined = undefined;
  #bytesWritten = 0;

  /** `head` was read from the stream already. */
  constructor(stream: ByteStream, head: Uint8Array, budget: BudgetShare, scheduler: Scheduler) {
    super({ allowHalfOpen: true, readableHighWaterMark: HTTP_READ_SIZE });
    this.peer = stream.remoteAddress;
    this.isSecure = stream.security !== undefined;
    this.budget = budget;
    this.#stream = stream;
    this.#scheduler = scheduler;
    stream.listen(this);
    this.onData(head);
  }

  /** Bytes given to the stream so far. */
  get bytesWritten(): number {
    return this.#bytesWritten;
  }

  /** Whether the reader would take more input, and none has arrived. */
  get wantsInput(): boolean {
    return this.#input.length === 0 && !this.#isFull && !this.#isHeld;
  }

  /** Holds all input back until `releaseInput`, even if the reader asks for it. */
  holdInput(): void {
    this.#isHeld = true;
  }

  releaseInput(): void {
    if (!this.#isHeld) return;
    this.#isHeld = false;
    this.#passOn();
  }

  /** Ends the stream once everything is sent. */
  destroySoon(): void {
    if (this.writable) this.end();
    if (this.writableFinished) this.destroy();
    else this.once("finish", () => this.destroy());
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

  // --- From the stream.

  onData(bytes: Uint8Array): void {
    this.#input = this.#input.length === 0 ? bytes.slice() : Buffer.concat([this.#input, bytes]);
    this.#passOn();
  }

  onEnd(): void {
    this.#hasEnded = true;
    this.#passOn();
  }

  onDrain(): void {
    const onTaken = this.#onTaken;
    this.#onTaken = undefined;
    onTaken?.();
  }

  onClose(error?: Error): void {
    this.destroy(error);
  }

  /** A step passes on at least one piece, however little credit is left. */
  readonly #job: ClientJob = {
    isInput: true,
    step: () => {
      this.#isQueued = false;
      this.#passOn(1);
      return "done";
    },
  };

  /**
   * Passes input on in small pieces: node parses all requests in a piece at once, and each takes a hundred times as much
   * memory as its few bytes. Each piece after the first `grantedCount` needs credit, since a body of one-byte chunks is as
   * much work as one that is a thousand times as large.
   */
  #passOn(grantedCount = 0): void {
    if (this.#isPassingOn) return;
    this.#isPassingOn = true;
    while (!this.#isQueued && this.#input.length > 0 && !this.#isFull && !this.#isHeld && !this.destroyed) {
      if (grantedCount-- <= 0 && !this.#scheduler.tryRead(this.budget.time)) {
        this.#isQueued = true;
        this.#scheduler.submit(this.budget.time, this.#job);
        break;
      }
      const { buffer, byteOffset, length } = this.#input;
      const size = Math.min(length, HTTP_READ_SIZE);
      this.#input = this.#input.subarray(size);
      this.bytesRead += size;
      this.#isFull = !this.push(Buffer.from(buffer, byteOffset, size));
    }
    this.#isPassingOn = false;
    if (this.destroyed) return;
    if (this.#input.length > 0 || this.#isFull || this.#isHeld) {
      this.#stream.pause();
    } else if (this.#hasEnded) {
      this.#hasEnded = false;
      // node drops the request at the end of its input, but a client such as `nc` still reads.
      if (this.isResponseDue) setTimeout(() => this.push(null), HTTP_LAST_RESPONSE_MS);
      else this.push(null);
    } else {
      this.#stream.resume();
    }
  }

  // --- From node.

  override _read(): void {
    this.#isFull = false;
    this.#passOn();
  }

  override _write(chunk: Uint8Array, _encoding: unknown, callback: Callback): void {
    this.isResponseDue = false;
    for (let rest = chunk; rest.length > 0;) {
      const piece = rest.length <= HTTP_WRITE_SIZE ? rest : rest.subarray(0, HTTP_WRITE_SIZE);
      rest = piece === rest ? EMPTY_BYTES : rest.subarray(HTTP_WRITE_SIZE);
      this.#bytesWritten += piece.length;
      if (this.#stream.write(piece)) continue;
      this.#onTaken = () => this._write(rest, undefined, callback);
      return;
    }
    callback();
  }

  override _writev(chunks: { chunk: Uint8Array }[], callback: Callback): void {
    this._write(Buffer.concat(chunks.map(({ chunk }) => chunk)), undefined, callback);
  }

  override _final(callback: Callback): void {
    this.#stream.end();
    callback();
  }

  override _destroy(error: Error | null, callback: Callback): void {
    this.#onTaken = undefined;
    this.#input = new Uint8Array(0);
    this.#stream.destroy();
    callback(error);
  }
}
