/** One HTTP/1.1 connection below its protocols: node:http, a streamed response, or a WebSocket. */

import process from "node:process";
import { concatBytes, EMPTY_BYTES } from "../base/bytes.ts";
import type { ByteStream, ByteStreamListener } from "../io/net.ts";
import type { BudgetShare, ClientJob, Scheduler, Unsent } from "../transport/admission/mod.ts";
import { HTTP_READ_SIZE } from "./limits.ts";
import type { OutletListener } from "./stream/mod.ts";

/** Bytes given to the stream at once, so that the progress of a slow client through a large write can be seen. */
const HTTP_WRITE_SIZE = 256 * 1024;
/** Bytes of small writes that leave in one system call. */
const GATHERED_SIZE_MAX = 48 * 1024;

/** Takes the input of a socket. */
export interface SocketReader {
  /** The reader may keep `bytes`. False: it takes no more until it calls `resumeInput`. */
  onInput(bytes: Uint8Array): boolean;
  /** The client will send no more. */
  onInputEnd(): void;
}

/**
 * System calls dominate the cost of a watch, so what a connection writes in one turn leaves together. Watchers are served connection
 * by connection, so all sockets of a thread gather in one buffer, which is flushed when another socket needs it.
 */
let gathered = new Uint8Array(GATHERED_SIZE_MAX);
let gatheredSize = 0;
/** The view that was sent last. The watchers of one event need the same. */
let gatheredView = EMPTY_BYTES;
let gatherer: Http1Socket | undefined;
let isFlushScheduled = false;

export class Http1Socket implements ByteStreamListener, ClientJob {
  readonly isInput = true;
  /** The memory that this connection may hold, a part of its address's share. */
  readonly budget: BudgetShare;
  /** Without a reader the input waits, and its end closes the socket. */
  reader: SocketReader | undefined = undefined;
  /** Hears when all was sent, and of the socket's end. */
  writer: OutletListener | undefined = undefined;
  /** The response has no known length, so it may be a watch, whose client may pause for as long as it likes. */
  mayStall = false;
  /** Bytes passed on to readers, and given to the stream, so far. */
  bytesRead = 0;
  bytesWritten = 0;
  readonly #stream: ByteStream;
  readonly #scheduler: Scheduler;
  readonly #onClosed: (socket: Http1Socket) => void;
  #state: "open" | "ending" | "closing" | "closed" = "open";

  // Receiving.
  #input = EMPTY_BYTES;
  #hasEnded = false;
  /** Whether to pass nothing on: the reader is full, or `holdInput` was called. */
  #isFull = false;
  #isHeld = false;
  #isPassingOn = false;
  /** The input waits for the client's turn. */
  #isQueued = false;

  // Sending.
  /** Writes behind the one that the stream has not taken in full. Undefined: it has taken all. */
  #unsent: Uint8Array[] | undefined = undefined;
  /** Counts them if they may stall. Any other response is counted by its call. */
  #held: Unsent | undefined = undefined;

  constructor(stream: ByteStream, budget: BudgetShare, scheduler: Scheduler, onClosed: (socket: Http1Socket) => void) {
    this.budget = budget;
    this.#stream = stream;
    this.#scheduler = scheduler;
    this.#onClosed = onClosed;
    stream.listen(this);
  }

  /** As ByteStream.remoteAddress. */
  get peer(): string {
    return this.#stream.remoteAddress;
  }

  get isSecure(): boolean {
    return this.#stream.security !== undefined;
  }

  get isClosed(): boolean {
    return this.#state === "closed";
  }

  /** Output waits for the client to read. */
  get isBlocked(): boolean {
    return this.#unsent !== undefined;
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
    this.#isHeld = false;
    this.#passOn();
  }

  resumeInput(): void {
    this.#isFull = false;
    this.#passOn();
  }

  /** Puts bytes back that a former reader has not used. */
  unread(bytes: Uint8Array): void {
    if (bytes.length > 0) this.#input = concatBytes([bytes, this.#input]);
  }

  /** `bytes` must not change afterwards. False: hold back until the writer's `onDrain`. */
  write(bytes: Uint8Array): boolean {
    if (this.#state !== "open") return true;
    if (gatherer !== this || gatheredSize + bytes.length > GATHERED_SIZE_MAX) Http1Socket.#flush();
    if (this.isBlocked || bytes.length > GATHERED_SIZE_MAX) return this.#send(bytes);
    gatherer = this;
    gathered.set(bytes, gatheredSize);
    gatheredSize += bytes.length;
    // After all promises of this turn, since they may write more.
    if (!isFlushScheduled) queueMicrotask(() => process.nextTick(Http1Socket.#flushLater));
    return isFlushScheduled = true;
  }

  /** Sends the end of the stream after everything written. Reading continues. */
  end(): void {
    this.#finish("ending");
  }

  /** Closes the socket once everything is sent. */
  destroySoon(): void {
    this.#finish("closing");
  }

  destroy(): void {
    if (gatherer === this) Http1Socket.#flush();
    this.#state = "closed";
    this.#input = EMPTY_BYTES;
    this.#stream.destroy();
  }

  // --- From the stream.

  onData(bytes: Uint8Array): void {
    if (!this.isClosed) this.#input = concatBytes([this.#input, bytes]);
    this.#passOn();
  }

  onEnd(): void {
    this.#hasEnded = true;
    this.#passOn();
  }

  onDrain(): void {
    if (this.#unsent === undefined) return;
    this.#held?.noteProgress();
    while (this.#unsent.length > 0) if (!this.#sendNow(this.#unsent.shift()!)) return;
    this.#forgetUnsent();
    if (this.#state !== "open") this.#finish(this.#state);
    this.writer?.onDrain();
  }

  onClose(): void {
    this.#state = "closed";
    this.#forgetUnsent();
    this.writer?.onGone();
    this.#onClosed(this);
  }

  /** For the scheduler. A step passes on at least one piece, however little credit is left. */
  step(): "done" {
    this.#isQueued = false;
    this.#passOn(1);
    return "done";
  }

  /**
   * Passes input on in small pieces: node parses all requests in a piece at once, and each takes a hundred times as much
   * memory as its few bytes. Each piece after the first `grantedCount` needs credit, since a body of one-byte chunks is as much
   * work as one that is a thousand times as large.
   */
  #passOn(grantedCount = 0): void {
    if (this.#isPassingOn) return;
    this.#isPassingOn = true;
    while (this.#input.length > 0 && !this.#isQueued && !this.#isFull && !this.#isHeld && this.reader !== undefined) {
      if (grantedCount-- <= 0 && !this.#scheduler.tryRead(this.budget.time)) {
        this.#isQueued = true;
        this.#scheduler.submit(this.budget.time, this);
        break;
      }
      const input = this.#input, isLast = input.length <= HTTP_READ_SIZE;
      this.#input = isLast ? EMPTY_BYTES : input.subarray(HTTP_READ_SIZE);
      this.bytesRead += input.length - this.#input.length;
      this.#isFull = !this.reader.onInput(isLast ? input : input.subarray(0, HTTP_READ_SIZE));
    }
    this.#isPassingOn = false;
    if (this.isClosed) return;
    // Pausing is a system call, and hides a client that leaves, so a little input may wait without it.
    if (this.#input.length > HTTP_READ_SIZE) this.#stream.pause();
    else this.#stream.resume();
    if (!this.#hasEnded) return;
    if (this.reader === undefined) this.destroySoon();
    else if (this.wantsInput) {
      this.#hasEnded = false;
      this.reader.onInputEnd();
    }
  }

  static #flushLater(): void {
    isFlushScheduled = false;
    Http1Socket.#flush();
  }

  static #flush(): void {
    const socket = gatherer, size = gatheredSize;
    if (socket === undefined) return;
    gatherer = undefined;
    gatheredSize = 0;
    if (gatheredView.length !== size) gatheredView = gathered.subarray(0, size);
    if (socket.#sendNow(gatheredView)) return;
    const copySize = socket.#stream.keepCopy?.();
    socket.#count({}, copySize ?? GATHERED_SIZE_MAX);
    if (copySize !== undefined) return;
    // The stream holds on to the buffer.
    gathered = new Uint8Array(GATHERED_SIZE_MAX);
    gatheredView = EMPTY_BYTES;
  }

  #send(bytes: Uint8Array): boolean {
    if (this.#unsent !== undefined) this.#unsent.push(bytes);
    else if (this.#sendNow(bytes)) return true;
    this.#count(bytes.buffer, bytes.buffer.byteLength);
    return false;
  }

  #count(owner: object, size: number): void {
    if (this.mayStall) (this.#held ??= this.budget.holdUnsent(() => this.destroy())).keep(owner, size);
  }

  /** Returns whether the stream has taken all of `bytes`. */
  #sendNow(bytes: Uint8Array): boolean {
    for (let start = 0; start < bytes.length; start += HTTP_WRITE_SIZE) {
      const piece = bytes.length <= HTTP_WRITE_SIZE ? bytes : bytes.subarray(start, start + HTTP_WRITE_SIZE);
      this.bytesWritten += piece.length;
      if (this.#stream.write(piece)) continue;
      (this.#unsent ??= []).unshift(bytes.subarray(start + piece.length));
      return false;
    }
    return true;
  }

  #forgetUnsent(): void {
    this.#unsent = undefined;
    this.#held = this.#held?.end();
  }

  #finish(state: "ending" | "closing" | "closed"): void {
    if (this.isClosed) return;
    if (gatherer === this) Http1Socket.#flush();
    if (this.#state !== "closing") this.#state = state;
    if (this.isBlocked) return;
    this.#stream.end();
    if (this.#state === "closing") this.destroy();
  }
}
