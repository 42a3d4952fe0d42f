/**
 * The newest row of each key while many rows are restored at once: a hash table that is sorted at the end. A search in the
 * B-tree for each row took most of such a restore. Keys stay in the slabs, so no record may move while the table is used.
 */

import { compareRanges } from "../base/bytes.ts";
import { KEY_ENTRY, KEY_FIELDS, KEY_SIZE, KEY_SLAB, KEY_START, sortKeys } from "./key_sort.ts";

const FIRST_CAPACITY = 16;
/** The table is at most half full, so only keys that were chosen to collide need this many probes. */
const PROBES_MAX = 256;

export class KeyTable {
  /** A search has given up. The table is still correct, but takes no more keys. */
  isOverrun = false;
  readonly #buffers: readonly Uint8Array[];
  /** Pairs of a hash and the key's number plus one; 0 in a free slot. */
  #slots = new Int32Array(4 * FIRST_CAPACITY);
  /** By key number, the fields that key_sort.ts names. */
  #keys = new Int32Array(KEY_FIELDS * FIRST_CAPACITY);
  #count = 0;

  /** `buffers` are the slabs. */
  constructor(buffers: readonly Uint8Array[]) {
    this.#buffers = buffers;
  }

  /**
   * Makes `entry` that of the key at `start` of a slab, as in KeyIndex, and returns the one before it, or 0. Does nothing if
   * that sets `isOverrun`.
   */
  exchange(slab: number, start: number, size: number, entry: number): number {
    if (KEY_FIELDS * this.#count === this.#keys.length) this.#grow();
    const slots = this.#slots;
    const keys = this.#keys;
    const bytes = this.#buffers[slab];
    const hash = hashOf(bytes, start, size);
    const mask = slots.length - 2;
    let slot = hash & mask;
    for (let probes = 0; slots[slot + 1] !== 0; slot = (slot + 2) & mask) {
      if (++probes > PROBES_MAX) {
        this.isOverrun = true;
        return 0;
      }
      if (slots[slot] !== hash) continue;
      const at = KEY_FIELDS * (slots[slot + 1] - 1);
      const other = this.#buffers[keys[at + KEY_SLAB]];
      if (compareRanges(other, keys[at + KEY_START], keys[at + KEY_SIZE], bytes, start, size) !== 0) continue;
      const before = keys[at + KEY_ENTRY];
      keys[at + KEY_ENTRY] = entry;
      return before;
    }
    const at = KEY_FIELDS * this.#count++;
    slots[slot] = hash;
    slots[slot + 1] = this.#count;
    keys[at + KEY_SLAB] = slab;
    keys[at + KEY_START] = start;
    keys[at + KEY_SIZE] = size;
    keys[at + KEY_ENTRY] = entry;
    return 0;
  }

  /** The entries in the order of their keys. The table must not be used afterwards. */
  finish(): Int32Array {
    const keys = this.#keys;
    release(this.#slots);
    const order = sortKeys(this.#buffers, keys, this.#count);
    for (let i = 0; i < order.length; i++) order[i] = keys[KEY_FIELDS * order[i] + KEY_ENTRY];
    release(keys);
    return order;
  }

  #grow(): void {
    const old = this.#slots;
    const slots = this.#slots = new Int32Array(2 * old.length);
    const mask = slots.length - 2;
    for (let from = 0; from < old.length; from += 2) {
      if (old[from + 1] === 0) continue;
      let slot = old[from] & mask;
      while (slots[slot + 1] !== 0) slot = (slot + 2) & mask;
      slots[slot] = old[from];
      slots[slot + 1] = old[from + 1];
    }
    const keys = new Int32Array(2 * this.#keys.length);
    keys.set(this.#keys);
    release(old);
    release(this.#keys);
    this.#keys = keys;
  }
}

/** As slab.ts does: the garbage collector would leave tens of megabytes resident. */
function release(array: Int32Array): void {
  (array.buffer as ArrayBuffer).transfer(0);
}

function hashOf(bytes: Uint8Array, start: number, size: number): number {
  const end = start + size;
  let hash = size;
  let at = start;
  for (; at + 4 <= end; at += 4) {
    hash = mix(hash ^ (bytes[at] | bytes[at + 1] << 8 | bytes[at + 2] << 16 | bytes[at + 3] << 24));
  }
  for (; at < end; at++) hash = mix(hash ^ bytes[at]);
  return mix(hash);
}

function mix(value: number): number {
  const product = Math.imul(value, 0x9e3779b1);
  return product ^ product >>> 15;
}
