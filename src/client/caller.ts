/**
 * Sends RPCs to whichever endpoint responds, and retries as etcd's Go client does: a write is retried only if no server
 * can have received it.
 */

import { IDEMPOTENCY_KEY } from "../base/text/idempotency.ts";
import { CLIENT_RETRY_MS } from "../base/limits.ts";
import { WireError } from "../base/varint.ts";
import { Endpoints, type Need, type Turn, WriteOrder } from "./failover/mod.ts";
import {
  abortError,
  cancellation,
  EtcdError,
  isInterruption,
  isMomentary,
  isOutcomeUnknown,
  isTransient,
} from "./error.ts";
import { Login, type LoginOptions, TokenOutage } from "./login/mod.ts";
import { MessageQueue } from "./message_queue.ts";
import { KEELSON_V1_WATCH_CHANGE } from "./messages/gen/paths/mod.ts";
import {
  type Init,
  KV,
  Lease,
  type Method,
  type TxnRequest,
  WatchChangeRequest,
  WatchChangeResponse,
} from "./messages/mod.ts";
import { callUnary, type Headers, randomKey, REQUIRES_LEADER, type Transport } from "./transport.ts";
import { pause, sourcesOf, unlessAborted } from "./waiting.ts";
import { Watches } from "./watchers/mod.ts";

export interface ClientOptions extends LoginOptions {
  /** Milliseconds for which servers that cannot be reached are tried again. Default: 5000. */
  readonly connectTimeoutMs?: number;
  /** Maximum request size in bytes. A larger request is refused before it is sent. Default: no limit. */
  readonly requestSizeMax?: number;
}

export interface CallerOptions extends ClientOptions {
  /** As in `ClientOptions`. The type is `any`, so that programs may both read it as a string and assign a function. */
  // deno-lint-ignore no-explicit-any
  readonly token?: any;
}

/** Options of every request. */
export interface CallOptions {
  /** Ends the call, whatever it waits for: `AbortSignal.timeout(1000)` is a deadline. */
  readonly signal?: AbortSignal;
  /** A member without a leader refuses the call at once instead of waiting for one. */
  readonly requiresLeader?: boolean;
  /**
   * Marks a repair, which bypasses a namespace's rate limit and read-only mode, and a NOSPACE alarm. It needs the root
   * role. On a snapshot, it marks a backup.
   */
  readonly isMaintenance?: boolean;
  /** Unreachable servers are tried until `signal` ends the call, instead of for `connectTimeoutMs`. */
  readonly waitsForReady?: boolean;
}

export interface QueuedOptions extends CallOptions {
  /** The `performance.now()` time at which the call was queued. Its wait counts towards `connectTimeoutMs`. */
  readonly sinceMs?: number;
}

/** These RPCs count as writes even if a caller has marked them as repeatable. */
const WRITES: readonly string[] = [KV.put.path, KV.txn.path, Lease.revoke.path];
/** The methods that a member may serve without a quorum. */
const LOCAL = /Maintenance|Inspect|RangeStream/;

export class Caller {
  readonly #options: CallerOptions;
  readonly #endpoints: Endpoints;
  readonly #login: Login;
  /** @internal */
  readonly writes: WriteOrder = new WriteOrder();
  readonly watches: Watches;
  #ended: Promise<void> | undefined;

  /** `transports` must not be empty. */
  constructor(transports: readonly Transport[], options: CallerOptions) {
    this.#options = options;
    this.#endpoints = new Endpoints(transports, options.connectTimeoutMs);
    this.#login = new Login(this.#endpoints, options);
    this.watches = new Watches(this.#endpoints, this.#login, (request, signal, onAttempt) => {
      const change = () => {
        onAttempt();
        // The method is defined here, because importing its service would add Observe's messages to every bundle.
        const change = {
          path: KEELSON_V1_WATCH_CHANGE,
          request: WatchChangeRequest,
          response: WatchChangeResponse,
          isRepeatable: true,
        };
        return this.call(change, request, { signal });
      };
      return this.persist(change, signal, isTransient);
    });
  }

  /**
   * Rejects with an EtcdError. `onUnknownOutcome` is called for each failed attempt that a server may yet execute. A
   * write is sent after all earlier ones. If it has already reserved a slot in the write queue, `turn` is that slot.
   */
  async call<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    options: QueuedOptions = {},
    onUnknownOutcome?: () => void,
    turn?: Turn,
  ): Promise<Response> {
    const bytes = this.#encode(method, request);
    const { signal } = options;
    const need = needOf(method, request, options);
    const isWrite = need !== "connection" || (method.isRepeatable && WRITES.includes(method.path));
    if (isWrite) turn ??= this.writes.enter();
    let doubt: EtcdError | undefined;
    try {
      const response = await this.#attempt(need, turn, options, (transport, headers, patienceMs) => {
        if (!isWrite || signal?.aborted) return callUnary(transport, method.path, bytes, headers, signal, patienceMs);
        // Send even an idempotent write as non-repeatable. The transport may report a repeatable call as unsent
        // although a server has received it.
        return callUnary(transport, method.path, bytes, headers, signal, patienceMs, false).catch(
          (error: EtcdError) => {
            const isUnknown = signal?.aborted || isOutcomeUnknown(error);
            if (isUnknown || mayHideFirstAttempt(transport, error)) doubt = error;
            if (isUnknown) onUnknownOutcome?.();
            throw error;
          },
        );
      });
      return decode(method, response);
    } catch (error) {
      turn?.pass();
      await this.untilEnded(signal);
      throw isWrite && error instanceof EtcdError ? writeFailure(error, signal, doubt) : error;
    }
  }

  /** Yields the responses of a server-streaming RPC. The call is not retried after its first response. */
  async *stream<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    options: CallOptions = {},
  ): AsyncGenerator<Response, void, undefined> {
    const bytes = this.#encode(method, request);
    let queue!: MessageQueue;
    try {
      await this.#attempt(needOf(method, request, options), undefined, options, (transport, headers, patienceMs) => {
        queue?.close();
        queue = new MessageQueue(transport, method.path, bytes, headers, options.signal);
        queue.patienceMs = patienceMs;
        return queue.ready();
      });
      for (let message = await queue.next(); message !== undefined; message = await queue.next()) {
        yield decode(method, message);
      }
    } catch (error) {
      throw await this.untilEnded(options.signal) ? abortError(this.closed) : error;
    } finally {
      queue?.close();
    }
  }

  #encode<Request, Response>(method: Method<Request, Response>, request: Init<Request>): Uint8Array {
    const bytes = method.request.encode(request);
    const sizeMax = this.#options.requestSizeMax ?? Infinity;
    if (bytes.length <= sizeMax) return bytes;
    const text = `trying to send message larger than max (${bytes.length} vs. ${sizeMax})`;
    throw new EtcdError("RESOURCE_EXHAUSTED", text, { applied: "no" });
  }

  #attempt<Result>(
    need: Need,
    turn: Turn | undefined,
    options: QueuedOptions,
    make: (transport: Transport, headers: Headers, patienceMs: number | undefined) => Promise<Result>,
  ): Promise<Result> {
    const isRepeatable = need === "connection";
    let shown: Headers = [];
    let refusals = 0;
    return this.#endpoints.attempt({
      headers: async (timeoutMs) => shown = await this.#login.headers(options.signal, timeoutMs),
      call(transport, headers, patienceMs) {
        if (options.requiresLeader === true) headers = [...headers, ...REQUIRES_LEADER];
        if (options.isMaintenance === true) headers = [...headers, ["keelson-maintenance", "true"]];
        // If the runtime resends the request by itself, the server refuses the duplicate by this key.
        if (transport.mayRepeat && !isRepeatable) headers = [...headers, [IDEMPOTENCY_KEY, randomKey()]];
        return make(transport, headers, isRepeatable ? patienceMs : undefined);
      },
      repeatsAt: (error) => {
        // Retry the same member with a new token first: in a rolling restart it has just forgotten the token but is up,
        // while the next one may be down. If it refuses a token function's new token too, it may be misconfigured, so
        // move on. After a login with a password, it has issued that token itself, so the token was revoked everywhere.
        if (this.#login.renews(error, shown, refusals)) {
          return ++refusals > 1 && this.#login.blamesFunction(error) ? "next" : "same";
        }
        return isRepeatable && isMomentary(error) ? "next" : undefined;
      },
      isRepeatable,
      needsQuorum: need === "quorum",
      turn,
      signal: options.signal,
      waitsForReady: options.waitsForReady,
      sinceMs: options.sinceMs,
    });
  }

  /** Returns the authentication headers for a call, after logging in if necessary. Rejects with an EtcdError. */
  headers(signal: AbortSignal | undefined): Promise<Headers> {
    return this.#login.headers(signal);
  }

  /** The transport of the endpoint that the next call goes to. */
  get transport(): Transport {
    return this.#endpoints.transport;
  }

  /** Aborted when the client is closed. */
  get closed(): AbortSignal {
    return this.#endpoints.closed;
  }

  /** Cancels all calls and watches. Their promises and loops end only after `finish` has completed. */
  close(finish?: () => Promise<void>): void {
    if (this.#ended !== undefined) return;
    let end: (finished: Promise<void> | undefined) => void = () => {};
    this.#ended = new Promise((resolve) => end = resolve);
    this.#endpoints.close();
    end(finish?.());
  }

  /**
   * Resolves to whether the client is closed. If it is, this first waits for `close` to finish, because the program may
   * exit as soon as a call or loop fails. Aborting `signal` ends that wait. An abort that `close` itself has caused,
   * such as that of a lease's `lost` signal, is ignored.
   */
  async untilEnded(signal?: AbortSignal): Promise<boolean> {
    if (this.#ended === undefined) return false;
    const deadlines = signal ? sourcesOf(signal).filter(({ reason }) => reason !== this.closed.reason) : [];
    await unlessAborted(this.#ended, ...deadlines).catch(() => {});
    return true;
  }

  /** Awaits a step of a call that is not an RPC, such as a user's callback. `signal` and `close` cancel the wait. */
  waitFor<Result>(work: Result | Promise<Result>, signal: AbortSignal | undefined): Promise<Result> {
    return unlessAborted(work, signal, this.closed).catch((error) => this.fail(error, signal));
  }

  /** Rejects with the `error` of one step of a multi-step write, converted as `call` converts the error of a write. */
  async fail(error: unknown, signal: AbortSignal | undefined): Promise<never> {
    await this.untilEnded(signal);
    throw error instanceof EtcdError ? writeFailure(error, signal, undefined) : error;
  }

  /** Returns a new caller for the final requests of a closed client. By default it tries each endpoint once. */
  reopen(changes: ClientOptions = { connectTimeoutMs: 0 }): Caller {
    // A page that has logged out must not be given a token to store.
    const last = new Caller(this.#endpoints.transports, { ...this.#options, onToken: undefined, ...changes });
    last.#login.adopt(this.#login);
    return last;
  }

  /**
   * Retries `call` for as long as `isRepeated` accepts its error, or until `signal` aborts. Rejects with other errors.
   */
  async persist<Result>(
    call: () => Promise<Result>,
    signal: AbortSignal | undefined,
    isRepeated: (error: EtcdError) => boolean = isInterruption,
    outage?: TokenOutage,
  ): Promise<Result> {
    for (;;) {
      try {
        return await call();
      } catch (error) {
        if (signal?.aborted) throw abortError(signal);
        if (!(error instanceof EtcdError)) throw error;
        if (outage?.tolerates(error)) await outage.pause(signal);
        else if (isRepeated(error)) await pause(4 * CLIENT_RETRY_MS, signal, this.closed);
        else throw error;
      }
    }
  }

  /** Like `persist`, for a handle that has begun. It also outlasts a token function that fails for a while. */
  persistForHandle<Result>(call: () => Promise<Result>, signal: AbortSignal | undefined): Promise<Result> {
    return this.persist(call, signal, isInterruption, this.newTokenOutage());
  }

  /** @internal */
  newTokenOutage(): TokenOutage {
    return new TokenOutage(this.#login);
  }
}

/**
 * Returns the error for a failed write, which may say "not applied" only with proof. The reason of an aborted `signal`,
 * such as a lost lock, is no proof. `doubt` is the error of an earlier attempt that may have been applied. If it is
 * set, a refusal of the last attempt is no proof either. The exception is "lease not found", since the lease's keys are
 * gone either way.
 */
function writeFailure(error: EtcdError, signal: AbortSignal | undefined, doubt: EtcdError | undefined): EtcdError {
  if (error === signal?.reason) return isCancellation(error) ? error : cancellation(error);
  if (doubt === undefined || isOutcomeUnknown(error) || error.status === "NOT_FOUND") return error;
  const { status, message, details, retryAfterMs } = error;
  return new EtcdError(status, message, { cause: error, details, retryAfterMs, applied: "maybe" });
}

/**
 * Returns what a call needs from its member. As in etcd, a transaction of only serializable reads is served locally, so
 * it counts as a read.
 */
function needOf({ isRepeatable, path }: Method<unknown, unknown>, request: unknown, options: CallOptions): Need {
  if (isRepeatable) return "connection";
  let isLocal = LOCAL.test(path);
  if (path === KV.txn.path) {
    const { success, failure } = request as Init<TxnRequest>;
    const operations = [...success ?? [], ...failure ?? []];
    isLocal = operations.every((operation) => operation.request_range?.serializable);
    if (isLocal && operations.length > 0) return "connection";
  }
  return isLocal || options.requiresLeader ? "response" : "quorum";
}

function isCancellation({ code }: EtcdError): boolean {
  return code === "CANCELED" || code === "DEADLINE_EXCEEDED";
}

/**
 * Whether a refusal may hide an earlier attempt that was applied. A `fetch` that resends reports only the last
 * response, which behind a load balancer may come from another member. Such a refusal proves that the write was not
 * applied only if every member would have given it.
 */
function mayHideFirstAttempt({ mayRepeat, tellsUnsent }: Transport, { status, reason, isUnsent }: EtcdError): boolean {
  const isOfAll = status === "INVALID_ARGUMENT" || (status === "PERMISSION_DENIED" && reason !== "FORBIDDEN");
  return mayRepeat && !tellsUnsent && !isUnsent && !isOfAll;
}

function decode<Response>(method: Method<unknown, Response>, response: Uint8Array): Response {
  try {
    return method.response.decode(response);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new EtcdError("INTERNAL", `the server sent a malformed response: ${error.message}`, { cause: error });
  }
}
