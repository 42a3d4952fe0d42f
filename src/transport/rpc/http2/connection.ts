import {
  type BudgetShare,
  type ClientJob,
  STALL_MS,
  stallLimitMs,
  UNREAD_MS,
  updateStall,
} from "../../admission/mod.ts";
import type { Job } from "../../../base/steps.ts";
import type { ByteStream, ByteStreamListener } from "../../../io/net.ts";
import { ConnectionError } from "./connection_error.ts";
import { FrameHandler } from "./frame_handler.ts";
import { FrameReader } from "./frame_reader.ts";
import { FrameWriter } from "./frame_writer.ts";
import { HpackError } from "./hpack.ts";
import { Pings } from "./pings.ts";
import { DEFAULT_WINDOW_SIZE, ErrorCode, MAX_STREAM_ID, Setting } from "../common/mod.ts";
import { SendTurns } from "./send_turns.ts";
import type { Shared } from "./shared.ts";
import { type Http2Stream, StreamTable } from "./stream.ts";

/**
 * With more unsent output than this, the connection stops reading, so a client that does not read cannot add requests.
 */
export const HTTP2_OUTPUT_BACKLOG_MAX = 256 * 1024;
/** A connection that has not sent its preface and SETTINGS within this time is dropped. */
export const HTTP2_PREFACE_TIMEOUT_MS = 20_000;
/** During a drain, the longest wait for the client to acknowledge the ping between the first and the second GOAWAY. */
const HTTP2_DRAIN_PING_TIMEOUT_MS = 1000;
/**
 * How long a connection that we ended stays open for the client to read our last frames, unless the client ends it
 * first.
 */
const HTTP2_LINGER_MS = 1000;

/** The states of a connection, in order. */
const OPEN = 0;
/** First GOAWAY sent: the client has been told to go elsewhere, and what it has already sent is served. */
const DRAINING = 1;
/** Last GOAWAY sent: streams that are already open are served, and later ones are ignored. */
const FINISHING = 2;
/** Nothing is read any more; the last output is on its way. */
const ENDED = 3;

export interface ConnectionOwner {
  /** Asks the server to call the connection's `tick` every second, until `tryRest` succeeds. */
  onActive(connection: Http2Connection): void;
  onClosed(connection: Http2Connection): void;
}

/** The lifecycle of one connection: it decides when the connection is read, flushed, pinged, drained and dropped. */
export class Http2Connection implements ByteStreamListener {
  readonly #shared: Shared;
  readonly #socket: ByteStream;
  readonly #owner: ConnectionOwner;
  readonly #budget: BudgetShare;
  readonly #writer: FrameWriter;
  readonly #turns: SendTurns;
  readonly #streams: StreamTable;
  readonly #pings: Pings;
  readonly #handler: FrameHandler;
  readonly #reader: FrameReader;
  #state = OPEN;
  #stateSinceMs: number;
  /** False once the socket has gone. */
  #isConnected = true;
  /** True if the client has half-closed while earlier input still waits to be processed. */
  #isEndDeferred = false;
  /** Whether reading from the client has stopped because the client does not read. */
  #isBacklogged = false;
  #isSendQueued = false;
  #isActive = false;
  /** The bytes that the streams had sent at the last check for stalls. */
  #sweptSize = 0;

  constructor(shared: Shared, socket: ByteStream, share: BudgetShare, owner: ConnectionOwner) {
    const { clock } = shared;
    this.#shared = shared;
    this.#socket = socket;
    this.#owner = owner;
    this.#budget = share;
    this.#writer = new FrameWriter(socket, shared.buffers, this.#budget, clock, shared.flushes, () => this.#flush());
    this.#turns = new SendTurns(this.#writer);
    this.#pings = new Pings(this.#writer, clock, shared, shared.probes);
    this.#streams = new StreamTable(this.#writer, this.#turns, this.#pings, this.#budget, shared, socket, this);
    this.#handler = new FrameHandler(shared, this.#streams, this.#pings, () => this.#finishDrain());
    this.#reader = new FrameReader(this.#handler, this.#budget, shared.scheduler, () => this.evict());
    this.#stateSinceMs = clock.monotonicMs();
  }

  /** Sends the server's SETTINGS and starts reading, beginning with the `initialBytes` that were already received. */
  start(initialBytes: Uint8Array): void {
    const { headerListSizeMax, concurrentStreamsMax } = this.#shared;
    const settings: [number, number][] = [[Setting.MAX_HEADER_LIST_SIZE, headerListSizeMax]];
    const isLimited = this.#streams.isStreamsMaxAnnounced = concurrentStreamsMax < 0xffff_ffff;
    if (isLimited) settings.push([Setting.MAX_CONCURRENT_STREAMS, concurrentStreamsMax]);
    this.#writer.settings(settings);
    this.#writer.windowUpdate(0, this.#shared.connectionWindow - DEFAULT_WINDOW_SIZE);
    this.#activate();
    this.#socket.listen(this);
    if (initialBytes.length > 0) this.onData(initialBytes);
  }

  get streamCount(): number {
    return this.#streams.size;
  }

  // --- From the socket.

  onData(bytes: Uint8Array): void {
    if (this.#state === ENDED) return;
    this.#pings.hasRead = true;
    this.#activate();
    const reader = this.#reader;
    const wasDeferred = reader.isDeferred;
    if (!wasDeferred && this.#shared.scheduler.tryRead(this.#budget.time)) this.#read(bytes);
    else {
      reader.keep(bytes, 0);
      reader.isDeferred = true;
    }
    if (!reader.isDeferred) return;
    if (reader.isFull) this.#socket.pause();
    if (!wasDeferred) this.#readLater();
  }

  onEnd(): void {
    // A client that has half-closed its socket cannot grant window or reset anything, so it is taken as gone.
    if (this.#reader.isDeferred) this.#isEndDeferred = true;
    else this.#drop();
  }

  onDrain(): void {
    if (!this.#writer.isBlocked) return;
    this.#writer.taken();
    this.#flush();
    if (this.#state === ENDED && !this.#writer.isBlocked) this.#socket.end();
  }

  onClose(): void {
    if (!this.#isConnected) return;
    this.#isConnected = false;
    this.#enter(ENDED);
    this.#loseStreams();
    this.#writer.close();
    this.#budget.close();
    this.#owner.onClosed(this);
  }

  /** Processes `bytes` or, if it is undefined, the input that was deferred. */
  #read(bytes: Uint8Array | undefined): void {
    this.#writer.isFlushCertain = true;
    try {
      if (bytes === undefined) this.#reader.readRest();
      else this.#reader.read(bytes);
    } catch (error) {
      if (error instanceof ConnectionError) this.#fail(error.code, error.message);
      else if (error instanceof HpackError) this.#fail(ErrorCode.COMPRESSION_ERROR, error.message);
      else throw error;
    } finally {
      this.#writer.isFlushCertain = false;
    }
    this.#flush();
  }

  #readLater(): void {
    this.#shared.scheduler.submit(this.#budget.time, this.#input);
  }

  readonly #input: ClientJob = {
    isInput: true,
    step: () => {
      if (this.#state === ENDED) return "done";
      if (this.#socket.isHeldUntil?.(() => this.#readLater())) return "waiting";
      // Count this as activity, since the acknowledgment of a keepalive ping may be queued behind the deferred input.
      this.#pings.hasRead = true;
      this.#activate();
      this.#read(undefined);
      if (this.#reader.isDeferred) return "running";
      if (this.#isEndDeferred) this.onEnd();
      else if (!this.#isBacklogged) this.#socket.resume();
      return "done";
    },
  };

  /** Sends what is ready, as far as the flow-control windows, the socket and the client's share of CPU time allow. */
  #flush(): void {
    if (!this.#isConnected) return;
    // Acknowledge a bandwidth probe before sending queued data, or the client counts that data as bandwidth and widens
    // its windows. Large responses would then put megabytes into the socket, and every watch event would wait behind
    // them.
    if (this.#turns.isWaiting) this.#pings.serveProbe();
    if (this.#turns.isWaiting && !this.#isSendQueued) this.#takeTurns();
    if (this.#writer.waitingSize > 0) {
      this.#pings.serveProbe();
      this.#writer.write();
    }
    if (this.#writer.isBlocked) {
      if (this.#writer.waitingSize > HTTP2_OUTPUT_BACKLOG_MAX && !this.#isBacklogged) {
        this.#isBacklogged = true;
        this.#socket.pause();
      }
      return;
    }
    if (this.#isBacklogged) {
      this.#isBacklogged = false;
      if (!this.#reader.isDeferred) this.#socket.resume();
    }
    if (this.#state === FINISHING && this.#streams.size === 0) this.#endOutput();
  }

  #takeTurns(): void {
    const { scheduler } = this.#shared;
    if (scheduler.tryRun(this.#budget.time)) this.#turns.take();
    this.#isSendQueued = this.#turns.isWaiting;
    if (this.#isSendQueued) scheduler.submit(this.#budget.time, this.#output);
  }

  readonly #output: Job = {
    step: () => {
      this.#sendQueued();
      this.#isSendQueued = this.#turns.isWaiting;
      return this.#isSendQueued ? "running" : "done";
    },
  };

  /**
   * Sends queued data. It also runs before a drain or stop, since a stream that still has a queue is reset without a
   * status.
   */
  #sendQueued(): void {
    if (!this.#isSendQueued) return;
    this.#turns.take();
    this.#flush();
  }

  // --- Timeouts and shutdown.

  /** Returns true if the connection is idle, and needs no further tick before `untilMs` unless it becomes active. */
  tryRest(untilMs: number): boolean {
    const isQuiet = this.#state === OPEN && this.#handler.hasSettings && !this.#writer.isBlocked &&
      !this.#streams.isNarrow && this.#pings.isQuietUntil(untilMs);
    if (isQuiet) this.#isActive = false;
    else this.#activate();
    return isQuiet;
  }

  #activate(): void {
    if (this.#isActive || !this.#isConnected) return;
    this.#isActive = true;
    this.#owner.onActive(this);
  }

  /**
   * Checks timeouts. The server calls it once a second unless the connection is idle. `isStuck` says whether calls have
   * been waiting too long for memory (`Budget.pollStuck`).
   */
  tick(nowMs: number, sweepsStalls: boolean, isStuck: boolean): void {
    const inStateMs = nowMs - this.#stateSinceMs;
    if (this.#state === ENDED) {
      if (inStateMs >= HTTP2_LINGER_MS) this.#socket.destroy();
      return;
    }
    if (!this.#handler.hasSettings) {
      if (inStateMs >= HTTP2_PREFACE_TIMEOUT_MS) this.#drop();
      return;
    }
    if (this.#streams.size === 0 && this.#budget.isSurplus && this.#state === OPEN) return this.drain();
    if (this.#state === DRAINING && inStateMs >= HTTP2_DRAIN_PING_TIMEOUT_MS) this.#finishDrain();
    const isUnread = this.#writer.blockedMs(nowMs) >= UNREAD_MS &&
      !this.#streams.values().some(({ mayPause }) => mayPause);
    if (isUnread || !this.#pings.keepAlive(nowMs)) return this.#drop();
    this.#streams.restoreWindows();
    if (sweepsStalls) this.#sweepStalls(nowMs, isStuck);
  }

  #sweepStalls(nowMs: number, isStuck: boolean): void {
    const isSending = this.#turns.sentSize > this.#sweptSize;
    this.#sweptSize = this.#turns.sentSize;
    // An incomplete request does not count as stalled if this server may be the cause. That is so while another request
    // of the connection waits for memory, which can block a proxy, and while this server has stopped reading the
    // socket.
    const canSend = !this.#budget.awaitsOverdraft && !this.#socket.isHeld;
    let requestMovedMs = -Infinity;
    for (const stream of this.#streams.values()) {
      const isUnread = stream.hasQueue && !stream.isAwaitingBody && !(stream.isInTurn && isSending);
      const isIncomplete = canSend && stream.isUploading && !stream.isPaused;
      if (!isUnread && !isIncomplete && !stream.isResponseSent) {
        stream.stall = undefined;
        continue;
      }
      stream.stall = updateStall(stream.stall, stream.sentSize + (isUnread ? 0 : stream.receivedSize), nowMs);
      const { sinceMs } = stream.stall;
      const isInTheWay = isStuck && this.#holdsReservation(stream);
      if (isIncomplete) requestMovedMs = Math.max(requestMovedMs, sinceMs);
      if (stream.isResponseSent) {
        if (nowMs - sinceMs >= STALL_MS) stream.reset(ErrorCode.NO_ERROR);
      } else if (nowMs - sinceMs >= stallLimitMs(isInTheWay, isUnread && !stream.mayPause)) {
        if (isInTheWay) this.#evictStalled(stream);
        else stream.abort(stream.abandonCode);
      }
    }
    if (requestMovedMs > -Infinity) this.#budget.refuseBlockingRequests(nowMs - requestMovedMs);
  }

  /**
   * Whether ending a stalled stream may free a memory reservation that other calls wait for. The events queued on a
   * watch hold no such reservation.
   */
  #holdsReservation(stream: Http2Stream): boolean {
    return this.#budget.isInTransit && (stream.isReceiving || stream.isUnbuffered || stream.hasBody);
  }

  #evictStalled(stream: Http2Stream): void {
    this.#budget.noteRefusal();
    if (stream.endsAtDrain) stream.reset(stream.abandonCode);
    stream.evict();
  }

  /** Starts a graceful end: tells the client, serves what it has sent, then ends. */
  drain(): void {
    this.#sendQueued();
    if (this.#state !== OPEN) return;
    this.#enter(DRAINING);
    this.#writer.goaway(MAX_STREAM_ID, ErrorCode.NO_ERROR, "");
    this.#pings.sendDrainPing();
    this.#endOpenEnded();
  }

  retireIf(isChosen: (share: BudgetShare) => boolean): void {
    if (isChosen(this.#budget)) this.#streams.retire();
  }

  /** Sends the final GOAWAY, once the client has seen the first one or has had enough time to. */
  #finishDrain(): void {
    if (this.#state !== DRAINING) return;
    this.#enter(FINISHING);
    this.#writer.goaway(this.#streams.lastId, ErrorCode.NO_ERROR, "");
    // This also ends streams that the client opened before it saw the first GOAWAY.
    this.#endOpenEnded();
    this.#writer.scheduleFlush();
  }

  /**
   * Ends streams that never finish by themselves, such as watches, which would make every drain last until its
   * deadline.
   */
  #endOpenEnded(): void {
    for (const stream of this.#streams.values()) {
      if (stream.endsAtDrain) stream.handler!.onAbort("stopping");
      else if (stream.isResponseSent) stream.reset(ErrorCode.NO_ERROR);
    }
  }

  /** Ends at once: calls are told that the server stops, and the socket is closed after their errors. */
  stop(): void {
    this.#sendQueued();
    if (this.#state === ENDED) return;
    this.#stopStreams();
    this.#writer.goaway(this.#streams.lastId, ErrorCode.NO_ERROR, "");
    this.#endOutput();
  }

  /** Ends the connection, because the memory budget has no space for input that belongs to no single stream. */
  evict(): void {
    this.#fail(ErrorCode.ENHANCE_YOUR_CALM, "no buffer space left (--max-buffered-bytes)");
  }

  destroy(): void {
    this.#socket.destroy();
  }

  #enter(state: number): void {
    this.#state = state;
    this.#activate();
    this.#stateSinceMs = this.#shared.clock.monotonicMs();
    if (state >= FINISHING) this.#streams.isFinal = true;
    if (state !== ENDED) return;
    this.#reader.stop();
    this.#handler.close();
    this.#pings.close();
  }

  /** Ends the connection with a connection error (GOAWAY). */
  #fail(code: ErrorCode, text: string): void {
    if (this.#state === ENDED) return;
    this.#writer.goaway(this.#streams.lastId, code, text);
    this.#loseStreams();
    this.#endOutput();
  }

  /**
   * Sends the remaining output and half-closes. A full close could make the client's kernel discard the last frames.
   */
  #endOutput(): void {
    this.#enter(ENDED);
    this.#writer.write();
    if (!this.#writer.isBlocked) this.#socket.end();
  }

  #drop(): void {
    if (this.#state !== ENDED) {
      this.#enter(ENDED);
      this.#loseStreams();
    }
    this.#socket.destroy();
  }

  #stopStreams(): void {
    for (const stream of this.#streams.values()) {
      // A response that is partly sent ends with the connection. Clients repeat a read after that, but not after a reset.
      const isCut = stream.queuedSize > 0;
      if (isCut) this.#streams.close(stream, false);
      stream.handler!.onAbort(isCut ? "lost" : "stopping");
      stream.reset(stream.abandonCode);
    }
    this.#turns.clear();
  }

  /**
   * Closes all streams, and notifies their handlers in steps. Ending thousands of calls at once would block all other
   * clients for a third of a second. Each stream's cost stays reserved until its handler has been notified.
   */
  #loseStreams(): void {
    const streams = this.#streams.values();
    for (const stream of streams) {
      this.#streams.close(stream, false);
      this.#budget.reserve(stream.cost);
    }
    this.#turns.clear();
    this.#shared.scheduler.forEach(this.#budget.time, streams, ({ handler, cost }) => {
      handler!.onAbort("lost");
      this.#budget.release(cost);
    });
  }
}
