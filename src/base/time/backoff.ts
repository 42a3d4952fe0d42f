/** Exponential backoff: each delay is twice the previous one, up to a limit. */
export class Backoff {
  readonly #firstMs: number;
  readonly #delayMsMax: number;
  #nextMs: number;

  constructor(firstMs: number, delayMsMax: number) {
    this.#firstMs = this.#nextMs = Math.min(firstMs, delayMsMax);
    this.#delayMsMax = delayMsMax;
  }

  /** The delay before the next attempt, in milliseconds. */
  next(): number {
    const delayMs = this.#nextMs;
    this.#nextMs = Math.min(2 * delayMs, this.#delayMsMax);
    return delayMs;
  }

  /** Returns to the initial delay. Call it after a successful attempt. */
  reset(): void {
    this.#nextMs = this.#firstMs;
  }
}
