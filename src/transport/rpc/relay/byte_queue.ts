import type { BudgetShare } from "../../admission/mod.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";

const EMPTY_VIEW: DataView = new DataView(EMPTY_BYTES.buffer);

/**
 * A FIFO of bytes, `bytes[start, end)`. Its buffer is charged to the client's share of the memory budget, and is freed
 * when the queue is empty.
 */
export class ByteQueue {
  bytes = EMPTY_BYTES;
  view = EMPTY_VIEW;
  start = 0;
  end = 0;
  readonly #share: BudgetShare;
  readonly #uncountedSizeMin: number;
  #countedSize = 0;

  /**
   * The queue charges its buffer to the memory budget `share`. If it grows to `uncountedSizeMin` bytes or more, it
   * releases that charge, and the queue's owner must charge the bytes instead.
   */
  constructor(share: BudgetShare, uncountedSizeMin: number = Infinity) {
    this.#share = share;
    this.#uncountedSizeMin = uncountedSizeMin;
  }

  get size(): number {
    return this.end - this.start;
  }

  /**
   * Returns false, and counts a refusal, if `size` more bytes do not fit into the client's share of the memory budget.
   */
  admit(size: number): boolean {
    const growth = this.size + size - this.bytes.length;
    if (growth <= 0) return true;
    if (!this.#share.tryReserve(growth)) return false;
    this.#share.release(growth);
    return true;
  }

  /** Adds `size` bytes, and returns where in `bytes` the caller has to write them. */
  claim(size: number): number {
    if (this.end + size > this.bytes.length) {
      const kept = this.bytes.subarray(this.start, this.end);
      this.#replace(new Uint8Array(kept.length + Math.max(size, kept.length)), kept.length);
      this.bytes.set(kept);
      this.#count(kept.length + size < this.#uncountedSizeMin ? this.bytes.length : 0);
    }
    this.end += size;
    return this.end - size;
  }

  /** Removes the first `size` bytes. */
  drop(size: number): void {
    this.start += size;
    if (this.size > 0 || this.bytes === EMPTY_BYTES) return;
    this.#replace(EMPTY_BYTES, 0);
    this.#count(0);
  }

  #count(size: number): void {
    this.#share.reserve(size);
    this.#share.release(this.#countedSize);
    this.#countedSize = size;
  }

  #replace(bytes: Uint8Array, size: number): void {
    this.bytes = bytes;
    this.view = bytes === EMPTY_BYTES ? EMPTY_VIEW : new DataView(bytes.buffer);
    this.start = 0;
    this.end = size;
  }
}
