/**
 * Measures a rate as an exponentially decaying sum with a time constant of one second. Adding `n` per second, evenly,
 * gives a level of `n`. All meters decay at the same rate, so their levels can be added.
 */
export class RateMeter {
  #level = 0;
  #atMs = 0;

  /** Whether the level was above zero when it was last updated. */
  get isUsed(): boolean {
    return this.#level > 0;
  }

  level(nowMs: number): number {
    if (nowMs > this.#atMs) {
      this.#level *= Math.exp((this.#atMs - nowMs) / SECOND_MS);
      this.#atMs = nowMs;
    }
    return this.#level;
  }

  add(amount: number, nowMs: number): void {
    this.#level = this.level(nowMs) + amount;
  }
}

/** Returns the milliseconds in which `level` decays to `target` if nothing is added. */
export function msUntil(level: number, target: number): number {
  return level <= target ? 0 : SECOND_MS * Math.log(level / target);
}

const SECOND_MS = 1000;
