import type { Holding } from "./spare_pool.ts";

/**
 * Input up to this size is part of the fixed cost of its connection or stream, and is neither counted nor evicted. An
 * HTTP/1.1 request that awaits its body reports UNFINISHED_REQUEST_COST, so it can be evicted however small it is.
 */
const UNCOUNTED_SIZE_MAX = 1024;

/** Counts the bytes that one connection or stream has received and cannot process yet. */
export class UnreadInput {
  readonly #hold: () => Holding;
  #holding: Holding | undefined = undefined;
  #size = 0;

  constructor(hold: () => Holding) {
    this.#hold = hold;
  }

  /** Replaces the counted size. The owner must set 0 when it is evicted or closed. */
  set(size: number): void {
    if (size === this.#size) return;
    this.#size = size;
    this.#holding = this.#holding?.end();
    if (size > UNCOUNTED_SIZE_MAX) (this.#holding = this.#hold()).keep(this, size);
  }
}
