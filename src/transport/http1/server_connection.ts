/** One server connection. It serves requests in order, and completes each before it parses the next. */

import { assert } from "../../base/assert.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { ByteStream, ByteStreamListener } from "../../io/net.ts";
import type { BudgetShare, ClientJob, Scheduler, Stall, UnreadInput } from "../admission/mod.ts";
import { stallLimitMs, updateStall } from "../admission/mod.ts";
import { BodyReader } from "./body.ts";
import { type ExchangeConnection, Http1Exchange } from "./exchange.ts";
import { checkRequestLine, type Framing, parseRequestHead, type RequestHead } from "./head.ts";
import { CR, HeadReader, LF, MalformedError } from "./head_reader.ts";
import { Input, type InputReader } from "./input.ts";
import { Output, type OutputGroup, type OutputListener } from "./output.ts";
import type { Http1Rules } from "./rules.ts";
import { statusText } from "./status_text.ts";

/** Replaces `Http1Rules.lingerMs` after malformed input, and when a connection is retired. */
const SHORT_LINGER_MS = 1000;
/**
 * The most body bytes that a handler gets in one step. An upgraded connection gets fewer, since its messages may be
 * tiny.
 */
const BODY_PIECE_SIZE_MAX = 64 * 1024;
const UPGRADED_PIECE_SIZE_MAX = 1024;
/**
 * While a request awaits its body, at least this many bytes are charged to the memory budget as unread input. They
 * cover the state of its suspended handler.
 */
const UNFINISHED_REQUEST_COST = 16 * 1024;
const EVICTED = { status: 429, message: "too many unfinished requests (--max-buffered-bytes); retry later" };

/**
 * Responds to one request. It sets the exchange's listeners before it returns, or pauses it. A response without a
 * "content-length" field is sent in chunks. `share` is the connection's share of the memory budget, if the server has
 * one.
 */
export type Http1Handler = (exchange: Http1Exchange, share: BudgetShare | undefined) => void;

/** What a connection needs of its server. */
export interface ConnectionServer {
  readonly clock: Clock;
  readonly rules: Http1Rules;
  readonly handler: Http1Handler;
  readonly outputs: OutputGroup;
  readonly scheduler: Scheduler;
  /** Asks the server to include the connection in every periodic timeout check (`sweep`), until `tryRest` succeeds. */
  onActive(connection: ServerConnection): void;
  onClosed(connection: ServerConnection): void;
}

/**
 * - "head": between two requests, or within a header block.
 * - "body": within a request's body, whether its response is complete or not.
 * - "response": the request is complete. Its response is not, or waits for the client to read.
 * - "closing": the last response is on its way, and no input is expected.
 * - "linger": the same, but the client may still be sending. Its input is dropped.
 */
type State = "head" | "body" | "response" | "closing" | "linger" | "closed";

export class ServerConnection
  implements ByteStreamListener, InputReader, OutputListener, ExchangeConnection, ClientJob {
  readonly isInput = true;
  readonly stream: ByteStream;
  readonly share: BudgetShare | undefined;
  readonly output: Output;
  readonly #server: ConnectionServer;
  readonly #input: Input;
  #headReader = new HeadReader(true);
  #state: State = "head";
  #body: BodyReader | undefined = undefined;
  /** The current exchange, until its response is complete. */
  #exchange: Http1Exchange | undefined = undefined;
  /** The kind of the response, once begun. A "unary until close" is aborted by TCP reset, or it would look complete. */
  #response: "unary" | "unary until close" | "stream" | undefined = undefined;
  #isPaused = false;
  /** The size of the last body data that the handler got before it paused. It still holds that data in memory. */
  #pausedSize = 0;
  #unread: UnreadInput | undefined = undefined;
  #isContinueAwaited = false;
  #isReusable = true;
  #lingerMs: number;
  #discardedSize = 0;
  #readSize = 0;
  /** Whether the client has half-closed the connection, and so sends nothing more. */
  #hasEnded = false;
  /** Whether input is waiting for the scheduler, or has just been allowed to run. */
  #turn: "none" | "awaited" | "granted" = "none";
  /** The deadline for the input that the connection is waiting for. Sweeps enforce it. */
  #deadlineMs: number;
  /** Drops the connection after a half-close, or after lingering. */
  #timer: Timer | undefined = undefined;
  /** Defined while the sweeps find the connection waiting for its client. */
  #stall: Stall | undefined = undefined;
  /** False while the connection is idle. See `tryRest`. */
  #isActive = true;

  constructor(server: ConnectionServer, stream: ByteStream, share: BudgetShare | undefined) {
    this.#server = server;
    this.stream = stream;
    this.share = share;
    this.output = new Output(stream, server.outputs, this);
    this.output.writeMs = server.rules.writeMs;
    this.#input = new Input(stream, this);
    this.#lingerMs = server.rules.lingerMs;
    this.#deadlineMs = server.clock.monotonicMs() + server.rules.idleMs;
  }

  /** Makes the current or next response the last one. */
  endReuse(): void {
    this.#isReusable = false;
    this.#lingerMs = SHORT_LINGER_MS;
  }

  /** Ends the connection, at once or after the current response. */
  retire(): void {
    this.endReuse();
    if (this.#exchange === undefined) this.#finish();
  }

  /** Drops the connection and its exchange. A streaming response is flushed first: its last message may say why. */
  drop(): void {
    if (this.#state === "closed") return;
    if (this.#response === "stream") this.output.writeNow();
    if (this.#response === "unary until close") this.stream.reset?.();
    this.stream.destroy();
    this.#close();
  }

  // --- For the server.

  /** Drops a connection that has timed out or stalled. `isStuck`: calls have been waiting too long for memory. */
  sweep(nowMs: number, isStuck: boolean): void {
    const { share, output: { isBlocked, sentSize } } = this;
    if (nowMs >= this.#deadlineMs) return this.drop();
    if (!isBlocked && !this.#awaitsInput) return void (this.#stall = undefined);
    this.#activate();
    this.#stall = updateStall(this.#stall, sentSize + (isBlocked ? 0 : this.#readSize), nowMs);
    const stalledMs = nowMs - this.#stall.sinceMs;
    const isInTheWay = isStuck && share?.isInTransit === true;
    if (!isBlocked) share?.refuseBlockingRequests(stalledMs);
    const mayPause = this.#exchange !== undefined && this.#response === "stream";
    if (stalledMs < stallLimitMs(isInTheWay, isBlocked && !mayPause)) return;
    if (isInTheWay) share.noteRefusal();
    this.drop();
  }

  /** Returns true if the connection is idle, so that only full sweeps need to visit it until it gets input. */
  tryRest(): boolean {
    const isQuiet = this.#exchange === undefined || this.#response === "stream";
    if (!isQuiet || this.#deadlineMs !== Infinity || this.output.isBlocked && this.share?.isInTransit) return false;
    if (this.#awaitsInput) return false;
    this.#isActive = false;
    return true;
  }

  #activate(): void {
    if (!this.#isActive) this.#server.onActive(this);
    this.#isActive = true;
  }

  /** Whether the request is blocked on input. A streaming call normally is not, since its client may stay silent. */
  get #awaitsInput(): boolean {
    if (this.#state !== "body" || this.#isPaused || !this.#input.isEmpty || this.#exchange === undefined) return false;
    // The exception is an upgraded connection that needs input while it holds memory that other calls may wait for.
    return this.#response !== "stream" || this.#exchange.awaitsClient && this.share?.isInTransit === true;
  }

  /** Gives the client `ms` milliseconds from now to send the expected input. */
  #expectInput(ms: number): void {
    if (ms === Infinity) return void (this.#deadlineMs = Infinity);
    this.#deadlineMs = this.#server.clock.monotonicMs() + ms;
    this.#activate();
  }

  // --- The stream.

  onData(bytes: Uint8Array): void {
    this.#readSize += bytes.length;
    this.#input.receive(bytes);
    this.#countUnread();
  }

  onEnd(): void {
    this.#hasEnded = true;
    this.#reviewEnd();
  }

  onDrain(): void {
    this.output.drained();
  }

  onClose(): void {
    this.#close();
  }

  /** Handles a half-close once all earlier input is consumed. A disconnect looks the same as a half-close. */
  #reviewEnd(): void {
    if (!this.#hasEnded || this.#state === "closed") return;
    const isAtInput = this.#state === "head" || this.#state === "body" && !this.#isPaused;
    if (isAtInput && !this.#input.isEmpty) return;
    if (this.#exchange === undefined) {
      if (isAtInput) this.#finish();
      // If the timer is set, all output has been sent and the connection is only lingering.
      else if (this.#timer !== undefined) this.stream.destroy();
      return;
    }
    const { clock, rules: { halfCloseMs } } = this.#server;
    if (isAtInput || halfCloseMs === 0 || this.#response === "stream" && this.#exchange.isResponded) return this.drop();
    // A unary response that has begun is completed. If its client has left, a write will fail.
    this.#timer ??= clock.after(halfCloseMs, () => {
      if (this.#response === undefined || this.#response === "stream") this.drop();
    });
  }

  // --- The output.

  onDrained(): void {
    if (this.#exchange !== undefined) this.#exchange.deliverDrain();
    else if (this.#state === "response") this.#next();
  }

  onEnded(): void {
    this.#response = undefined;
    if (this.#state !== "linger" || this.#hasEnded) this.stream.destroy();
    else this.#timer = this.#server.clock.after(this.#lingerMs, () => this.stream.destroy());
  }

  onWriteTimeout(): void {
    this.drop();
  }

  // --- The input.

  get isReading(): boolean {
    if (this.#state !== "head" && this.#state !== "body") return this.#state !== "response";
    return this.#turn !== "awaited" && !this.#isPaused;
  }

  take(bytes: Uint8Array, at: number): number {
    try {
      while (at < bytes.length && this.isReading) {
        if (this.#state !== "head" && this.#state !== "body") return bytes.length;
        if (!this.#hasTurn()) break;
        at = this.#state === "head" ? this.#takeHead(bytes, at) : this.#takeBody(bytes, at);
      }
      return at;
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      this.#lingerMs = SHORT_LINGER_MS;
      this.#refuse(error);
      return bytes.length;
    }
  }

  onResumed(): void {
    this.#countUnread();
    this.#reviewEnd();
  }

  #countUnread(): void {
    const { share } = this;
    if (share === undefined) return;
    let size = this.#input.heldSize + this.#headReader.bufferSize;
    if (this.#state === "body") {
      size = this.#isPaused ? size + this.#pausedSize : Math.max(0, size - share.reservedSize);
      size += this.#body!.bufferSize;
      const isUnfinished = this.#response === undefined && this.#turn === "none" && !share.isInTransit;
      if (isUnfinished) size = Math.max(size, UNFINISHED_REQUEST_COST);
    }
    if (size > 0) this.#unread ??= share.unreadInput(() => this.#evict());
    this.#unread?.set(size);
  }

  /** Drops unread input to free memory. A complete request may have been executed, so it still gets its response. */
  #evict(): void {
    if (this.#state === "response") this.endReuse();
    else this.#refuse(EVICTED);
    this.#dropInput();
  }

  #dropInput(): void {
    this.#input.clear();
    this.#headReader = new HeadReader();
    this.#unread?.set(0);
  }

  /**
   * Whether the scheduler lets the connection read now; if not, it is queued. This is checked for each head and each
   * piece of a body, since a body of one-byte chunks is as much work as a far larger one.
   */
  #hasTurn(): boolean {
    const { share } = this;
    const { scheduler } = this.#server;
    const hasTurn = share === undefined || this.#turn === "granted" || scheduler.tryRead(share.time);
    this.#turn = hasTurn ? "none" : "awaited";
    if (!hasTurn) scheduler.submit(share.time, this);
    return hasTurn;
  }

  /** The scheduler calls this when the connection may read again. */
  step(): "done" {
    assert(this.#turn === "awaited", "a connection is granted only a turn that it awaits");
    this.#turn = "granted";
    this.#input.resume();
    return "done";
  }

  #takeHead(bytes: Uint8Array, at: number): number {
    const reader = this.#headReader;
    const { isEmpty, hasLine } = reader;
    const { rules } = this.#server;
    if (isEmpty && rules.isLenient && (bytes[at] === CR || bytes[at] === LF)) return at + 1;
    const end = reader.read(bytes, at);
    if (end >= 0) {
      if (reader.isLenient && !rules.isLenient) this.#headReader = new HeadReader();
      this.#begin(parseRequestHead(reader.take(bytes, at, end)));
      return end;
    }
    if (isEmpty) this.#expectInput(rules.headMs);
    // Validate the first line early: a client of another protocol may send no more until it gets a response.
    if (!hasLine && reader.hasLine) checkRequestLine(reader.held);
    return bytes.length;
  }

  #begin(head: RequestHead): void {
    assert(this.#exchange === undefined, "a request is read only after the previous response");
    const { rules, handler } = this.#server;
    const exchange = this.#exchange = new Http1Exchange(this, head);
    const body = this.#body = new BodyReader(head.framing, head.size, BODY_PIECE_SIZE_MAX);
    this.#state = "body";
    this.#response = undefined;
    this.#isContinueAwaited = head.isContinueExpected;
    this.#isReusable &&= head.isKeptAlive;
    this.#expectInput(rules.bodyMs);
    this.#activate();
    this.share?.tryBeginCall(0);
    handler(exchange, this.share);
    if (this.#state !== "body" || this.#isPaused) return;
    this.#sendContinue();
    if (this.#body === body && body.isDone) this.#bodyDone();
  }

  #takeBody(bytes: Uint8Array, at: number): number {
    const body = this.#body!;
    const { rules } = this.#server;
    const next = body.read(bytes, at);
    const size = body.dataEnd - body.dataStart;
    if (this.#exchange === undefined) {
      this.#discardedSize += size;
      if (this.#discardedSize > rules.discardSizeMax) this.#isReusable = false;
    } else {
      this.#expectInput(rules.bodyMs);
      if (size > 0) this.#exchange.deliver(bytes.subarray(body.dataStart, body.dataEnd));
      if (this.#isPaused) this.#pausedSize = size;
    }
    if (this.#state === "body" && body.isDone && !this.#isPaused) this.#bodyDone();
    else if (this.#exchange === undefined && !this.#isReusable) this.#finish();
    return next;
  }

  #bodyDone(): void {
    this.#state = "response";
    this.#deadlineMs = Infinity;
    this.#countUnread();
    if (this.#exchange === undefined) this.#next();
    else this.#exchange.deliverEnd();
  }

  /** Responds with the status of the fault and ends the connection. */
  #refuse({ status, message }: Pick<MalformedError, "status" | "message">): void {
    if (this.#exchange?.isResponded) return this.drop();
    const hasResponded = this.#state === "body" && this.#exchange === undefined;
    this.#endExchange()?.lose();
    if (!hasResponded) {
      const title = `${status} ${statusText(status)}`;
      const text = `${title}: ${message}\n`;
      this.output.text(
        `HTTP/1.1 ${title}\r\ncontent-type: text/plain; charset=utf-8\r\n` +
          (status === EVICTED.status ? "retry-after: 1\r\n" : "") +
          `content-length: ${text.length}\r\nconnection: close\r\n\r\n${text}`,
      );
    }
    this.#finish("linger");
  }

  // --- The exchange.

  pauseBody(): void {
    if (this.#state !== "body") return;
    this.#isPaused = true;
    this.#deadlineMs = Infinity;
  }

  resumeBody(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    if (this.#state !== "body") return;
    this.#countUnread();
    if (this.#body!.isDone) {
      const exchange = this.#exchange;
      queueMicrotask(() => {
        if (this.#exchange === exchange && this.#state === "body" && !this.#isPaused) this.#bodyDone();
      });
      return;
    }
    this.#sendContinue();
    this.#expectInput(this.#server.rules.bodyMs);
    this.#input.resume();
  }

  #sendContinue(): void {
    if (!this.#isContinueAwaited || this.#exchange === undefined || this.#exchange.isResponded) return;
    this.#isContinueAwaited = false;
    this.output.text("HTTP/1.1 100 Continue\r\n\r\n");
  }

  beginResponse(framing: Framing): boolean {
    this.#response ??= framing === "until close" ? "unary until close" : "unary";
    if (this.share?.isSurplus) this.retire();
    // A client that waits for "100 Continue" may or may not send its body after all. The connection could not tell
    // where the next request begins.
    return this.#isReusable &&= framing !== "until close" && !this.#isContinueAwaited;
  }

  beginStream(): void {
    const { share } = this;
    this.#response = "stream";
    this.#countUnread();
    this.output.holdUnsent = share && (() => share.holdUnsent(() => this.drop()));
  }

  upgrade(): void {
    this.#state = "body";
    this.#body = new BodyReader("until close", 0, UPGRADED_PIECE_SIZE_MAX);
    this.#input.resume();
  }

  onResponded(): void {
    this.#endExchange();
    // The client of a stream may have paused long ago. Its time to read the rest begins now.
    this.#stall = undefined;
    if (this.#body!.isDone) return this.#next();
    if (!this.#isReusable) return this.#finish();
    // The rest of this body must be read and discarded before the next request can be parsed.
    this.#discardedSize = 0;
    this.resumeBody();
    this.#expectInput(this.#server.rules.headMs);
    this.#reviewEnd();
  }

  #endExchange(): Http1Exchange | undefined {
    const exchange = this.#exchange;
    this.#exchange = undefined;
    this.#timer?.cancel();
    this.#timer = undefined;
    if (exchange !== undefined) this.share?.endCall(0);
    return exchange;
  }

  /** Prepares for the next request after a complete exchange, or ends the connection if it cannot be reused. */
  #next(): void {
    const { output } = this;
    this.#state = "response";
    this.#isPaused = false;
    if (!this.#isReusable || this.share?.isSurplus) return this.#finish();
    // Parse the next request only after the socket has taken this response, to stop a client that never reads.
    if (output.pendingSize > 0) return output.awaitDrain(0);
    output.holdUnsent = this.#body = this.#response = undefined;
    this.#state = "head";
    this.#expectInput(this.#server.rules.idleMs);
    this.#countUnread();
    this.#input.resume();
    this.#reviewEnd();
  }

  /**
   * Ends our side after what is pending. Closing a socket with unread input resets the connection, and the client could
   * lose the response (RFC 9112, section 9.6). So the connection lingers if the client may still be sending.
   */
  #finish(state: "closing" | "linger" = this.#isBetweenRequests ? "closing" : "linger"): void {
    if (this.#state !== "head" && this.#state !== "body" && this.#state !== "response") return;
    assert(this.#exchange === undefined, "a connection does not end gracefully within a response");
    this.#state = state;
    this.#isPaused = false;
    this.#deadlineMs = Infinity;
    this.#body = undefined;
    this.#dropInput();
    this.output.end();
    this.#input.resume();
  }

  get #isBetweenRequests(): boolean {
    return this.#state !== "body" && this.#input.isEmpty && this.#headReader.isEmpty;
  }

  #close(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#dropInput();
    this.output.close();
    this.#endExchange()?.lose();
    this.share?.close();
    this.#server.onClosed(this);
  }
}
