/** Counts of observations by size: what Prometheus calls a histogram. */

/** `count` bounds, each `factor` times the one before. */
export function exponentialBounds(first: number, factor: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => first * factor ** i);
}

export class Histogram {
  /** Upper bounds, ascending; an observation counts in the first bucket whose bound is not below it. */
  readonly bounds: readonly number[];
  /** Observations per bucket; the last bucket takes what is above every limit. */
  readonly counts: number[];
  sum = 0;
  count = 0;

  constructor(bounds: readonly number[]) {
    this.bounds = bounds;
    this.counts = new Array<number>(bounds.length + 1).fill(0);
  }

  observe(value: number): void {
    let bucket = 0;
    while (bucket < this.bounds.length && value > this.bounds[bucket]) bucket++;
    this.counts[bucket]++;
    this.sum += value;
    this.count++;
  }

  /**
   * The value that a part of the observations does not exceed, within its bucket as if they were spread evenly; 0 where
   * there are none. `before`: the counts at an earlier time, whose observations are left out.
   */
  quantile(part: number, before?: readonly number[]): number {
    const counts = this.counts.map((count, bucket) => count - (before?.[bucket] ?? 0));
    return quantileOf(this.bounds, counts, part);
  }
}

/** Quantiles over the last `stepCount` steps of histograms that only grow. */
export class RecentQuantiles {
  readonly #stepCount: number;
  /** The counts at each step, the oldest first. */
  readonly #steps = new WeakMap<Histogram, (readonly number[])[]>();

  constructor(stepCount: number) {
    this.#stepCount = stepCount;
  }

  step(histogram: Histogram): void {
    const steps = this.#steps.get(histogram) ?? [[]];
    this.#steps.set(histogram, [...steps, [...histogram.counts]].slice(-this.#stepCount));
  }

  quantile(histogram: Histogram, part: number): number {
    return histogram.quantile(part, this.#steps.get(histogram)?.[0]);
  }
}

/** As Prometheus estimates it. `counts` has one bucket more than `bounds`, for what is above them. 0: there are no samples. */
export function quantileOf(bounds: readonly number[], counts: readonly number[], part: number): number {
  let left = part * counts.reduce((sum, count) => sum + count, 0);
  if (left === 0) return 0;
  for (let bucket = 0; bucket < bounds.length; bucket++) {
    const lower = bucket === 0 ? 0 : bounds[bucket - 1];
    if (left <= counts[bucket]) return lower + (bounds[bucket] - lower) * left / counts[bucket];
    left -= counts[bucket];
  }
  return bounds[bounds.length - 1];
}
