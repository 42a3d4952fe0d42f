import type { BudgetShare } from "../../admission/mod.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { BufferPool } from "../../../base/memory/buffer_pool.ts";

/** An array with its view. Creating the view moves the array's bytes, and costs several times as much as the array. */
interface Storage {
  readonly bytes: Uint8Array;
  readonly view: DataView;
}

/** Under load most lanes keep a few records for a moment in every turn, so storage of this size is reused. */
const SMALL_SIZE = 4096;
const SPARE_COUNT_MAX = 128;

const NO_STORAGE: Storage = storageOf(EMPTY_BYTES);
const spares: Storage[] = [];

function storageOf(bytes: Uint8Array): Storage {
  return { bytes, view: new DataView(bytes.buffer) };
}

function newStorage(size: number, pool: BufferPool | undefined): Storage {
  if (size <= SMALL_SIZE) return spares.pop() ?? storageOf(new Uint8Array(SMALL_SIZE));
  return storageOf(pool === undefined ? new Uint8Array(size) : pool.take(size));
}

function freeStorage(storage: Storage, pool: BufferPool | undefined): void {
  if (storage.bytes.length > SMALL_SIZE) pool?.give(storage.bytes);
  else if (storage !== NO_STORAGE && spares.length < SPARE_COUNT_MAX) spares.push(storage);
}

/**
 * A FIFO of bytes, `bytes[start, end)`. Its buffer is charged to the client's share of the memory budget, and is freed
 * when the queue is empty.
 */
export class ByteQueue {
  bytes: Uint8Array = NO_STORAGE.bytes;
  view: DataView = NO_STORAGE.view;
  start = 0;
  end = 0;
  readonly #share: BudgetShare;
  readonly #uncountedSizeMin: number;
  readonly #pool: BufferPool | undefined;
  #storage: Storage = NO_STORAGE;
  #countedSize = 0;

  /**
   * The queue charges its buffer to the memory budget `share`. If it grows to `uncountedSizeMin` bytes or more, it
   * releases that charge, and the queue's owner must charge the bytes instead. Large buffers come from `pool`, if there
   * is one, which rounds their size up.
   */
  constructor(share: BudgetShare, uncountedSizeMin: number = Infinity, pool?: BufferPool) {
    this.#pool = pool;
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
      const storage = newStorage(kept.length + Math.max(size, kept.length), this.#pool);
      storage.bytes.set(kept);
      this.#replace(storage, kept.length);
      this.#count(Math.min(this.bytes.length, this.#uncountedSizeMin));
    }
    this.end += size;
    if (this.size >= this.#uncountedSizeMin && this.#countedSize > 0) this.#count(0);
    return this.end - size;
  }

  /** Removes the first `size` bytes. */
  drop(size: number): void {
    this.start += size;
    if (this.size > 0 || this.bytes === EMPTY_BYTES) return;
    this.#replace(NO_STORAGE, 0);
    this.#count(0);
  }

  #count(size: number): void {
    if (size > this.#countedSize) this.#share.reserve(size - this.#countedSize);
    else this.#share.release(this.#countedSize - size);
    this.#countedSize = size;
  }

  #replace(storage: Storage, size: number): void {
    freeStorage(this.#storage, this.#pool);
    this.#storage = storage;
    this.bytes = storage.bytes;
    this.view = storage.view;
    this.start = 0;
    this.end = size;
  }
}
