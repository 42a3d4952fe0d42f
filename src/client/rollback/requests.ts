/** Requests with a deadline, and retries for transient failures: elections, lost connections, rate limits. */

import { timerDelay } from "../../base/time/timers.ts";
import { Backoff } from "../../base/time/backoff.ts";
import { isOutcomeUnknown, isThrottled } from "../error.ts";
import { abortError, type Caller, type ErrorReason, EtcdError } from "../mod.ts";
import type { Init, Method } from "../messages/mod.ts";

/** The only source of time in this module. A member's `Clock` implements it. */
export interface Timers {
  monotonicMs(): number;
  after(delayMs: number, callback: () => void): { cancel(): void };
}

/** A `Client` or a `Caller`. Without `clock`, deadlines and retries take real time. */
export type Cluster = Pick<Caller, "call"> & { readonly clock?: Timers };

const REAL_TIME: Timers = {
  monotonicMs: () => performance.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, timerDelay(delayMs));
    return { cancel: () => clearTimeout(timer) };
  },
};

/** Deadline of one request. */
const REQUEST_MS_MAX = 30_000;
/** How long a request is retried while the cluster is unavailable. */
const UNAVAILABLE_MS_MAX = 20_000;
/** How long a request is retried while it is rate limited. */
const THROTTLED_MS_MAX = 300_000;
/** The bounds of the exponential backoff between attempts. */
const RETRY_MS_MIN = 20;
const RETRY_MS_MAX = 1000;

export function callOnce<Request, Response>(
  cluster: Cluster,
  method: Method<Request, Response>,
  request: Init<Request>,
): Promise<Response> {
  const deadline = new AbortController();
  const expire = (): void => deadline.abort(new EtcdError("DEADLINE_EXCEEDED", "context deadline exceeded"));
  const timer = (cluster.clock ?? REAL_TIME).after(REQUEST_MS_MAX, expire);
  return cluster.call(method, request, { signal: deadline.signal, isMaintenance: true }).finally(() => timer.cancel());
}

/** Calls an idempotent RPC with retries. `signal` prevents further attempts, but lets the current one finish. */
export function callPatiently<Request, Response>(
  cluster: Cluster,
  method: Method<Request, Response>,
  request: Init<Request>,
  signal?: AbortSignal,
): Promise<Response> {
  return withRetries(cluster, () => callOnce(cluster, method, request), signal);
}

/** Makes a command's first request. It waits out a rate limit, but fails at once if the cluster is unreachable. */
export function callFirst<Request, Response>(
  cluster: Cluster,
  method: Method<Request, Response>,
  request: Init<Request>,
): Promise<Response> {
  return withRetries(cluster, () => callOnce(cluster, method, request), undefined, 0);
}

export async function withRetries<Result>(
  { clock = REAL_TIME }: Cluster,
  attempt: () => Promise<Result>,
  signal?: AbortSignal,
  unavailableMsMax: number = UNAVAILABLE_MS_MAX,
): Promise<Result> {
  const beganMs = clock.monotonicMs();
  for (const backoff = new Backoff(RETRY_MS_MIN, RETRY_MS_MAX);;) {
    if (signal?.aborted) throw abortError(signal);
    try {
      return await attempt();
    } catch (error) {
      if (clock.monotonicMs() - beganMs >= patienceMs(error, unavailableMsMax)) throw error;
    }
    await new Promise<void>((resolve) => clock.after(backoff.next(), resolve));
  }
}

/** Awaits a call. Resolves to undefined if the server, or a proxy in front of it, does not implement the RPC. */
export async function ifOffered<Result>(call: Promise<Result>): Promise<Result | undefined> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof EtcdError && error.status === "UNIMPLEMENTED") return undefined;
    throw error;
  }
}

function patienceMs(error: unknown, unavailableMsMax: number): number {
  if (!(error instanceof EtcdError)) return 0;
  if (isThrottled(error) || isOutOfBuffers(error)) return THROTTLED_MS_MAX;
  return error.status === "UNAVAILABLE" || error.status === "DEADLINE_EXCEEDED" ? unavailableMsMax : 0;
}

/**
 * Whether the request may have been executed, or may still be. Size and quota errors do not count, because a read
 * afterwards shows the outcome.
 */
export function isUndecided(error: unknown): boolean {
  return error instanceof EtcdError && isOutcomeUnknown(error) && !isTooLarge(error) && !isOverQuota(error);
}

export function hasReason(error: unknown, ...reasons: ErrorReason[]): boolean {
  return error instanceof EtcdError && reasons.includes(error.reason);
}

/** Whether a quota, a namespace's share, or the members' memory or disk space is exhausted. Waiting does not help. */
export function isOverQuota(error: unknown): error is EtcdError {
  return hasReason(error, "DATABASE_SPACE_EXCEEDED", "NAMESPACE_QUOTA_EXCEEDED", "NAMESPACE_SHARE_EXCEEDED") ||
    hasReason(error, "DISK_FULL", "MEMORY_FULL", "NO_QUORUM_SPACE");
}

/** The tenant limits under which a delete frees space at once. The other limits count the MVCC history too. */
export type TenantLimit = "bytes" | "keys";

/** Returns the tenant limit, if any, that has caused an error of `Writer.write`. */
export function tenantLimitOf(error: unknown): TenantLimit | undefined {
  const cause = error instanceof Error ? error.cause : undefined;
  const limit = isOverQuota(cause) ? cause.metadata.limit : undefined;
  return limit === "bytes" || limit === "keys" ? limit : undefined;
}

/** Whether `error` says that a request or its response exceeds a size limit of the server or the client. */
export function isTooLarge(error: unknown): boolean {
  return hasReason(error, "REQUEST_IS_TOO_LARGE", "MESSAGE_TOO_LARGE", "RESPONSE_TOO_LARGE");
}

/**
 * Whether `error` says that the server has too little memory for this client at the moment. Unlike with a rate limit,
 * asking for a smaller response helps.
 */
export function isOutOfBuffers(error: unknown): boolean {
  return hasReason(error, "BUFFER_LIMIT_EXCEEDED", "RESPONSE_DROPPED");
}
