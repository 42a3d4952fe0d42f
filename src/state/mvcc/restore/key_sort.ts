/**
 * Sorts distinct keys that lie in slabs. A comparison sort would miss the CPU's cache twice per comparison. This one skips
 * what all keys of a range share, sorts the range by the next four bytes in an array of its own, and continues with each
 * range in which those are equal.
 */

import { freeBuffer } from "../../../base/bytes.ts";

/** The numbers that describe a key. The sort does not read its entry. */
export const KEY_SLAB = 0;
export const KEY_START = 1;
export const KEY_SIZE = 2;
export const KEY_ENTRY = 3;
export const KEY_FIELDS = 4;

/** Ranges up to this many keys are sorted by comparing whole keys, and up to the second by comparing heads. */
const COMPARED_KEYS_MAX = 4;
const COMPARED_HEADS_MAX = 64;
/** Shared bytes that one pass skips, at most. Without a limit, two long keys could be compared again at every level. */
const SKIPPED_SIZE_MAX = 64;
const HEAD_SIZE = 4;

/** The numbers of the first `count` keys, in the order of their bytes. */
export function sortKeys(buffers: readonly DataView[], keys: Int32Array, count: number): Int32Array {
  return new KeySort(buffers, keys, count).run();
}

/** How many of their first `size` bytes two ranges share. */
export function sharedSize(a: DataView, aStart: number, b: DataView, bStart: number, size: number): number {
  let i = 0;
  while (i + 4 <= size && a.getInt32(aStart + i, true) === b.getInt32(bStart + i, true)) i += 4;
  while (i < size && a.getUint8(aStart + i) === b.getUint8(bStart + i)) i++;
  return i;
}

/** The first four of `size` bytes, zero padded, mapped so that signed order is byte order. */
function headAt(bytes: DataView, start: number, size: number): number {
  if (size >= HEAD_SIZE) return bytes.getInt32(start) ^ -0x80000000;
  let head = -0x80000000;
  for (let i = 0; i < size; i++) head ^= bytes.getUint8(start + i) << 24 - 8 * i;
  return head;
}

class KeySort {
  readonly #buffers: readonly DataView[];
  readonly #keys: Int32Array;
  readonly #order: Int32Array;
  readonly #heads: Int32Array;
  readonly #spareOrder: Int32Array;
  readonly #spareHeads: Int32Array;
  readonly #counts = new Int32Array(256);
  /** Triples: a range of `#order` that is not sorted yet, and how many bytes its keys are known to share. */
  readonly #ranges: number[] = [];

  constructor(buffers: readonly DataView[], keys: Int32Array, count: number) {
    this.#buffers = buffers;
    this.#keys = keys;
    this.#order = new Int32Array(count);
    this.#heads = new Int32Array(count);
    this.#spareOrder = new Int32Array(count);
    this.#spareHeads = new Int32Array(count);
  }

  run(): Int32Array {
    const order = this.#order;
    const ranges = this.#ranges;
    for (let i = 0; i < order.length; i++) order[i] = i;
    for (ranges.push(0, order.length, 0); ranges.length > 0;) {
      const known = ranges.pop()!, high = ranges.pop()!, low = ranges.pop()!;
      if (high - low <= COMPARED_KEYS_MAX) {
        this.#sortByKeys(low, high, known);
        continue;
      }
      const shared = this.#sharedSize(low, high, known);
      const differing = this.#readHeads(low, high, shared);
      if (high - low <= COMPARED_HEADS_MAX) this.#sortByHeads(low, high);
      else {for (let shift = 0; shift < 32; shift += 8) {
          if (differing >>> shift & 0xff) this.#sortByByte(low, high, shift);
        }}
      this.#pushEqualHeads(low, high, shared + HEAD_SIZE);
    }
    [this.#heads, this.#spareOrder, this.#spareHeads].forEach(freeBuffer);
    return order;
  }

  #sharedSize(low: number, high: number, known: number): number {
    const buffers = this.#buffers, keys = this.#keys, order = this.#order;
    const first = KEY_FIELDS * order[low];
    const bytes = buffers[keys[first + KEY_SLAB]];
    const start = keys[first + KEY_START] + known;
    let size = Math.min(keys[first + KEY_SIZE] - known, SKIPPED_SIZE_MAX);
    for (let i = low + 1; i < high && size > 0; i++) {
      const at = KEY_FIELDS * order[i];
      const other = buffers[keys[at + KEY_SLAB]];
      size = sharedSize(bytes, start, other, keys[at + KEY_START] + known, Math.min(size, keys[at + KEY_SIZE] - known));
    }
    return known + size;
  }

  /** Returns the bits in which the heads differ. */
  #readHeads(low: number, high: number, skip: number): number {
    const buffers = this.#buffers, keys = this.#keys, order = this.#order, heads = this.#heads;
    let differing = 0;
    for (let i = low; i < high; i++) {
      const at = KEY_FIELDS * order[i];
      heads[i] = headAt(buffers[keys[at + KEY_SLAB]], keys[at + KEY_START] + skip, keys[at + KEY_SIZE] - skip);
      differing |= heads[i] ^ heads[low];
    }
    return differing;
  }

  /** One stable pass of a radix sort. */
  #sortByByte(low: number, high: number, shift: number): void {
    const order = this.#order, heads = this.#heads, spareOrder = this.#spareOrder, spareHeads = this.#spareHeads;
    const counts = this.#counts.fill(0);
    // Heads are signed.
    const sign = shift === 24 ? 0x80 : 0;
    for (let i = low; i < high; i++) counts[heads[i] >>> shift & 0xff ^ sign]++;
    for (let byte = 0, next = low; byte < 256; byte++) {
      const count = counts[byte];
      counts[byte] = next;
      next += count;
    }
    for (let i = low; i < high; i++) {
      const to = counts[heads[i] >>> shift & 0xff ^ sign]++;
      spareOrder[to] = order[i];
      spareHeads[to] = heads[i];
    }
    order.set(spareOrder.subarray(low, high), low);
    heads.set(spareHeads.subarray(low, high), low);
  }

  #sortByHeads(low: number, high: number): void {
    const order = this.#order, heads = this.#heads;
    for (let i = low + 1; i < high; i++) {
      const key = order[i], head = heads[i];
      let to = i;
      for (; to > low && heads[to - 1] > head; to--) {
        order[to] = order[to - 1];
        heads[to] = heads[to - 1];
      }
      order[to] = key;
      heads[to] = head;
    }
  }

  #sortByKeys(low: number, high: number, known: number): void {
    const order = this.#order;
    for (let i = low + 1; i < high; i++) {
      const key = order[i];
      let to = i;
      for (; to > low && this.#isBelow(key, order[to - 1], known); to--) order[to] = order[to - 1];
      order[to] = key;
    }
  }

  /** The keys share `known` bytes. */
  #isBelow(key: number, other: number, known: number): boolean {
    const keys = this.#keys, a = KEY_FIELDS * key, b = KEY_FIELDS * other;
    const aBytes = this.#buffers[keys[a + KEY_SLAB]], aStart = keys[a + KEY_START] + known;
    const bBytes = this.#buffers[keys[b + KEY_SLAB]], bStart = keys[b + KEY_START] + known;
    const size = Math.min(keys[a + KEY_SIZE], keys[b + KEY_SIZE]) - known;
    const shared = sharedSize(aBytes, aStart, bBytes, bStart, size);
    if (shared === size) return keys[a + KEY_SIZE] < keys[b + KEY_SIZE];
    return aBytes.getUint8(aStart + shared) < bBytes.getUint8(bStart + shared);
  }

  /** The heads are sorted, and end at byte `headEnd` of their keys. */
  #pushEqualHeads(low: number, high: number, headEnd: number): void {
    const keys = this.#keys, order = this.#order, heads = this.#heads;
    for (let from = low, to = low + 1; from < high; from = to++) {
      while (to < high && heads[to] === heads[from]) to++;
      if (to - from === 1) continue;
      // A head is padded with zeros. Keys that end inside it are prefixes of the others, and there are at most four.
      let longer = from;
      for (let i = from; i < to && (heads[from] & 0xff) === 0; i++) {
        const key = order[i];
        if (keys[KEY_FIELDS * key + KEY_SIZE] >= headEnd) continue;
        order[i] = order[longer];
        order[longer++] = key;
      }
      this.#sortByKeys(from, longer, 0);
      if (to - longer > 1) this.#ranges.push(longer, to, headEnd);
    }
  }
}
