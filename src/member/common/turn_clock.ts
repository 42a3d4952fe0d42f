import { exponentialBounds, Histogram } from "../../base/histogram.ts";
import type { Clock } from "../../io/clock.ts";

/**
 * Milliseconds after which a turn (one iteration) of the member's loop stops taking up more work and lets others run.
 */
export const TURN_MS_MAX = 3;

/** Measures the current turn of the loop against its time limit. */
export class TurnClock {
  /** Durations of all turns, from 0.1 ms up. */
  readonly seconds = new Histogram(exponentialBounds(0.0001, 2, 14));
  readonly #clock: Clock;
  #startMs = 0;
  #longestMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** When the turn began, on the monotonic clock. */
  get startMs(): number {
    return this.#startMs;
  }

  /** The longest turn so far, in milliseconds. */
  get longestMs(): number {
    return this.#longestMs;
  }

  begin(): void {
    this.#startMs = this.#clock.monotonicMs();
  }

  end(): void {
    const durationMs = this.#clock.monotonicMs() - this.#startMs;
    this.seconds.observe(durationMs / 1000);
    this.#longestMs = Math.max(this.#longestMs, durationMs);
  }

  /** Whether the current turn has lasted longer than the fraction `share` of TURN_MS_MAX. */
  isPast(share = 1): boolean {
    return this.#clock.monotonicMs() - this.#startMs > TURN_MS_MAX * share;
  }
}
