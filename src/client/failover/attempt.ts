/** Retries a call at one endpoint after another, by the rules of etcd's Go client. */

import { CLIENT_ATTEMPTS_MAX, CLIENT_RETRY_MS } from "../../base/limits.ts";
import { EtcdError, isFromLearner } from "../error.ts";
import { failuresText, isHopeless } from "../failure.ts";
import type { Headers, Transport } from "../transport.ts";
import { pause } from "../waiting.ts";
import { ABANDONED } from "./connection.ts";
import { IDLE_MS, SUSPICION_MS } from "./facts.ts";
import type { Turn } from "./write_order.ts";

/** A call that waits for a shared login, or for an earlier write, checks its own time limit at this interval. */
const SHARED_WAIT_MS = 1000;
/**
 * The number of initial attempts of a call that wait only briefly for a response. Until a load balancer notices a
 * silent member, it may route several attempts there.
 */
const HASTY_ATTEMPTS = 4;
/**
 * The pause between attempts grows to this multiple of the Go client's. A call makes correspondingly fewer attempts, so
 * it gives up after about the same time.
 */
const PAUSE_STEPS_MAX = 4;

export interface Attempts<Result> {
  /** Logs in if necessary. It runs before an endpoint is chosen, because the login may reveal that one has failed. */
  headers?(timeoutMs: number): Promise<Headers>;
  /**
   * Makes one attempt. `patienceMs` is how long it waits for a silent member. After an attempt is abandoned, the next
   * waits twice as long as that one lasted, so that a slow call eventually completes. For the first HASTY_ATTEMPTS, the
   * wait is at most IDLE_MS.
   */
  call(transport: Transport, headers: Headers, patienceMs: number): Promise<Result>;
  /** Decides at which endpoint, if any, to retry a failed call that a server may have received. */
  repeatsAt(error: EtcdError): "same" | "next" | undefined;
  readonly isRepeatable: boolean;
  /**
   * Whether a non-repeatable call waits for a member with a quorum before it is sent. False for a call that a member
   * without a quorum would serve or refuse at once. Default: true.
   */
  readonly needsQuorum?: boolean;
  /** The write's slot in the client's write queue. If the call fails, its caller must release it with `turn.pass`. */
  readonly turn?: Turn;
  readonly signal?: AbortSignal;
  /** Servers that cannot be reached are tried until `signal` is aborted, instead of for `connectTimeoutMs`. */
  readonly waitsForReady?: boolean;
  /** The `performance.now()` time from which `connectTimeoutMs` counts. Default: now. */
  readonly sinceMs?: number;
}

/** The part of `Endpoints` that `attempt` uses. */
interface Targets {
  readonly count: number;
  readonly connectTimeoutMs: number;
  readonly closed: AbortSignal;
  readonly transport: Transport;
  reach(
    signal?: AbortSignal,
    isRepeatable?: boolean,
    timeoutMs?: number,
    needsQuorum?: boolean,
  ): Promise<void> | undefined;
  moveOn(from: Transport, error: EtcdError): void;
}

/** Makes a call with retries. Even a write is retried if no server has received it. Rejects with the last EtcdError. */
export async function attempt<Result>(endpoints: Targets, attempts: Attempts<Result>): Promise<Result> {
  const { signal, turn, sinceMs = performance.now() } = attempts;
  const { count: length, closed } = endpoints;
  const leftMs = () => attempts.waitsForReady ? Infinity : sinceMs + endpoints.connectTimeoutMs - performance.now();
  const failures = new Map<Transport, EtcdError>();
  const hopeless = new Set<Transport>();
  for (let count = 1, unreached = 0, abandoned = 0, patienceMs = SUSPICION_MS;; count++) {
    let headers: Headers;
    let earlier: Promise<void> | undefined;
    try {
      do {
        closed.throwIfAborted();
        headers = await attempts.headers?.(Math.min(SHARED_WAIT_MS, leftMs())) ?? [];
        const reaching = endpoints.reach(signal, attempts.isRepeatable, leftMs(), attempts.needsQuorum);
        if (reaching) await reaching;
      } while ((earlier = turn?.wait()) && !await endsSoon(earlier, signal));
    } catch (error) {
      closed.throwIfAborted();
      if ((error as EtcdError).code !== "UNAVAILABLE" || leftMs() <= 0 || isHopeless(error as EtcdError)) throw error;
      unreached++;
      await pause(CLIENT_RETRY_MS, signal, closed);
      continue;
    }
    closed.throwIfAborted();
    const { transport } = endpoints;
    const sentMs = performance.now();
    try {
      turn?.pass();
      return await attempts.call(transport, headers, patienceMs);
    } catch (error) {
      closed.throwIfAborted();
      if (!(error instanceof EtcdError) || signal?.aborted) throw error;
      const target = error.isUnsent || (isFromLearner(error) && length > 1) ? "next" : attempts.repeatsAt(error);
      // Switch endpoints even if this call is not retried, so that the next call avoids the failed one.
      if (target === "next" || error.status === "UNAVAILABLE") endpoints.moveOn(transport, error);
      if (target === undefined) throw error;
      if (isHopeless(error)) hopeless.add(transport);
      if (error.cause === ABANDONED) {
        patienceMs = Math.min(++abandoned < HASTY_ATTEMPTS ? IDLE_MS : Infinity, 2 * (performance.now() - sentMs));
      }
      // Attempts that reach no server are limited by time, and other failed attempts by count. The limits are separate.
      if (error.cause !== ABANDONED && (error.code === "UNAVAILABLE" || error.isUnsent)) {
        failures.set(transport, error);
        if ((++unreached >= length && leftMs() <= 0) || hopeless.size >= length) throw summaryOf(error, [...failures]);
      } else if (count - unreached >= CLIENT_ATTEMPTS_MAX / PAUSE_STEPS_MAX) throw error;
      turn?.reclaim();
    }
    // As in the Go client, pause only after a quorum of the endpoints has been tried.
    if (count % (Math.floor(length / 2) + 1) !== 0) continue;
    await pause(Math.min(count / length, PAUSE_STEPS_MAX) * CLIENT_RETRY_MS, signal, closed);
  }
}

function endsSoon(wait: Promise<void>, signal: AbortSignal | undefined): Promise<boolean | void> {
  const over = new AbortController();
  return Promise.race([wait.then(() => true), pause(SHARED_WAIT_MS, signal, over.signal)]).finally(() => over.abort());
}

/** The last error, with the failure of every endpoint that was tried. */
function summaryOf(last: EtcdError, failures: readonly [Transport, EtcdError][]): EtcdError {
  if (last.code !== "UNAVAILABLE" || failures.every(([, { message }]) => message === last.message)) return last;
  return new EtcdError(last.status, failuresText(failures), { cause: last.cause, isUnsent: last.isUnsent });
}
