/** The most keys that are tracked. At the limit all are forgotten, so at worst more lines are logged. */
const KEYS_MAX = 4096;

/** Rate-limits log lines by a key, so that a lasting fault cannot fill the disk or bury other lines. */
export class Repeats {
  readonly #intervalMs: number;
  readonly #burst: number;
  /** `fullMs` is when the key's whole burst is available again. */
  readonly #keys = new Map<string, { fullMs: number; suppressedCount: number }>();

  /** A key gets `burst` lines at once, and then one per `intervalMs`. */
  constructor(intervalMs: number, burst = 1) {
    this.#intervalMs = intervalMs;
    this.#burst = burst;
  }

  /**
   * Returns undefined if the line is to be suppressed, and otherwise how many lines of this key were suppressed since
   * the last one that was logged. `nowMs` is monotonic.
   */
  admit(key: string, nowMs: number): number | undefined {
    const { fullMs, suppressedCount } = this.#keys.get(key) ?? { fullMs: nowMs, suppressedCount: 0 };
    if (fullMs - nowMs > (this.#burst - 1) * this.#intervalMs) {
      this.#keys.set(key, { fullMs, suppressedCount: suppressedCount + 1 });
      return undefined;
    }
    if (this.#keys.size >= KEYS_MAX && !this.#keys.has(key)) this.#keys.clear();
    this.#keys.set(key, { fullMs: Math.max(fullMs, nowMs) + this.#intervalMs, suppressedCount: 0 });
    return suppressedCount;
  }

  isDue(key: string, nowMs: number): boolean {
    return this.admit(key, nowMs) !== undefined;
  }
}
