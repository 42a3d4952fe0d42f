/**
 * Calls a `Method` from code, for the JSON gateway, Connect, gRPC-Web and services built on other services. It uses no
 * timers and no I/O: the handler is told the deadline, and the caller enforces it with `cancel`.
 *
 * 1. A message handed to a handler is valid until the handler returns; one that the caller has `receive`d is its own.
 * 2. A large message crosses as the `MessageBody` the handler gave. Its receiver closes it; one that is never taken is
 *    closed when the call ends.
 * 3. After `cancel` the handler's responses are dropped, and the caller's promise rejects with the cause.
 */

import type { MemoryBudget } from "../../admission/mod.ts";
import { countUntilReceived, noBufferSpace } from "./room.ts";
import {
  type Call,
  Code,
  type MessageBody,
  type Metadata,
  type Method,
  type RequestPart,
  RpcError,
  type StreamCall,
  type UnaryCall,
} from "./call.ts";
import { type CallMetrics, UNCOUNTED } from "./call_metrics.ts";
import { statusOfFault } from "./faults.ts";

/** When a handler has queued more bytes than this, `send` returns false until the caller has read enough. */
export const LOCAL_STREAM_HIGH_WATER = 128 * 1024;
/** The handler's `onDrain` listener is called once its queued bytes have fallen to this size. */
const LOCAL_STREAM_LOW_WATER = 32 * 1024;
/** The bytes counted for each queued message in addition to its size. */
const LOCAL_MESSAGE_COST = 128;

/** A message on its way to the caller: whole, or to be read piece by piece. */
export type LocalMessage = Uint8Array | MessageBody;

export type UnaryMethod = Extract<Method, { kind: "unary" }>;
export type StreamMethod = Exclude<Method, UnaryMethod>;

/** Takes the responses of a stream as its handler sends them. */
export interface StreamReceiver {
  /**
   * Takes a message. Plain bytes are valid until this returns, and a `MessageBody` must be closed by the receiver.
   * Returning false pauses delivery until the next call of `deliverTo`.
   */
  take(message: LocalMessage): boolean;
  /** Called when the call has ended and all its messages were delivered or dropped. `error` is undefined for OK. */
  end(error: RpcError | undefined): void;
}

export interface LocalCallOptions {
  readonly metadata?: Metadata;
  /** The peer address that the handler sees. Default: "local". */
  readonly peer?: string;
  /** The client's TLS certificate. Default: none. */
  readonly certificate?: Uint8Array;
  /** The call's deadline on the monotonic clock. Default: Infinity. */
  readonly deadlineMs?: number;
  /** The budget to which the call's memory is charged. Default: none, for calls made by this process itself. */
  readonly budget?: MemoryBudget;
  readonly part?: RequestPart;
  readonly origin?: Call["origin"];
}

const UNBOUNDED: MemoryBudget = { tryReserve: () => true, release() {} };
export const NO_METADATA: Metadata = metadataFromPairs([]);

/** Reads a whole message, waiting for its bytes if necessary, and closes it. */
export async function gatherMessage(message: LocalMessage): Promise<Uint8Array> {
  if (message instanceof Uint8Array) return message;
  try {
    const bytes = new Uint8Array(message.size);
    for (let offset = 0; offset < bytes.length;) {
      const size = message.read(bytes.subarray(offset));
      if (size === 0) await message.whenReadable!();
      offset += size;
    }
    return bytes;
  } finally {
    message.close();
  }
}

/** Builds metadata from pairs. Names are lowercased, and `get` returns the first value of a repeated name. */
export function metadataFromPairs(pairs: Iterable<readonly [string, string]>): Metadata {
  const list: (readonly [string, string])[] = [];
  const first = new Map<string, string>();
  for (const [name, value] of pairs) {
    const lower = name.toLowerCase();
    list.push([lower, value]);
    if (!first.has(lower)) first.set(lower, value);
  }
  return { get: (name) => first.get(name), entries: () => list, isFixed: true, attachment: undefined };
}

abstract class LocalCall implements Call {
  readonly path: string;
  readonly metadata: Metadata;
  readonly peer: string;
  readonly certificate: Uint8Array | undefined;
  readonly deadlineMs: number;
  readonly budget: MemoryBudget;
  readonly part: RequestPart | undefined;
  readonly origin: Call["origin"];
  protected readonly metrics: CallMetrics;
  readonly #begun: number;
  #isClosed = false;
  #cause: RpcError | undefined;
  #cancelListeners: ((cause: RpcError) => void)[] | undefined;

  constructor({ path, metrics = UNCOUNTED }: Method, options: LocalCallOptions) {
    this.path = path;
    this.metrics = metrics;
    this.#begun = metrics.begin();
    this.metadata = options.metadata ?? NO_METADATA;
    this.peer = options.peer ?? "local";
    this.certificate = options.certificate;
    this.deadlineMs = options.deadlineMs ?? Infinity;
    this.budget = options.budget ?? UNBOUNDED;
    this.part = options.part;
    this.origin = options.origin;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  onCancel(listener: (cause: RpcError) => void): void {
    if (this.#cause !== undefined) listener(this.#cause);
    else if (!this.#isClosed) (this.#cancelListeners ??= []).push(listener);
  }

  /** Cancels the call for its caller. If the handler has already finished, only its unread responses are dropped. */
  cancel(cause: RpcError): void {
    if (this.#isClosed) {
      this.drop(cause);
      return;
    }
    const tellCancelled = this.closeCancelled(cause);
    this.drop(cause);
    tellCancelled();
  }

  /** Closes the call as canceled. Returns a function that runs the handler's `onCancel` listeners. */
  protected closeCancelled(cause: RpcError): () => void {
    const listeners = this.#cancelListeners ?? [];
    this.close(cause.code);
    this.#cause = cause;
    return () => {
      for (const listener of listeners) listener(cause);
    };
  }

  /** Marks the call as ended and counts `code` in the metrics, without running the cancellation listeners. */
  protected close(code: Code): void {
    this.#isClosed = true;
    this.metrics.end(code, this.#begun);
    this.#cancelListeners = undefined;
  }

  /** Tells the caller that nothing more will come. */
  protected abstract drop(cause: RpcError): void;
}

/** A unary call in progress. */
export class LocalUnaryCall extends LocalCall implements UnaryCall {
  /** The response; rejects with an RpcError. */
  readonly response: Promise<LocalMessage>;
  readonly #resolve: (message: LocalMessage) => void;
  readonly #reject: (reason: RpcError) => void;

  constructor(method: UnaryMethod, options: LocalCallOptions) {
    super(method, options);
    const { promise, resolve, reject } = Promise.withResolvers<LocalMessage>();
    this.response = promise;
    this.#resolve = resolve;
    this.#reject = reject;
  }

  reply(message: Uint8Array): void {
    if (this.isClosed) return;
    this.metrics.sent(message.length);
    this.close(Code.OK);
    countUntilReceived(this.budget, message.length);
    this.#resolve(message.slice());
  }

  replyBody(body: MessageBody): void {
    if (this.isClosed) return body.close();
    this.metrics.sent(body.size);
    this.close(Code.OK);
    this.#resolve(body);
  }

  fail(code: Code, message: string, details?: Uint8Array): void {
    if (this.isClosed) return;
    this.close(code);
    this.#reject(new RpcError(code, message, details));
  }

  protected override drop(cause: RpcError): void {
    this.#reject(cause);
  }
}

/**
 * Both ends of a streaming call: what the handler sees (`StreamCall`) and what the caller does (`write`, `halfClose`,
 * `deliverTo` or `receive`, `cancel`).
 */
export class LocalStreamCall extends LocalCall implements StreamCall {
  // The next fields handle requests, which flow from the caller to the handler.
  #messageListener: ((message: Uint8Array) => void) | undefined;
  #halfCloseListener: (() => void) | undefined;
  #isPaused = false;
  #isHalfClosed = false;
  #halfCloseTold = false;
  #requests: Uint8Array[] = [];
  #writers: (() => void)[] = [];

  // The next fields handle responses, which flow from the handler to the caller.
  #responses: LocalMessage[] = [];
  #queuedSize = 0;
  #mustDrain = false;
  /** Whether the handler waits for the caller to ask for a response, because `deferIfCrowded` has returned true. */
  #isAwaited = false;
  #drainListener: (() => void) | undefined;
  #end: RpcError | "ok" | undefined;
  /** The caller's receiver, while it accepts responses. They are then delivered directly instead of being queued. */
  #receiver: StreamReceiver | undefined;

  // --- the handler's side ---

  abort(cause: RpcError): void {
    if (this.isClosed) return;
    const tellCancelled = this.closeCancelled(cause);
    this.#settle(cause);
    tellCancelled();
  }

  onMessage(listener: (message: Uint8Array) => void): void {
    this.#messageListener = listener;
    this.#deliver();
  }

  onHalfClose(listener: () => void): void {
    this.#halfCloseListener = listener;
    this.#deliver();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#deliver();
  }

  send(message: Uint8Array): boolean {
    if (this.isClosed) return true;
    return this.#enqueue(message, message.length);
  }

  sendBody(body: MessageBody): boolean {
    if (this.isClosed) {
      body.close();
      return true;
    }
    return this.#enqueue(body, body.size);
  }

  /** Returns true while no receiver is waiting, so that the handler builds each message only on demand. */
  deferIfCrowded(): boolean {
    if (this.#receiver === undefined) this.#isAwaited = true;
    return this.#receiver === undefined;
  }

  onDrain(listener: () => void): void {
    this.#drainListener = listener;
  }

  get queuedSize(): number {
    return this.#queuedSize;
  }

  /** There are no headers between a caller and a handler of one process. */
  sendHeaders(): void {}

  end(): void {
    this.#finish("ok");
  }

  fail(code: Code, message: string, details?: Uint8Array): void {
    this.#finish(new RpcError(code, message, details));
  }

  // --- the caller's side ---

  /** Sends a copy of a message. Returns false if the handler is not reading; then await `writable` before the next. */
  write(message: Uint8Array): boolean {
    if (this.isClosed || this.#isHalfClosed) return true;
    this.#requests.push(message.slice());
    this.#deliver();
    return this.#requests.length === 0;
  }

  /** Resolves when the handler has taken all that was written, or the call is over. */
  writable(): Promise<void> {
    if (this.#requests.length === 0 || this.isClosed) return Promise.resolve();
    return new Promise((resolve) => this.#writers.push(resolve));
  }

  /** Tells the handler, after any queued requests, that the caller has sent its last message. */
  halfClose(): void {
    this.#isHalfClosed = true;
    this.#deliver();
  }

  /** Passes queued and then new messages to `receiver`, until its `take` returns false or the call ends. */
  deliverTo(receiver: StreamReceiver): void {
    for (let message = this.#responses.shift(); message !== undefined; message = this.#responses.shift()) {
      this.budget.release(costOf(message));
      this.#queuedSize -= message instanceof Uint8Array ? message.length : message.size;
      if (this.#mustDrain && this.#queuedSize <= LOCAL_STREAM_LOW_WATER) this.#drain();
      if (!receiver.take(message)) return;
    }
    if (this.#end !== undefined) return receiver.end(this.#end === "ok" ? undefined : this.#end);
    if (this.#isAwaited) this.#drain();
    this.#receiver = receiver;
  }

  /**
   * Resolves to the next message, or to undefined after the last. Rejects with the RpcError that ended the call. Only
   * one `receive` may be pending at a time.
   */
  receive(): Promise<LocalMessage | undefined> {
    return new Promise((resolve, reject) =>
      this.deliverTo({
        take(message) {
          resolve(message instanceof Uint8Array ? message.slice() : message);
          return false;
        },
        end: (error) => error === undefined ? resolve(undefined) : reject(error),
      })
    );
  }

  #drain(): void {
    this.#mustDrain = this.#isAwaited = false;
    const listener = this.#drainListener;
    // A microtask keeps a handler that sends again from recursing through its caller.
    if (listener !== undefined) queueMicrotask(() => this.isClosed || listener());
  }

  #enqueue(message: LocalMessage, size: number): boolean {
    this.metrics.sent(size);
    const receiver = this.#receiver;
    if (receiver !== undefined) {
      if (!receiver.take(message)) this.#receiver = undefined;
      return true;
    }
    if (!this.budget.tryReserve(costOf(message))) {
      if (!(message instanceof Uint8Array)) message.close();
      this.abort(noBufferSpace(this.budget));
      return true;
    }
    this.#responses.push(message instanceof Uint8Array ? message.slice() : message);
    this.#queuedSize += size;
    if (this.#queuedSize > LOCAL_STREAM_HIGH_WATER) this.#mustDrain = true;
    return !this.#mustDrain;
  }

  #finish(end: RpcError | "ok"): void {
    if (this.isClosed) return;
    this.close(end === "ok" ? Code.OK : end.code);
    this.#settle(end);
  }

  #settle(end: RpcError | "ok"): void {
    this.#end = end;
    this.#releaseWriters();
    const receiver = this.#receiver;
    this.#receiver = undefined;
    receiver?.end(end === "ok" ? undefined : end);
  }

  protected override drop(cause: RpcError): void {
    // If unread responses are dropped, the call fails with `cause` even though its handler has finished successfully.
    if (this.#end === undefined || (this.#end === "ok" && this.#responses.length > 0)) this.#end = cause;
    for (const message of this.#responses) {
      this.budget.release(costOf(message));
      if (!(message instanceof Uint8Array)) message.close();
    }
    this.#responses = [];
    this.#queuedSize = 0;
    this.#requests = [];
    this.#releaseWriters();
    const receiver = this.#receiver;
    this.#receiver = undefined;
    receiver?.end(cause);
  }

  #deliver(): void {
    while (this.#requests.length > 0 && !this.#isPaused && this.#messageListener !== undefined && !this.isClosed) {
      const message = this.#requests.shift()!;
      this.metrics.received(message.length);
      try {
        this.#messageListener(message);
      } catch (reason) {
        // `abort` notifies the handler, because it may keep state for the call, such as watchers in the store.
        this.abort(statusOfFault(reason));
      }
    }
    if (this.#requests.length > 0) return;
    this.#releaseWriters();
    if (!this.#isHalfClosed || this.#halfCloseTold || this.#isPaused || this.isClosed) return;
    if (this.#halfCloseListener === undefined) return;
    this.#halfCloseTold = true;
    this.#halfCloseListener();
  }

  #releaseWriters(): void {
    const writers = this.#writers;
    this.#writers = [];
    for (const writer of writers) writer();
  }
}

/** Starts a unary call. The handler runs before this returns. */
export function startUnary(method: UnaryMethod, request: Uint8Array, options: LocalCallOptions = {}): LocalUnaryCall {
  const call = new LocalUnaryCall(method, options);
  method.metrics?.received(request.length);
  run(call, () => method.handle(call, request));
  return call;
}

/** Calls a unary method and waits for its whole response. Rejects with an RpcError. */
export async function callUnary(
  method: UnaryMethod,
  request: Uint8Array,
  options: LocalCallOptions = {},
): Promise<Uint8Array> {
  return await gatherMessage(await startUnary(method, request, options).response);
}

/** The bytes charged to the memory budget for a queued message. A `MessageBody`'s contents are charged elsewhere. */
function costOf(message: LocalMessage): number {
  return LOCAL_MESSAGE_COST + (message instanceof Uint8Array ? message.length : 0);
}

/**
 * Starts a streaming call. Only a server-streaming method takes `request`; the others get theirs from `write`. The
 * caller must always cancel the call in the end, because unread messages count in the budget until then.
 */
export function startStream(
  method: StreamMethod,
  request: Uint8Array | undefined,
  options: LocalCallOptions = {},
): LocalStreamCall {
  const call = new LocalStreamCall(method, options);
  if (method.kind === "server_streaming") {
    const message = request ?? new Uint8Array(0);
    method.metrics?.received(message.length);
    run(call, () => method.handle(call, message));
  } else run(call, () => method.handle(call));
  return call;
}

function run(call: LocalUnaryCall | LocalStreamCall, handle: () => void | Promise<void>): void {
  const failed = (reason: unknown) => {
    const status = statusOfFault(reason);
    call.fail(status.code, status.message, status.details);
  };
  try {
    handle()?.catch(failed);
  } catch (reason) {
    failed(reason);
  }
}
