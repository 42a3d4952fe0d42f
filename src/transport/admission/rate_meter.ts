/**
 * How much has happened in about the last second: the sum of all that was added, of which a part is forgotten all the time.
 * Adding `n` a second, evenly, gives a level of `n`. Sums of meters are right, too: they forget alike.
 */
export class RateMeter {
  #level = 0;
  #atMs = 0;

  /** Something was added once. */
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

/** Milliseconds until a level that nothing is added to has fallen to `target`. */
export function msUntil(level: number, target: number): number {
  return level <= target ? 0 : SECOND_MS * Math.log(level / target);
}

const SECOND_MS = 1000;
