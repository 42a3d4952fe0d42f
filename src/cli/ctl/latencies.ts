/** A latency histogram of constant size, with a precision of one percent. */

const MICROSECOND = 1e-3;
const STEP = 1.01;
const LOG_STEP = Math.log(STEP);
/** The buckets cover latencies of up to an hour. */
const BUCKET_COUNT = Math.ceil(Math.log(3600e6) / LOG_STEP);

export class Latencies {
  readonly #buckets = new Uint32Array(BUCKET_COUNT + 1);
  #sum = 0;
  #squares = 0;
  count = 0;
  /** The highest latency, not rounded to a bucket. */
  slowestMs = 0;

  add(ms: number): void {
    const bucket = Math.ceil(Math.log(Math.max(1, ms / MICROSECOND)) / LOG_STEP);
    this.#buckets[Math.min(BUCKET_COUNT, bucket)]++;
    this.count++;
    this.#sum += ms;
    this.#squares += ms * ms;
    if (ms > this.slowestMs) this.slowestMs = ms;
  }

  get meanMs(): number {
    return this.count === 0 ? 0 : this.#sum / this.count;
  }

  get deviationMs(): number {
    return this.count === 0 ? 0 : Math.sqrt(Math.max(0, this.#squares / this.count - this.meanMs ** 2));
  }

  /** Returns the latency within which `percent` percent of the requests completed. */
  percentileMs(percent: number): number {
    let left = Math.ceil(this.count * percent / 100);
    for (let bucket = 0; bucket <= BUCKET_COUNT; bucket++) {
      left -= this.#buckets[bucket];
      if (left <= 0) return Math.min(this.slowestMs, STEP ** bucket * MICROSECOND);
    }
    return this.slowestMs;
  }
}
