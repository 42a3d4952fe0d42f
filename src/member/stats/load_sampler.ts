/** This many items are all taken. After that, the chance of being taken halves with every SAMPLES_PER_HALVING. */
const EXACT_COUNT = 1000;
const SAMPLES_PER_HALVING = 400;
/** The fractional part of the golden ratio. Its multiples spread evenly, and follow no period of a workload. */
const GOLDEN = 0.6180339887498949;

/**
 * Chooses which items of a series are counted. The number of samples grows only with the logarithm of the series' length,
 * which limits both the time and the memory that counting takes.
 */
export class LoadSampler {
  #weight = 1;
  /** The items that may still be taken at this weight. */
  #leftCount = EXACT_COUNT;
  #skipCount = 0;
  #phase = 0;

  /** Whether some items were left out. */
  get isSampling(): boolean {
    return this.#weight > 1;
  }

  /** Returns the number of items for which the next one stands, or 0 if it is not counted. */
  next(): number {
    if (this.#skipCount > 0) {
      this.#skipCount--;
      return 0;
    }
    const weight = this.#weight;
    if (--this.#leftCount <= 0) {
      this.#weight *= 2;
      this.#leftCount = SAMPLES_PER_HALVING;
    }
    this.#phase = (this.#phase + GOLDEN) % 1;
    this.#skipCount = Math.floor(this.#phase * (2 * this.#weight - 1));
    return weight;
  }
}

/**
 * Chooses at most EXACT_COUNT of `count` items, one from each equal stretch, and returns their ascending positions.
 */
export function evenSample(count: number): number[] {
  const length = Math.min(count, EXACT_COUNT);
  return Array.from({ length }, (_, i) => Math.floor((i + i * GOLDEN % 1) * count / length));
}
