/**
 * The time constant of the growth rate's exponential moving average. After a gap this long between samples, the
 * measurement starts again.
 */
const WINDOW_MS = 60_000;
/** Growth is spread over at least this time, so that one write is not taken for a high rate. */
const OBSERVED_MS_MIN = 5000;

/** How fast a size has grown recently, from samples at any intervals. A decrease counts as no growth. */
export class GrowthRate {
  #size = 0;
  #sampledMs = -Infinity;
  #growth = 0;
  #observedMs = 0;

  /** Records the current size, and returns the recent growth rate in bytes per millisecond. */
  sample(size: number, nowMs: number): number {
    const elapsedMs = Math.max(0, nowMs - this.#sampledMs);
    const kept = Math.exp(-elapsedMs / WINDOW_MS);
    const isContinued = elapsedMs < WINDOW_MS;
    this.#growth = isContinued ? this.#growth * kept + Math.max(0, size - this.#size) : 0;
    this.#observedMs = isContinued ? this.#observedMs * kept + elapsedMs : 0;
    this.#size = size;
    this.#sampledMs = Math.max(this.#sampledMs, nowMs);
    return this.#growth / Math.max(this.#observedMs, OBSERVED_MS_MIN);
  }
}
