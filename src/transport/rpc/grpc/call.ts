import { type MemoryBudget, Reservation, Use } from "../../admission/mod.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { copyBytes } from "../../../base/memory/native_bytes.ts";
import {
  type Call,
  callEvicted,
  CANCELED,
  Code,
  countedCode,
  type MessageBody,
  noBufferSpace,
  OUT_OF_TIME,
  RpcError,
  statusOfFault,
} from "../call/mod.ts";
import {
  type AbortCause,
  ErrorCode,
  HTTP2_STREAM_COST,
  HTTP2_STREAM_WINDOW_SIZE,
  type Http2Stream,
  type StreamHandler,
} from "../http2/mod.ts";
import type { DeadlineEntry } from "./deadlines.ts";
import { gunzip, gzip } from "./gzip.ts";
import type { GrpcRequest, RequestMetadata } from "./request.ts";
import type { Shared } from "./shared.ts";
import { OK_TRAILERS, statusFields } from "./status.ts";

/**
 * Larger messages are sent uncompressed, since compression is synchronous. gRPC allows that choice for each message.
 */
const GRPC_COMPRESSED_MESSAGE_MAX = 1024 * 1024;
/** How many messages of one stream are delivered before it yields to other work. */
export const GRPC_MESSAGES_PER_TURN = 256;

/** The prefix of a message: one byte of flags, four of size. */
const PREFIX_SIZE = 5;
const IS_COMPRESSED = 1;

/** A scratch buffer for the prefix of an outgoing gRPC message. Calls can share it, since a write copies it at once. */
const prefix = new Uint8Array(PREFIX_SIZE);

function setPrefix(flags: number, size: number): void {
  prefix[0] = flags;
  prefix[1] = size >>> 24;
  prefix[2] = size >>> 16;
  prefix[3] = size >>> 8;
  prefix[4] = size;
}

/**
 * The common part of all calls: it cuts messages out of the request's bytes, and makes sure that a call ends exactly
 * once, by its handler or by cancellation.
 */
export abstract class GrpcCall implements Call, StreamHandler, DeadlineEntry {
  readonly deadlineMs: number;
  isClosed = false;
  deadlineNext: DeadlineEntry | undefined = undefined;
  deadlinePrevious: DeadlineEntry | undefined = undefined;
  deadlineSlot = -1;

  protected readonly shared: Shared;
  protected readonly stream: Http2Stream;
  protected readonly request: GrpcRequest;
  /** Whether further messages are ignored. */
  protected ignoresMessages = false;

  /** The beginning of a message that is not complete. */
  #partial: Uint8Array = EMPTY_BYTES;
  #partialSize = 0;
  /**
   * The memory reservation for the message that is being received or handled. There is none if the memory that is
   * charged for the HTTP/2 stream covers the message.
   */
  #room: Reservation | undefined = undefined;
  /** Whether the stream is paused to wait for memory, and whether the handler has paused it. */
  #isWaiting = false;
  #isPaused = false;
  /** The bytes that `keep` has reserved until the call ends. */
  #keptSize = 0;
  /** The result of `CallMetrics.begin`, or -1 if the call has not started and is not counted. */
  #begun = -1;

  #cancelListener: ((cause: RpcError) => void) | undefined = undefined;
  #moreCancelListeners: ((cause: RpcError) => void)[] | undefined = undefined;
  #cancelCause: RpcError | undefined = undefined;

  constructor(shared: Shared, stream: Http2Stream, request: GrpcRequest, deadlineMs: number) {
    this.shared = shared;
    this.stream = stream;
    this.request = request;
    this.deadlineMs = deadlineMs;
  }

  get path(): string {
    return this.request.path;
  }

  get metadata(): RequestMetadata {
    return this.request.metadata;
  }

  get peer(): string {
    return this.stream.remoteAddress;
  }

  get certificate(): Uint8Array | undefined {
    return this.stream.security?.certificates[0];
  }

  get budget(): MemoryBudget {
    return this.stream.budget;
  }

  onCancel(listener: (cause: RpcError) => void): void {
    if (this.#cancelCause !== undefined) listener(this.#cancelCause);
    else if (this.#cancelListener === undefined) this.#cancelListener = listener;
    else (this.#moreCancelListeners ??= []).push(listener);
  }

  /** Counts the call as started in its method's metrics. */
  protected begin(): void {
    this.#begun = this.request.metrics.begin();
  }

  /** Handles one complete request message. Its bytes are valid only until this returns. */
  protected abstract takeMessage(message: Uint8Array): void;
  /** Handles the end of the client's input. `isPartial` is true if the input ended in the middle of a message. */
  protected abstract takeEnd(isPartial: boolean): void;

  // --- From the stream.

  onData(source: Uint8Array, start: number, end: number): number {
    if (this.#partialSize > 0) {
      start = this.#completePartial(source, start, end);
      if (this.#partialSize > 0) return start;
    }
    for (let taken = 0; start < end; taken++) {
      if (this.isClosed || this.ignoresMessages) return end;
      if (this.stream.isPaused || taken === GRPC_MESSAGES_PER_TURN) return start;
      const left = end - start;
      if (left < PREFIX_SIZE) break;
      const size = this.#messageSize(source, start);
      if (size < 0) return end;
      if (left < PREFIX_SIZE + size) break;
      if (size > HTTP2_STREAM_COST && !this.#admit(size)) return start;
      const messageStart = start + PREFIX_SIZE;
      start = messageStart + size;
      this.#takeFramed(source[messageStart - PREFIX_SIZE], source.subarray(messageStart, start));
    }
    return start < end && !this.isClosed && !this.ignoresMessages ? this.#completePartial(source, start, end) : end;
  }

  onEnd(): void {
    // As in grpc-go, ending within a prefix is a normal end of stream, but ending within a message is an unexpected
    // EOF.
    if (!this.isClosed) this.takeEnd(this.#partialSize >= PREFIX_SIZE);
  }

  onDrain(): void {}

  onAbort(cause: AbortCause): void {
    if (this.isClosed) return;
    if (cause === "stopping") this.cancel(new RpcError(Code.UNAVAILABLE, this.shared.stopMessage), true);
    else if (cause !== "exhausted") this.cancel(CANCELED, false);
    else {
      // No handler has seen the call, so send REFUSED_STREAM, after which clients retry automatically.
      if (this.#begun < 0 && this.stream.isPaused) this.stream.reset(ErrorCode.REFUSED_STREAM);
      this.cancel(this.#begun < 0 ? noBufferSpace(this.budget) : callEvicted(this.budget), true);
    }
  }

  onDeadline(): void {
    this.cancel(OUT_OF_TIME, true);
  }

  // --- Receiving.

  /**
   * Returns the size of the next message, or -1 if it is too large. The call has then ended, and nothing of the message
   * was kept.
   */
  #messageSize(source: Uint8Array, start: number): number {
    const size = (source[start + 1] << 24 | source[start + 2] << 16 | source[start + 3] << 8 | source[start + 4]) >>> 0;
    const sizeMax = this.shared.receiveMessageSizeMax;
    if (size <= sizeMax) return size;
    this.refuse(Code.RESOURCE_EXHAUSTED, `grpc: received message larger than max (${size} vs. ${sizeMax})`);
    return -1;
  }

  /**
   * Reserves memory for the next message. Returns false if the stream was paused to wait for it. The uncompressed size
   * of a compressed message is known only after it has arrived, so its compressed bytes (`packed`) are kept during the
   * wait.
   */
  #admit(size: number, packed?: Uint8Array): boolean {
    const room = this.#room ??= new Reservation(this.budget, Use.REQUEST);
    const wait = room.expect(size);
    if (wait === undefined) return true;
    this.#isWaiting = true;
    this.stream.pause();
    const kept = packed?.slice();
    void wait.then(() => {
      if (this.isClosed) return;
      if (room.isOver) return this.stream.evict();
      if (kept !== undefined) this.#takeFramed(IS_COMPRESSED, kept);
      this.#isWaiting = false;
      if (!this.#isPaused) this.stream.resume();
    });
    return false;
  }

  /** Implements `StreamCall.pause`. */
  pause(): void {
    this.#isPaused = true;
    this.stream.pause();
  }

  resume(): void {
    this.#isPaused = false;
    if (!this.#isWaiting) this.stream.resume();
  }

  /**
   * Adds bytes to the partial message, and delivers it once it is complete. Returns the position of the first unused
   * byte.
   */
  #completePartial(source: Uint8Array, start: number, end: number): number {
    if (this.#partial.length <= PREFIX_SIZE) {
      if (this.#partial.length === 0) this.#partial = new Uint8Array(PREFIX_SIZE);
      start = this.#fillPartial(source, start, end);
      if (this.#partialSize < PREFIX_SIZE) return start;
      const size = this.#messageSize(this.#partial, 0);
      if (size < 0) return end;
      if (!this.#admit(size)) return start;
      const prefix = this.#partial;
      this.#partial = this.shared.buffers.take(PREFIX_SIZE + size);
      this.#partial.set(prefix);
      this.stream.isReceiving = true;
      if (size > HTTP2_STREAM_WINDOW_SIZE) this.stream.widen();
    }
    start = this.#fillPartial(source, start, end);
    const framed = this.#partial;
    if (this.#partialSize < framed.length) return start;
    this.#dropPartial();
    this.#takeFramed(framed[0], framed.subarray(PREFIX_SIZE));
    this.shared.buffers.give(framed);
    return start;
  }

  #fillPartial(source: Uint8Array, start: number, end: number): number {
    const size = Math.min(this.#partial.length - this.#partialSize, end - start);
    copyBytes(source, start, start + size, this.#partial, this.#partialSize);
    this.#partialSize += size;
    return start + size;
  }

  #dropPartial(): void {
    this.stream.isReceiving = false;
    this.#partial = EMPTY_BYTES;
    this.#partialSize = 0;
  }

  /**
   * Ends the memory reservation of a delivered message. The handler must charge any bytes that it keeps to the memory
   * budget itself.
   */
  protected releaseMessage(): void {
    this.#room?.end();
    this.#room = undefined;
  }

  #takeFramed(flags: number, message: Uint8Array): void {
    if (flags === 0) {
      this.#takeWhole(message);
    } else if (flags !== IS_COMPRESSED) {
      this.refuse(Code.INTERNAL, `grpc: received unexpected payload format ${flags}`);
    } else if (!this.request.isGzip) {
      this.refuse(Code.INTERNAL, "grpc: compressed flag set with identity or empty encoding");
    } else {
      let plain: Uint8Array;
      try {
        plain = gunzip(message, this.shared.receiveMessageSizeMax);
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        this.refuse(error.code, error.message);
        return;
      }
      if (plain.length <= HTTP2_STREAM_COST || this.#admit(plain.length, message)) this.#takeWhole(plain);
    }
  }

  #takeWhole(message: Uint8Array): void {
    this.request.metrics.received(message.length);
    this.takeMessage(message);
  }

  /**
   * Charges `size` bytes to the memory budget until the call ends. If they do not fit, it cancels the call and returns
   * false.
   */
  protected keep(size: number): boolean {
    if (this.budget.tryReserve(size)) {
      this.#keptSize += size;
      return true;
    }
    this.cancel(noBufferSpace(this.budget), true);
    return false;
  }

  // --- Responding.

  protected sendMessage(message: Uint8Array): boolean | undefined {
    this.request.metrics.sent(message.length);
    if (this.request.compressesReplies && message.length > 0 && message.length <= GRPC_COMPRESSED_MESSAGE_MAX) {
      const packed = gzip(message);
      setPrefix(IS_COMPRESSED, packed.length);
      return this.stream.write(prefix, packed);
    }
    setPrefix(0, message.length);
    return this.stream.write(prefix, message);
  }

  protected sendMessageBody(body: MessageBody): boolean {
    this.request.metrics.sent(body.size);
    setPrefix(0, body.size);
    return this.stream.writeBody(prefix, body);
  }

  protected endOk(): void {
    this.#close(Code.OK);
    this.stream.mayPause = false;
    this.stream.end(OK_TRAILERS);
  }

  fail(code: Code, message: string, details?: Uint8Array): void {
    if (this.isClosed) return;
    this.#close(countedCode(code, details));
    this.stream.mayPause = false;
    const fields = statusFields(code, message, details);
    if (this.stream.areHeadersSent) this.stream.end(fields);
    else this.stream.end([...this.request.responseHeaders.fields.slice(0, 2), ...fields]);
  }

  /** Ends the call with an error of the transport, and tells the handler if it has started. */
  protected refuse(code: Code, message: string): void {
    this.cancel(new RpcError(code, message), true);
  }

  abort(cause: RpcError): void {
    if (this.isClosed) return;
    this.fail(cause.code, cause.message, cause.details);
    this.#tellCancelled(cause);
  }

  protected cancel(cause: RpcError, sendsStatus: boolean): void {
    if (this.isClosed) return;
    if (sendsStatus && this.stream.queuedSize === 0) {
      this.fail(cause.code, cause.message, cause.details);
    } else {
      // Reset the stream instead of sending a status. Trailers would have to wait behind the queued data, or cut a
      // message in two.
      this.#close(cause.code);
      this.stream.reset(this.stream.abandonCode);
    }
    this.#tellCancelled(cause);
  }

  #tellCancelled(cause: RpcError): void {
    this.#cancelCause = cause;
    if (this.#cancelListener !== undefined) notify(this.#cancelListener, cause);
    if (this.#moreCancelListeners !== undefined) {
      for (const listener of this.#moreCancelListeners) notify(listener, cause);
    }
  }

  /** Ends the call with the exception of a handler. */
  protected threw(error: unknown): void {
    this.fault(statusOfFault(error));
  }

  /** Ends the call with the status to which a handler's exception was converted. */
  protected fault({ code, message, details }: RpcError): void {
    this.fail(code, message, details);
  }

  #close(code: Code): void {
    this.isClosed = true;
    if (this.#begun >= 0) this.request.metrics.end(code, this.#begun);
    if (this.deadlineSlot >= 0) this.shared.deadlines.remove(this);
    if (this.#partialSize > 0) {
      this.shared.buffers.give(this.#partial);
      this.#dropPartial();
    }
    this.#room?.end();
    if (this.#keptSize > 0) this.budget.release(this.#keptSize);
  }

  protected static isPromise(value: void | Promise<void>): value is Promise<void> {
    return value !== undefined && typeof value.then === "function";
  }
}

/** Calls a listener. If it throws, the fault is reported as uncaught, and the engine continues with its work. */
function notify(listener: (cause: RpcError) => void, cause: RpcError): void {
  try {
    listener(cause);
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}
