import type { Clock } from "../../../io/clock.ts";
import type { Replica } from "../../core/mod.ts";

/** A long copy of the database and the requests together get this share of the thread's time ... */
const LOAD_MAX = 0.5;
/** ... but the copy at least this one, which costs a saturated member less than a tenth of its throughput. */
export const THROTTLE_SHARE_MIN = 0.07;
/** CPU time of a request with a large value, its events included, about. */
const REQUEST_MS = 0.3;
/** Requests are counted over at least this long. */
const SAMPLE_MS = 100;
/** Work that is never throttled: a small database is copied at full speed. */
export const THROTTLE_FREE_MS = 100;
/** Work between two pauses, so that a pause is long enough for a timer. */
const BURST_MS = 2;
/** A step that the garbage collector or the operating system interrupted must not cause a pause of seconds. */
const PAUSE_MS_MAX = 100;

/** Limits the CPU time of a rewrite or a snapshot by the rate of requests. An idle member is not throttled. */
export class Throttle {
  readonly #clock: Clock;
  readonly #replica: Replica;
  #workMs = -THROTTLE_FREE_MS;
  #sampleMs: number;
  #requestCount: number;
  #share = 1;

  constructor(clock: Clock, replica: Replica) {
    this.#clock = clock;
    this.#replica = replica;
    this.#sampleMs = clock.monotonicMs();
    this.#requestCount = this.#countRequests();
  }

  /** Runs `work`, and counts the time until it returns. */
  measure<Result>(work: () => Result): Result {
    const startMs = this.#clock.monotonicMs();
    const result = work();
    this.#workMs += this.#clock.monotonicMs() - startMs;
    return result;
  }

  /** Undefined: the work may continue at once. */
  pause(shareMin: number = THROTTLE_SHARE_MIN): Promise<void> | undefined {
    if (this.#workMs < BURST_MS) return undefined;
    this.#sample();
    const pauseMs = Math.min(this.#workMs * (1 / Math.max(this.#share, shareMin) - 1), PAUSE_MS_MAX);
    this.#workMs = 0;
    return pauseMs === 0 ? undefined : new Promise((resolve) => this.#clock.after(pauseMs, resolve));
  }

  #sample(): void {
    const elapsedMs = this.#clock.monotonicMs() - this.#sampleMs;
    if (elapsedMs < SAMPLE_MS) return;
    const count = this.#countRequests() - this.#requestCount;
    this.#share = count <= 0 ? 1 : LOAD_MAX - count * REQUEST_MS / elapsedMs;
    this.#sampleMs += elapsedMs;
    this.#requestCount += count;
  }

  #countRequests(): number {
    return this.#replica.appliedIndex + this.#replica.keyspace.store.operations.ranges;
  }
}
