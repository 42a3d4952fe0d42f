import type { Clock } from "./clock.ts";

/** How long after a start the wall clock may still be wrong, because NTP has not corrected it yet. */
export const SETTLING_MS = 600_000;

/**
 * The time by which stored data ages until it is removed. It is the wall clock, except where that would make data seem
 * older than it is:
 *
 * - A jump forward after the start is ignored.
 * - A clock that is ahead at the start looks like a long downtime. So downtime counts only after SETTLING_MS.
 * - If the clock goes back meanwhile, it is taken as corrected.
 *
 * The ages that data had reached before the downtime count at once, so frequent restarts do not stop the removal.
 */
export class AgeClock {
  readonly #clock: Clock;
  readonly #startMs: number;
  #offsetMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startMs = clock.monotonicMs();
    this.#offsetMs = clock.wallMs() - this.#startMs;
  }

  get isSettling(): boolean {
    return this.#clock.monotonicMs() - this.#startMs < SETTLING_MS;
  }

  /** `lastRunMs` is the last time at which an earlier process is known to have run. Both are times since 1970. */
  nowMs(lastRunMs: number): number {
    const steadyMs = this.#clock.monotonicMs();
    const offsetMs = Math.min(this.#offsetMs, this.#clock.wallMs() - steadyMs);
    // A later step back counts only while it lasts. Otherwise one false reading would stop the removal for good.
    if (!this.isSettling) return steadyMs + offsetMs;
    this.#offsetMs = offsetMs;
    return Math.min(steadyMs + offsetMs, lastRunMs + steadyMs - this.#startMs);
  }
}

/**
 * Takes the wall-clock times of successive events, and returns the time from which each may age. An event is no older
 * than those before it, also where the clock was set back between them. A time after `nowMs` is from a clock that was
 * ahead, and must not keep all later events young. Such a time, or NaN, gives undefined.
 */
export function agingTimesOf(timesMs: readonly number[], nowMs: number): (number | undefined)[] {
  let latestMs = 0;
  return timesMs.map((ms) => ms <= nowMs ? latestMs = Math.max(latestMs, ms) : undefined);
}
