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
   * Estimates the quantile `part` (0 to 1) by interpolating within a bucket, or returns 0 without observations. If
   * `before` has the counts from an earlier time, only the observations since then are used.
   */
  quantile(part: number, before?: readonly number[]): number {
    const counts = this.counts.map((count, bucket) => count - (before?.[bucket] ?? 0));
    return quantileOf(this.bounds, counts, part);
  }
}

/** Computes quantiles of cumulative histograms over a sliding window of the last `stepCount` calls of `step`. */
export class RecentQuantiles {
  readonly #stepCount: number;
  /** For each histogram, copies of its bucket counts at the most recent calls of `step`, the oldest first. */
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

/**
 * Estimates a quantile as Prometheus does, or returns 0 without samples. The last item of `counts` is the bucket above
 * all `bounds`.
 */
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
