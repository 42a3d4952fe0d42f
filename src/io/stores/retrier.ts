/** Retries of requests to an object store, with exponential backoff. */

import { setTimeout as sleep } from "node:timers/promises";
import { timerDelay } from "../../base/time/timers.ts";
import { Backoff } from "../../base/time/backoff.ts";
import { ObjectsError } from "../objects.ts";
import { NeverReached } from "./transport.ts";

export interface RetryPolicy {
  readonly attemptsMax: number;
  /** The most attempts if the server has never responded. A mistyped endpoint should be reported at once. */
  readonly firstContactAttemptsMax: number;
  /** The first pause, which doubles with each attempt. Jitter shortens each pause by up to half. */
  readonly firstPauseMs: number;
  readonly pauseMsMax: number;
  /** No attempt starts later than this after the first failure. */
  readonly durationMsMax: number;
  /** Called with the error message at the first retry of an outage, and then at most once per `durationMsMax`. */
  readonly onRetry?: ((reason: string) => void) | undefined;
}

/**
 * The default policy retries through an outage of about a minute, such as the restart of a self-hosted object store.
 */
const DEFAULT_RETRIES: RetryPolicy = {
  attemptsMax: 16,
  firstContactAttemptsMax: 4,
  firstPauseMs: 100,
  pauseMsMax: 8000,
  durationMsMax: 60_000,
};

export class Retrier {
  readonly #policy: RetryPolicy;
  #reportedMs = -Infinity;

  constructor(policy: Partial<RetryPolicy>) {
    this.#policy = { ...DEFAULT_RETRIES, ...policy };
  }

  /** Repeats `request` while it rejects with a transient ObjectsError (kind "away"). */
  async run<T>(request: () => Promise<T>): Promise<T> {
    const { attemptsMax, firstContactAttemptsMax, firstPauseMs, pauseMsMax, durationMsMax } = this.#policy;
    const backoff = new Backoff(firstPauseMs, pauseMsMax);
    let deadlineMs: number | undefined;
    for (let attempt = 1;; attempt++) {
      try {
        return await request();
      } catch (error) {
        if (!(error instanceof ObjectsError) || error.kind !== "away") throw error;
        deadlineMs ??= performance.now() + durationMsMax;
        const limit = error instanceof NeverReached ? firstContactAttemptsMax : attemptsMax;
        if (attempt >= limit || performance.now() >= deadlineMs) {
          throw new ObjectsError("away", `${error.message} (${attempt} attempts)`, { cause: error });
        }
        // Retries of a server that was never reached are not reported, since the final error follows within a second.
        if (!(error instanceof NeverReached) && performance.now() - this.#reportedMs >= durationMsMax) {
          this.#reportedMs = performance.now();
          this.#policy.onRetry?.(error.message);
        }
        await sleep(timerDelay(backoff.next() * (1 + Math.random()) / 2));
      }
    }
  }
}
