/**
 * Running time, summed over processes. Whatever deletes data by age measures that age with it, because the wall clock
 * may be wrong or jump, and the time between two processes may be anything. Its user saves `ms` in a file of its own.
 */

import type { Clock } from "./clock.ts";

export class RunningTime {
  readonly #clock: Clock;
  /** The monotonic time at which this running time was 0. */
  readonly #zeroMs: number;

  /** Continues now from `earlierMs`. */
  constructor(clock: Clock, earlierMs = 0) {
    this.#clock = clock;
    this.#zeroMs = clock.monotonicMs() - earlierMs;
  }

  get ms(): number {
    return this.#clock.monotonicMs() - this.#zeroMs;
  }

  /** Returns a running time that is longer by what earlier processes have saved. */
  after(earlierMs: number): RunningTime {
    return new RunningTime(this.#clock, earlierMs + this.ms);
  }
}
