/** Requests with a deadline, and retries for failures that pass: elections, lost connections, rate limits. */

import { Backoff } from "../../base/backoff.ts";
import { abortError, type Caller, type ErrorCode, EtcdError } from "../mod.ts";
import type { Init, Method } from "../messages/mod.ts";

/** A `Client` or a `Caller`. */
export type Cluster = Pick<Caller, "call">;

/** Deadline of one request. */
const REQUEST_MS_MAX = 30_000;
/** How long an unavailable cluster is retried, and how long one that asks to slow down. */
const UNAVAILABLE_MS_MAX = 20_000;
const THROTTLED_MS_MAX = 300_000;
/** The wait between two attempts doubles from the first to the second. */
const RETRY_MS_MIN = 20;
const RETRY_MS_MAX = 1000;

export function callOnce<Request, Response>(
  cluster: Cluster,
  method: Method<Request, Response>,
  request: Init<Request>,
): Promise<Response> {
  return cluster.call(method, request, { signal: AbortSignal.timeout(REQUEST_MS_MAX), isMaintenance: true });
}

/** Only for requests that may be executed twice. `signal` prevents further attempts, and lets the current one finish. */
export function callPatiently<Request, Response>(
  cluster: Cluster,
  method: Method<Request, Response>,
  request: Init<Request>,
  signal?: AbortSignal,
): Promise<Response> {
  return withRetries(() => callOnce(cluster, method, request), signal);
}

/** For a first request: it waits out a rate limit, but fails at once if the cluster cannot be reached. */
export function callFirst<Request, Response>(
  cluster: Cluster,
  method: Method<Request, Response>,
  request: Init<Request>,
): Promise<Response> {
  return withRetries(() => callOnce(cluster, method, request), undefined, 0);
}

export async function withRetries<Result>(
  attempt: () => Promise<Result>,
  signal?: AbortSignal,
  unavailableMsMax: number = UNAVAILABLE_MS_MAX,
): Promise<Result> {
  const beganMs = performance.now();
  for (const backoff = new Backoff(RETRY_MS_MIN, RETRY_MS_MAX);;) {
    if (signal?.aborted) throw abortError(signal);
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() - beganMs >= patienceMs(error, unavailableMsMax)) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, backoff.next()));
  }
}

function patienceMs(error: unknown, unavailableMsMax: number): number {
  if (!(error instanceof EtcdError)) return 0;
  if (isThrottled(error)) return THROTTLED_MS_MAX;
  return isUndecided(error) ? unavailableMsMax : 0;
}

/** The request may have been executed, or may still be. */
export function isUndecided(error: unknown): boolean {
  return error instanceof EtcdError && (error.status === "UNAVAILABLE" || error.status === "DEADLINE_EXCEEDED");
}

export function hasCode(error: unknown, code: ErrorCode): boolean {
  return error instanceof EtcdError && error.code === code;
}

/** Keelson's rate, call and buffer limits, and etcd's limit on unapplied entries. */
function isThrottled(error: EtcdError): boolean {
  return error.code === "etcdserver: too many requests" ||
    (error.status === "RESOURCE_EXHAUSTED" && !isOverQuota(error) && !isTooLarge(error));
}

/** The cluster's quota, a namespace's quota or share, or the member's memory: waiting does not help. */
export function isOverQuota(error: unknown): error is EtcdError {
  return hasCode(error, "etcdserver: mvcc: database space exceeded") ||
    (error instanceof EtcdError && /^keelson: (namespace (quota|share) exceeded|keys and history)/.test(error.message));
}

/** The request or its response exceeds a size limit of the server or the client. */
export function isTooLarge(error: unknown): boolean {
  return hasCode(error, "etcdserver: request is too large") ||
    (error instanceof EtcdError && error.status === "RESOURCE_EXHAUSTED" && error.message.includes("larger than max"));
}

/** The server has too little memory for this client at the moment. Unlike a rate limit, a smaller response helps. */
export function isOutOfBuffers(error: unknown): boolean {
  return error instanceof EtcdError && error.status === "RESOURCE_EXHAUSTED" &&
    /buffer|response data/.test(error.message);
}
