/**
 * Calls that a front thread (a worker that handles client connections) has relayed, as their handlers on the core
 * thread see them.
 */
import type { BudgetShare } from "../../admission/mod.ts";
import type { IdMap } from "../../../base/id_map.ts";
import { RELAY_REQUEST_WINDOW_SIZE, RELAY_RESPONSE_WINDOW_SIZE, RELAY_SHARED_SIZE_MIN } from "./limits.ts";
import {
  type Call,
  type CallMetrics,
  Code,
  countedCode,
  type MessageBody,
  type Metadata,
  type Method,
  noBufferSpace,
  type RequestPart,
  type RpcError,
  statusOfFault,
  type StreamCall,
  type StreamMethod,
  type UnaryCall,
  type UnaryMethod,
  UNCOUNTED,
} from "../call/mod.ts";
import type { Lane } from "./lane.ts";
import { costOf, encodeStatus, REPORTED_FRACTION, ToCore, ToFront } from "./records.ts";

/**
 * A client connection's channel between the threads, with the peer address, metadata and certificate of its next call.
 */
export interface CallLane extends Lane, Pick<Call, "peer" | "metadata" | "certificate" | "origin"> {
  readonly calls: IdMap<CoreCall>;
  /** The monotonic time just before the current record from the front thread was handled. */
  readonly nowMs: number;
  partOf(callId: number): RequestPart | undefined;
  /** Offers a large response to the front thread. With `isCall`, it counts as an open call until it is closed. */
  sendBody(callId: number, body: MessageBody, isCall: boolean): void;
  /**
   * Returns true if output to the front thread is backed up. `call` is then queued, and its handler should wait for
   * `onDrain` before it builds a message.
   */
  deferIfCrowded(call: CoreStreamCall): boolean;
}

export abstract class CoreCall implements Call {
  readonly id: number;
  readonly path: string;
  readonly metadata: Metadata;
  readonly certificate: Uint8Array | undefined;
  readonly origin: Call["origin"];
  readonly budget: BudgetShare;
  readonly deadlineMs: number;
  readonly startMs: number;
  readonly part: RequestPart | undefined;
  isClosed = false;
  protected readonly lane: CallLane;
  protected readonly metrics: CallMetrics;
  /** The bytes that the call has reserved in its budget. */
  protected cost: number;
  readonly #begun: number;
  #cancelListeners: ((cause: RpcError) => void)[] | undefined = undefined;
  #cancelCause: RpcError | undefined = undefined;

  constructor(lane: CallLane, id: number, method: Method, deadlineMs: number, cost: number) {
    this.lane = lane;
    this.id = id;
    this.path = method.path;
    this.metadata = lane.metadata;
    this.certificate = lane.certificate;
    this.origin = lane.origin;
    this.budget = lane.share;
    this.deadlineMs = deadlineMs;
    this.startMs = lane.nowMs;
    this.part = lane.partOf(id);
    this.cost = cost;
    this.metrics = method.metrics ?? UNCOUNTED;
    this.#begun = this.metrics.begin();
    lane.calls.add(this);
  }

  get peer(): string {
    return this.lane.peer;
  }

  onCancel(listener: (cause: RpcError) => void): void {
    if (this.#cancelCause !== undefined) listener(this.#cancelCause);
    else (this.#cancelListeners ??= []).push(listener);
  }

  fail(code: Code, message: string, details?: Uint8Array): void {
    if (this.isClosed) return;
    this.close(countedCode(code, details));
    this.lane.send(ToFront.FAIL, this.id, ...encodeStatus({ code, message, details }));
  }

  abort(cause: RpcError): void {
    if (this.isClosed) return;
    this.lane.send(ToFront.FAIL, this.id, ...encodeStatus(cause));
    this.cancel(cause);
  }

  /** Closes a call that has already ended for its client, and runs the handler's cancellation listeners. */
  cancel(cause: RpcError): void {
    if (this.isClosed) return;
    this.close(countedCode(cause.code, cause.details));
    this.#cancelCause = cause;
    for (const listener of this.#cancelListeners ?? []) listener(cause);
  }

  protected close(code: Code): void {
    this.isClosed = true;
    this.metrics.end(code, this.#begun);
    this.lane.calls.delete(this.id);
    this.budget.endCall(this.cost);
  }
}

export class CoreUnaryCall extends CoreCall implements UnaryCall {
  start(method: UnaryMethod, request: Uint8Array): void {
    this.metrics.received(request.length);
    try {
      method.handle(this, request)?.catch(this.#threw.bind(this));
    } catch (fault) {
      this.#threw(fault);
    }
  }

  reply(message: Uint8Array): void {
    if (this.isClosed) return;
    this.metrics.sent(message.length);
    this.lane.send(ToFront.MESSAGE, this.id, 0, message);
    this.close(Code.OK);
  }

  replyBody(body: MessageBody): void {
    if (this.isClosed) return body.close();
    this.metrics.sent(body.size);
    this.close(Code.OK);
    this.lane.sendBody(this.id, body, true);
  }

  #threw(fault: unknown): void {
    const { code, message, details } = statusOfFault(fault);
    this.fail(code, message, details);
  }
}

export class CoreStreamCall extends CoreCall implements StreamCall {
  readonly sharedSizeMin: number = RELAY_SHARED_SIZE_MIN;

  // The next fields handle requests from the client.
  #messageListener: ((message: Uint8Array) => void) | undefined = undefined;
  #halfCloseListener: (() => void) | undefined = undefined;
  #isPaused = false;
  #isDelivering = false;
  /** Messages that arrived while the handler had paused the call. They fill at most one window. */
  readonly #held: Uint8Array[] = [];
  #isHalfCloseHeld = false;
  /**
   * The flow-control window, in bytes, that handled requests have freed, and that is not yet returned to the front
   * thread.
   */
  #takenCost = 0;

  // The next fields handle responses to the client.
  #drainListener: (() => void) | undefined = undefined;
  /** The flow-control window, in bytes, that responses have used, and that the front thread has not returned yet. */
  #sentCost = 0;
  #windowSize = RELAY_RESPONSE_WINDOW_SIZE;
  #needsDrain = false;

  start(method: StreamMethod, request: Uint8Array): void {
    if (method.kind !== "server_streaming") return this.#run(() => method.handle(this));
    this.metrics.received(request.length);
    this.#run(() => method.handle(this, request));
  }

  onMessage(listener: (message: Uint8Array) => void): void {
    this.#messageListener = listener;
  }

  onHalfClose(listener: () => void): void {
    this.#halfCloseListener = listener;
  }

  onDrain(listener: () => void): void {
    this.#drainListener = listener;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    if (!this.#isDelivering) this.#deliverHeld();
  }

  /**
   * Estimates the bytes that still wait to be sent. The front thread acknowledges them only in batches of
   * REPORTED_FRACTION of the flow-control window, so one batch is assumed to have been sent already.
   */
  get queuedSize(): number {
    return Math.max(0, this.#sentCost - this.#windowSize * REPORTED_FRACTION);
  }

  deferIfCrowded(): boolean {
    return this.lane.deferIfCrowded(this);
  }

  /** Lets the handler send again. */
  drain(): void {
    if (!this.isClosed) this.#run(() => this.#drainListener?.());
  }

  sendHeaders(): void {
    if (!this.isClosed) this.lane.send(ToFront.HEADERS, this.id);
  }

  send(message: Uint8Array): boolean {
    if (this.isClosed) return true;
    if (this.lane.trySend(ToFront.MESSAGE, this.id, 0, message)) return this.#onSent(message.length);
    this.abort(noBufferSpace(this.lane.share));
    return true;
  }

  sendBody(body: MessageBody): boolean {
    if (this.isClosed) {
      body.close();
      return true;
    }
    this.lane.sendBody(this.id, body, false);
    return this.#onSent(body.size);
  }

  end(): void {
    if (this.isClosed) return;
    this.close(Code.OK);
    this.lane.send(ToFront.END, this.id);
  }

  /** Handles a record from the front thread for this call. */
  take(kind: number, number: number, bytes: Uint8Array): void {
    switch (kind) {
      case ToCore.MESSAGE:
        if (!this.#isPaused) return this.#deliver(bytes);
        if (!this.budget.tryReserve(costOf(bytes.length))) return this.abort(noBufferSpace(this.budget));
        this.cost += costOf(bytes.length);
        this.#held.push(bytes.slice());
        return;
      case ToCore.HALF_CLOSE:
        this.#isHalfCloseHeld = true;
        return this.#deliverHeld();
      case ToCore.WINDOW:
        this.#windowSize = number;
        return;
      case ToCore.CREDIT:
        this.#sentCost -= number;
        if (!this.#needsDrain || this.#sentCost > this.#windowSize / 2) return;
        this.#needsDrain = false;
        return this.drain();
    }
  }

  protected override close(code: Code): void {
    super.close(code);
    this.#held.length = this.#sentCost = 0;
  }

  #onSent(size: number): boolean {
    this.metrics.sent(size);
    this.#sentCost += costOf(size);
    if (this.#sentCost >= this.#windowSize) this.#needsDrain = true;
    return !this.#needsDrain;
  }

  #deliver(message: Uint8Array): void {
    this.metrics.received(message.length);
    this.#isDelivering = true;
    this.#run(() => this.#messageListener?.(message));
    this.#isDelivering = false;
    this.#takenCost += costOf(message.length);
    if (this.#takenCost < RELAY_REQUEST_WINDOW_SIZE * REPORTED_FRACTION) return;
    this.lane.send(ToFront.CREDIT, this.id, this.#takenCost);
    this.#takenCost = 0;
  }

  #deliverHeld(): void {
    while (this.#held.length > 0 && !this.#isPaused) {
      const message = this.#held.shift()!;
      this.cost -= costOf(message.length);
      this.budget.release(costOf(message.length));
      this.#deliver(message);
    }
    if (!this.#isHalfCloseHeld || this.#isPaused || this.isClosed) return;
    this.#isHalfCloseHeld = false;
    this.#run(() => this.#halfCloseListener?.());
  }

  /**
   * Runs `step`, which is code of the handler, and fails the call if it throws or rejects. The handler then gets a
   * cancellation, because it may keep state for the call, such as watchers in the store.
   */
  #run(step: () => void | Promise<void>): void {
    try {
      const pending = step();
      if (pending instanceof Promise) pending.catch((fault) => this.abort(statusOfFault(fault)));
    } catch (fault) {
      this.abort(statusOfFault(fault));
    }
  }
}
