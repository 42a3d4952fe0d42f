/**
 * The streams of a connection.
 *
 * The file is long because a stream and its table refer to each other.
 */

import type { BudgetShare, Scheduler, Stall, UnreadInput } from "../../admission/mod.ts";
import type { BufferPool } from "../../../base/memory/buffer_pool.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { IdMap } from "../../../base/id_map.ts";
import {
  HTTP2_BLOCK_SIZE,
  HTTP2_NARROW_WINDOW_SIZE,
  HTTP2_STREAM_WINDOW_SIZE,
  HTTP2_WIDE_WINDOW_SIZE,
} from "./limits.ts";
import type { ByteStream, HttpField, StreamSecurity } from "../../../io/net.ts";
import type { MessageBody } from "../call/mod.ts";
import { Block } from "./block.ts";
import type { HeaderTemplate } from "./encoder.ts";
import type { HeaderList } from "./field.ts";
import type { FrameWriter } from "./frame_writer.ts";
import { DEFAULT_FRAME_SIZE, ErrorCode, MAX_STREAM_ID, Setting } from "../common/mod.ts";
import type { Pings } from "./pings.ts";
import { SendQueue } from "./send_queue.ts";
import type { SendTurns } from "./send_turns.ts";

/**
 * A message up to this size goes straight to an idle connection's output. Larger ones are queued, and sent round robin
 * with the data of other streams.
 */
const HTTP2_DIRECT_WRITE_MAX = 64 * 1024;
/**
 * How many closed streams are remembered, to tell late frames from invalid ones. DATA for older ones counts as late.
 */
const HTTP2_CLOSED_STREAMS_KEPT = 128;
/** The queue size at which `write` asks the sender to pause, and the size at which it may continue. */
export const HTTP2_SEND_HIGH_WATER = 256 * 1024;
const HTTP2_SEND_LOW_WATER = 64 * 1024;
/** When a connection's streams buffer more input than this, their windows shrink to HTTP2_NARROW_WINDOW_SIZE. */
const HTTP2_HELD_SIZE_MAX = 256 * 1024;

/**
 * Why a stream ended early: the client or this server reset it ("reset"), the connection went away ("lost"), the server
 * is stopping or draining the connection ("stopping"), or the stream was evicted for lack of memory ("exhausted").
 */
export type AbortCause = "reset" | "lost" | "stopping" | "exhausted";

/**
 * The handler of one stream. Its methods are called one at a time, and not after the stream has closed, except for the
 * `onAbort` that reports the close. A stream stays open after `end` until its queue is sent, so `onAbort` may follow
 * `end`. `onAbort("lost")` may come some iterations after the connection was lost. Meanwhile the stream ignores
 * everything that the handler does, including ending it.
 */
export interface StreamHandler {
  /**
   * Takes the body bytes `source[start, end)`, which are valid until this returns, and returns the position reached.
   * That is before `end` if the handler has paused the stream or yields. The rest is delivered again later.
   */
  onData(source: Uint8Array, start: number, end: number): number;
  /** Called when the client has sent the whole request. */
  onEnd(): void;
  /** Called when the send queue has fallen below its low-water mark after a write returned false. */
  onDrain(): void;
  /**
   * Reports that the stream ends early. On "stopping" and "exhausted" the handler may still end it with a response. On
   * "reset" and "lost" the stream is already closed, and nothing more can be sent.
   */
  onAbort(cause: AbortCause): void;
}

/** Assigns a handler to each new stream. */
export interface Application {
  /** Called for each well-formed request. It must set `stream.handler` before it responds or returns. */
  accept(stream: Http2Stream): void;
}

/** The empty list shared by all streams without buffered input, which is nearly all of them. It is never changed. */
const NOTHING_HELD: Block[] = [];

/** One request and its response. */
export class Http2Stream extends SendQueue {
  headers: HeaderList;
  handler: StreamHandler | undefined = undefined;
  /** The bytes reserved in the budget while the stream is open. */
  cost: number;

  /** The client has sent END_STREAM. */
  isRemoteEnded: boolean;
  areHeadersSent = false;
  receiveWindow: number;
  /** Body bytes received, to be compared with content-length. */
  receivedSize = 0;

  /** Memory is reserved for a request that is not complete. */
  isReceiving = false;
  /**
   * If set, `write` returns false as soon as it queues anything, and `onDrain` comes only once the queue is empty. The
   * writer thus keeps its memory reservation until all that it wrote has left the queue.
   */
  isUnbuffered = false;
  /** Defined while the connection's periodic checks find the stream waiting for its client. */
  stall: Stall | undefined = undefined;
  /**
   * Whether the client may stop reading for as long as it likes. That is allowed for an open-ended stream, such as a
   * watch, whose queue has a size limit. A finite response may hold much more memory, so it times out.
   */
  mayPause = false;
  /**
   * True for a stream that its client keeps open indefinitely. A drain aborts it with "stopping" instead of waiting.
   */
  endsAtDrain = false;
  /**
   * After an early response, the rest of the request is read and dropped. Some clients, such as httpx, send all of it
   * before they look at the response, and do not notice a reset while they wait for window.
   */
  awaitsRequestEnd = false;
  /** The response is complete, and the stream only waits for the rest of the request. */
  isResponseSent = false;

  readonly #table: StreamTable;
  #needsDrain = false;
  #trailers: HeaderTemplate | readonly HttpField[] | undefined = undefined;

  /** The receive window that `refillWindow` maintains: how far the client may be ahead of the handler. */
  #windowSize = HTTP2_STREAM_WINDOW_SIZE;
  #isPaused = false;
  /** Received bytes that the handler has not taken yet. */
  #held: Block[] = NOTHING_HELD;
  #heldSize = 0;
  #unread: UnreadInput | undefined = undefined;
  #lastTakenSize = 0;
  #isEndHeld = false;
  #isDelivering = false;
  /** True while a job is scheduled to deliver `#held`. */
  #isDeliveryDeferred = false;

  constructor(
    table: StreamTable,
    id: number,
    headers: HeaderList,
    cost: number,
    sendWindow: number,
    isRemoteEnded: boolean,
  ) {
    super(id, table.budget, table.buffers, sendWindow);
    this.#table = table;
    this.headers = headers;
    this.cost = cost;
    this.receiveWindow = table.initialWindow;
    this.isRemoteEnded = isRemoteEnded;
  }

  get remoteAddress(): string {
    return this.#table.remoteAddress;
  }

  get security(): StreamSecurity | undefined {
    return this.#table.security;
  }

  /** Whether this is the only open stream of its connection. */
  get isAlone(): boolean {
    return this.#table.size === 1;
  }

  /** Tells the client that it may send other requests while this response stays open. */
  allowParallelStreams(): void {
    this.#table.allowParallelStreams();
  }

  /**
   * Sends GOAWAY on this stream's connection and lets open streams finish. Does nothing while the connection has a
   * bidirectional gRPC stream, which that would abort.
   */
  drainConnection(): void {
    this.#table.retire();
  }

  // Sending.

  /** Sends "100 Continue", for which a client with `expect: 100-continue` waits before it sends the body. */
  sendContinue(): void {
    this.#table.writer.headers(this.id, [[":status", "100"]], false);
  }

  /** Sends the response headers. Call it at most once, before any data. */
  sendHeaders(headers: HeaderTemplate | readonly HttpField[]): void {
    if (this.isClosed) return;
    this.areHeadersSent = true;
    this.#table.writer.headers(this.id, headers, false);
  }

  /**
   * Sends `head` and `body` as one piece, copied before this returns; `head` may be empty. False: hold back until
   * `onDrain`. Undefined: the server's budget for buffered bytes is used up and nothing was taken.
   */
  write(head: Uint8Array, body: Uint8Array): boolean | undefined {
    if (this.isClosed) return true;
    const { turns } = this.#table;
    const size = head.length + body.length;
    if (
      this.isQueueEmpty && size <= HTTP2_DIRECT_WRITE_MAX && size <= this.sendWindow && turns.hasRoomFor(size)
    ) {
      turns.send(this, head, body);
      return true;
    }
    return this.enqueue(head, body, !this.endsAtDrain) ? this.#awaitTurn() : undefined;
  }

  /**
   * Sends `bytes` only if they fit one frame and need not be queued, so that no copy is held for a client that may
   * pause.
   */
  tryWriteNow(bytes: Uint8Array): boolean {
    const { turns, writer } = this.#table;
    const size = bytes.length;
    writer.mayPause = true;
    if (size > DEFAULT_FRAME_SIZE || size > this.sendWindow || !this.isQueueEmpty) return false;
    if (writer.isBlocked || !turns.hasRoomFor(size)) return false;
    turns.send(this, EMPTY_BYTES, bytes);
    writer.writeIfFull();
    return true;
  }

  /** Sends `head` and then `body`, which is read as the client's window opens. False: hold back until `onDrain`. */
  writeBody(head: Uint8Array, body: MessageBody): boolean {
    if (this.isClosed) {
      body.close();
      return true;
    }
    this.enqueueBody(head, body);
    return this.#awaitTurn();
  }

  #awaitTurn(): boolean {
    this.#table.turns.add(this);
    if (this.isUnbuffered || this.queuedSize >= HTTP2_SEND_HIGH_WATER) this.#needsDrain = true;
    return !this.#needsDrain;
  }

  /** Completes the response after what is queued, with trailers or without. Nothing may be written after it. */
  end(trailers: HeaderTemplate | readonly HttpField[] | undefined): void {
    if (this.isClosed || this.isEnding) return;
    this.#trailers = trailers;
    if (this.isQueueEmpty) this.#finish();
    else this.isEnding = true;
  }

  /** Resets the stream without notifying its handler. */
  reset(code: ErrorCode): void {
    if (this.isClosed) return;
    this.#table.writer.reset(this.id, code);
    this.#table.close(this, !this.isRemoteEnded);
  }

  /**
   * The code with which this server resets a stream that it gives up. etcd's clients resume their watches after
   * INTERNAL_ERROR, but end them for good after CANCEL.
   */
  get abandonCode(): ErrorCode {
    return this.endsAtDrain ? ErrorCode.INTERNAL_ERROR : ErrorCode.CANCEL;
  }

  /** Resets the stream, and tells its handler. */
  abort(code: ErrorCode): void {
    this.reset(code);
    this.handler!.onAbort("reset");
  }

  #finish(): void {
    const { writer } = this.#table;
    if (this.#trailers === undefined) writer.endOfData(this.id);
    else writer.headers(this.id, this.#trailers, true);
    const isAhead = !this.isRemoteEnded;
    if (isAhead && this.awaitsRequestEnd) {
      this.isEnding = false;
      this.isResponseSent = true;
      this.resume();
      return this.widen();
    }
    // RFC 9113, section 8.1: a response may come before the request is complete; NO_ERROR asks the client to stop
    // sending.
    if (isAhead) writer.reset(this.id, ErrorCode.NO_ERROR);
    this.#table.close(this, isAhead);
  }

  /** `SendTurns` calls this after each slice. It finishes the stream, or tells the handler that it may write again. */
  onSent(): void {
    if (this.isQueueEmpty && this.isEnding) {
      this.#finish();
    } else if (this.#needsDrain && this.queuedSize <= (this.isUnbuffered ? 0 : HTTP2_SEND_LOW_WATER)) {
      this.#needsDrain = false;
      this.handler!.onDrain();
    }
  }

  protected onBodyReadable(): void {
    this.#table.turns.add(this);
  }

  /** Resets the stream. No error status can be sent, because part of a message may have been sent already. */
  onBodyFailed(): void {
    this.abort(ErrorCode.INTERNAL_ERROR);
  }

  // Receiving.

  /** Whether the handler needs more of the request than the client has sent. */
  get isUploading(): boolean {
    return this.isReceiving && !this.isRemoteEnded;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Stops passing data to the handler until `resume`. Data that still arrives within the window is buffered. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused || this.isClosed) return;
    this.#isPaused = false;
    this.#countUnread();
    if (!this.#isDelivering) this.#deliverHeld();
  }

  /**
   * Enlarges the receive window, so that the client need not wait a round trip per window. It is used once memory is
   * reserved for a large request, or when the rest of a request will be discarded.
   */
  widen(): void {
    this.#windowSize = HTTP2_WIDE_WINDOW_SIZE;
    this.refillWindow();
  }

  /** Passes body bytes from the connection to the handler, or buffers them. */
  deliver(source: Uint8Array, start: number, end: number): void {
    const taken = this.#isPaused || this.#held.length > 0 ? start : this.#pass(source, start, end);
    if (this.isClosed) return;
    if (taken < end) this.#hold(source, taken, end);
    if (taken < end || this.#isPaused) this.#countUnread();
    this.refillWindow();
    if (taken < end && !this.#isPaused) this.#deferDelivery();
  }

  /**
   * Sends a WINDOW_UPDATE once the handler has consumed about one frame's worth of bytes. Its packet also carries TCP's
   * acknowledgement, for which a client without TCP_NODELAY would wait 40 ms in the middle of a request.
   */
  refillWindow(): void {
    if (this.isRemoteEnded || this.isClosed || this.#isPaused) return;
    const missing = this.#windowSize - this.receiveWindow - this.#heldSize;
    if (missing < HTTP2_STREAM_WINDOW_SIZE / 4) return;
    this.#table.writer.windowUpdate(this.id, missing);
    this.receiveWindow += missing;
    // Each other stream may take a ping. Two more are lost if one is in flight, and the next is read with this update.
    if (this.#table.isHttpx && !this.isAlone) this.#table.pings.wake(this.#table.size + 1);
  }

  /** Ends the stream for lack of memory. */
  evict(): void {
    this.handler!.onAbort("exhausted");
    this.reset(ErrorCode.ENHANCE_YOUR_CALM);
  }

  /** Passes END_STREAM to the handler, after any buffered data. */
  deliverEnd(): void {
    if (this.isResponseSent) this.#table.close(this, false);
    else if (this.#isPaused || this.#held.length > 0) this.#isEndHeld = true;
    else this.handler!.onEnd();
  }

  #pass(source: Uint8Array, start: number, end: number): number {
    this.#isDelivering = true;
    const taken = this.handler!.onData(source, start, end);
    this.#isDelivering = false;
    this.#lastTakenSize = taken - start;
    return taken;
  }

  #hold(source: Uint8Array, start: number, end: number): void {
    this.#countHeld(end - start);
    const last = this.#held.at(-1);
    if (last !== undefined && last.room > 0) {
      const part = Math.min(last.room, end - start);
      last.add(source.subarray(start, start + part));
      start += part;
      if (start === end) return;
    }
    const capacity = last === undefined ? end - start : Math.max(end - start, HTTP2_BLOCK_SIZE);
    const block = new Block(new Uint8Array(capacity));
    block.add(source.subarray(start, end));
    if (last === undefined) this.#held = [block];
    else this.#held.push(block);
  }

  /**
   * Charges the buffered input to the memory budget's pool for unread input. While the stream is paused, the last bytes
   * that the handler took are included, because it may still keep them.
   */
  #countUnread(): void {
    const size = this.#held.reduce((sum, { bytes }) => sum + bytes.length, this.#isPaused ? this.#lastTakenSize : 0);
    if (size > 0) this.#unread ??= this.#table.budget.unreadInput(() => this.evict());
    this.#unread?.set(size);
  }

  #countHeld(size: number): void {
    this.#heldSize += size;
    this.#table.countHeld(size);
  }

  #deliverHeld(): void {
    while (this.#held.length > 0 && !this.#isPaused) {
      const block = this.#held[0];
      const taken = this.#pass(block.bytes, block.start, block.end);
      if (this.isClosed) return;
      this.#countHeld(block.start - taken);
      this.refillWindow();
      block.start = taken;
      if (block.size > 0) {
        if (!this.#isPaused) this.#deferDelivery();
        return;
      }
      this.#held.shift();
      this.#countUnread();
      if (this.#held.length > 0 && !this.#table.scheduler.tryRun(this.budget.time)) return this.#deferDelivery();
    }
    this.refillWindow();
    if (this.#isEndHeld && this.#held.length === 0 && !this.#isPaused) {
      this.#isEndHeld = false;
      this.handler!.onEnd();
    }
  }

  #deferDelivery(): void {
    if (this.#isDeliveryDeferred) return;
    this.#isDeliveryDeferred = true;
    this.#table.scheduler.later(this.budget.time, () => {
      this.#isDeliveryDeferred = false;
      if (!this.isClosed) this.#deliverHeld();
    });
  }

  /** Releases the stream's buffers. `StreamTable.close` calls it once. */
  release(): void {
    this.#unread?.set(0);
    this.#held = NOTHING_HELD;
    if (this.#heldSize > 0) this.#countHeld(-this.#heldSize);
    this.clearQueue();
  }
}

/** Which side ended a closed stream, if that is still remembered. */
export type StreamEnd = "here" | "by_client" | "forgotten";

/** The streams of a connection, with what they share. */
export class StreamTable {
  readonly connection: { drain(): void; evict(): void };
  readonly writer: FrameWriter;
  readonly turns: SendTurns;
  readonly pings: Pings;
  readonly budget: BudgetShare;
  readonly buffers: BufferPool;
  readonly scheduler: Scheduler;
  readonly remoteAddress: string;
  readonly security: StreamSecurity | undefined;
  /** The highest id that the client has used. */
  lastId = 0;
  /** The client was told that no stream beyond `lastId` is served. */
  isFinal = false;
  /** Our SETTINGS_INITIAL_WINDOW_SIZE. */
  initialWindow = HTTP2_STREAM_WINDOW_SIZE;
  /**
   * How far the client may exceed a stream's window once windows have been narrowed. The slack remains after the
   * SETTINGS acknowledgment: Go's HTTP/2 client deducts window before it writes a frame, so DATA that the old window
   * allowed can arrive later.
   */
  windowSlack = 0;
  isStreamsMaxAnnounced = false;
  /** The client is httpx, whose faults `countHeld`, `allowParallelStreams` and `Pings.wake` avoid. */
  isHttpx = false;
  #heldSize = 0;
  readonly #open = new IdMap<Http2Stream>();
  /** The IDs of recently closed streams. An ID is negated if the client may still send on that stream. */
  readonly #closedIds: number[] = [];
  #closedNext = 0;

  constructor(
    writer: FrameWriter,
    turns: SendTurns,
    pings: Pings,
    budget: BudgetShare,
    { buffers, scheduler }: Pick<StreamTable, "buffers" | "scheduler">,
    socket: ByteStream,
    connection: StreamTable["connection"],
  ) {
    this.connection = connection;
    this.writer = writer;
    this.turns = turns;
    this.pings = pings;
    this.budget = budget;
    this.buffers = buffers;
    this.scheduler = scheduler;
    this.remoteAddress = socket.remoteAddress;
    this.security = socket.security;
  }

  /**
   * Sends GOAWAY and lets open streams finish. Does nothing while a bidirectional gRPC stream is open, as on a proxy's
   * connection, because a drain would abort that stream (see `endsAtDrain`).
   */
  retire(): void {
    if (!this.values().some(({ endsAtDrain }) => endsAtDrain)) this.connection.drain();
  }

  /**
   * httpx sends one request at a time until it gets SETTINGS_MAX_CONCURRENT_STREAMS, so it needs that setting beside a
   * watch. It is not sent earlier, because httpx fails the parallel requests of threads that share a connection.
   */
  allowParallelStreams(): void {
    if (!this.isHttpx || this.isStreamsMaxAnnounced) return;
    this.writer.settings([[Setting.MAX_CONCURRENT_STREAMS, MAX_STREAM_ID]]);
    this.isStreamsMaxAnnounced = true;
  }

  get size(): number {
    return this.#open.size;
  }

  get isNarrow(): boolean {
    return this.initialWindow === HTTP2_NARROW_WINDOW_SIZE;
  }

  get(id: number): Http2Stream | undefined {
    return this.#open.get(id);
  }

  values(): Http2Stream[] {
    return this.#open.values();
  }

  add(stream: Http2Stream): void {
    this.#open.add(stream);
  }

  /**
   * Counts buffered input, and narrows the streams' windows if there is too much. Thousands of requests may wait on one
   * connection, and with the usual window their first bytes alone would fill the budget. Withholding updates cannot
   * prevent that, because each new stream begins with a full window.
   */
  countHeld(size: number): void {
    this.#heldSize += size;
    // A sole stream's window already limits its input. httpx fails an upload whose window becomes negative.
    if (this.#heldSize <= HTTP2_HELD_SIZE_MAX || this.isNarrow || this.size === 1 || this.isHttpx) return;
    this.windowSlack = HTTP2_STREAM_WINDOW_SIZE - HTTP2_NARROW_WINDOW_SIZE;
    this.#setInitialWindow(HTTP2_NARROW_WINDOW_SIZE);
  }

  /** Restores the usual windows once no input is buffered. It is called once a second. */
  restoreWindows(): void {
    if (this.#heldSize > 0 || !this.isNarrow) return;
    this.#setInitialWindow(HTTP2_STREAM_WINDOW_SIZE);
  }

  /** RFC 9113, section 6.9.2: the windows of open streams move by the difference. */
  #setInitialWindow(size: number): void {
    const difference = size - this.initialWindow;
    this.initialWindow = size;
    this.writer.settings([[Setting.INITIAL_WINDOW_SIZE, size]]);
    for (const stream of this.values()) {
      stream.receiveWindow += difference;
      if (stream.receiveWindow <= 0) stream.refillWindow();
    }
  }

  /** Closes a stream. `isAhead` is true if the client does not know that yet, and may still send on it. */
  close(stream: Http2Stream, isAhead: boolean): void {
    if (stream.isClosed) return;
    stream.isClosed = true;
    stream.release();
    this.#open.delete(stream.id);
    this.budget.endCall(stream.cost);
    this.rememberClosed(stream.id, isAhead);
    // After the final GOAWAY, the flush that follows the last stream ends the connection.
    if (this.isFinal && this.#open.size === 0) this.writer.scheduleFlush();
  }

  rememberClosed(id: number, isAhead: boolean): void {
    this.#closedIds[this.#closedNext] = isAhead ? -id : id;
    this.#closedNext = (this.#closedNext + 1) % HTTP2_CLOSED_STREAMS_KEPT;
  }

  endOf(id: number): StreamEnd {
    for (let i = 0; i < this.#closedIds.length; i++) {
      if (this.#closedIds[i] === -id) return "here";
      if (this.#closedIds[i] === id) return "by_client";
    }
    return "forgotten";
  }
}
