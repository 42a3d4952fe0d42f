/**
 * Reuses buffers whose owner knows when it is done with them. A new array of many kilobytes is zeroed, causes page
 * faults and brings the next garbage collection closer; together that costs several times as much as filling it.
 */

/**
 * The smallest and the largest buffer size that is pooled, both powers of two. Smaller arrays are cheap to allocate,
 * and larger ones are too rare to keep.
 */
const POOLED_SIZE_MIN = 2 * 1024;
const POOLED_SIZE_MAX = 1024 * 1024;
/** Bytes that a pool keeps unused. More are left to the garbage collector. */
const POOL_SIZE_MAX = 4 * 1024 * 1024;

export class BufferPool {
  /** The unused buffers, indexed by the binary logarithm of their size. */
  readonly #free: Uint8Array[][] = Array.from({ length: classOf(POOLED_SIZE_MAX) + 1 }, () => []);
  #freeSize = 0;

  /** The length of what `take` returns for this size. */
  static capacityFor(size: number): number {
    return isPooled(size) ? 1 << classOf(size) : size;
  }

  /** Returns a buffer of at least `size` bytes, which may hold the data of an earlier owner. */
  take(size: number): Uint8Array {
    if (!isPooled(size)) return new Uint8Array(size);
    const capacity = 1 << classOf(size);
    const buffer = this.#free[classOf(size)].pop();
    if (buffer !== undefined) this.#freeSize -= capacity;
    // Buffers of other sizes make space for the new one. Otherwise an earlier workload could fill the pool for good.
    for (let i = this.#free.length - 1; this.#freeSize + capacity > POOL_SIZE_MAX;) {
      if (this.#free[i].length > 0) this.#freeSize -= this.#free[i].pop()!.length;
      else i--;
    }
    return buffer ?? new Uint8Array(capacity);
  }

  /** Offers a buffer for reuse, and returns whether the pool kept it. The caller must not use it or its views again. */
  give(buffer: Uint8Array): boolean {
    const size = buffer.length;
    if (!isPooled(size) || size !== 1 << classOf(size) || this.#freeSize + size > POOL_SIZE_MAX) return false;
    this.#free[classOf(size)].push(buffer);
    this.#freeSize += size;
    return true;
  }
}

function isPooled(size: number): boolean {
  return size >= POOLED_SIZE_MIN && size <= POOLED_SIZE_MAX;
}

/** The exponent of the next power of two. */
function classOf(size: number): number {
  return 32 - Math.clz32(size - 1);
}
