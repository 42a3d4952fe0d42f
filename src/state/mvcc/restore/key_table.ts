/**
 * The newest row of each key, when many rows were restored at once: a hash table that is sorted at the end. A search in the
 * B-tree for each row took most of such a restore. Keys stay in the slabs, so no record may move while the table is used.
 *
 * A lookup misses the CPU's cache three times, each miss depending on the last. So keys are queued, and each of those reads
 * is first made for the whole queue, in a loop so short that the misses overlap.
 */

import { freeBuffer } from "../../../base/bytes.ts";
import { KEY_ENTRY, KEY_FIELDS, KEY_SIZE, KEY_SLAB, KEY_START, sharedSize, sortKeys } from "./key_sort.ts";

/** The queue is small enough for what it reads to stay in the cache. */
export const QUEUED_KEYS_MAX = 256;
/** The table is at most half full, so only keys that were chosen to collide need this many probes. */
const PROBES_MAX = 256;

export class KeyTable {
  /** By position in the queue: the entry that the key had before `flush`, or 0. */
  readonly replaced: Int32Array = new Int32Array(QUEUED_KEYS_MAX);
  readonly #slabs: readonly DataView[];
  /** Pairs of a hash and the key's number plus one; 0 in a free slot. */
  readonly #slots: Int32Array;
  /** By key number, the fields that key_sort.ts names. Pages that are never written take no memory. */
  readonly #keys: Int32Array;
  #count = 0;
  readonly #queue = new Int32Array(KEY_FIELDS * QUEUED_KEYS_MAX);
  readonly #hashes = new Int32Array(QUEUED_KEYS_MAX);
  #queuedCount = 0;

  /** `buffers` are the slabs. */
  constructor(buffers: readonly Uint8Array[], keyCountMax: number) {
    this.#slabs = buffers.map((bytes) => new DataView(bytes.buffer, bytes.byteOffset, bytes.length));
    this.#keys = new Int32Array(KEY_FIELDS * keyCountMax);
    this.#slots = new Int32Array(4 << 32 - Math.clz32(keyCountMax));
  }

  /** Queues `entry`, as in KeyIndex, for the key at `start` of a slab. */
  add(slab: number, start: number, size: number, entry: number): void {
    const queue = this.#queue;
    const at = KEY_FIELDS * this.#queuedCount;
    queue[at + KEY_SLAB] = slab;
    queue[at + KEY_START] = start;
    queue[at + KEY_SIZE] = size;
    queue[at + KEY_ENTRY] = entry;
    this.#hashes[this.#queuedCount++] = hashOf(this.#slabs[slab], start, size);
  }

  /** Empties the queue in order, and returns how many entries the table took. It drops the rest if a search gives up. */
  flush(): number {
    const count = this.#queuedCount;
    this.#queuedCount = 0;
    this.#prefetch(count);
    let taken = 0;
    while (taken < count && this.#exchange(taken)) taken++;
    return taken;
  }

  /** The entries in the order of their keys. The table must not be used afterwards. */
  finish(): Int32Array {
    const keys = this.#keys;
    freeBuffer(this.#slots);
    const order = sortKeys(this.#slabs, keys, this.#count);
    for (let i = 0; i < order.length; i++) order[i] = keys[KEY_FIELDS * order[i] + KEY_ENTRY];
    freeBuffer(keys);
    return order;
  }

  /** What is read goes to `replaced` only so that the compiler keeps the reads. */
  #prefetch(count: number): void {
    const slots = this.#slots, keys = this.#keys, hashes = this.#hashes, slabs = this.#slabs, read = this.replaced;
    const mask = slots.length - 2;
    for (let i = 0; i < count; i++) read[i] = slots[(hashes[i] & mask) + 1];
    for (let i = 0; i < count; i++) {
      const at = KEY_FIELDS * (read[i] - 1);
      read[i] = slots[hashes[i] & mask] === hashes[i] && at >= 0 ? at : -1;
    }
    for (let i = 0; i < count; i++) if (read[i] >= 0 && keys[read[i] + KEY_SIZE] === 0) read[i] = -1;
    for (let i = 0; i < count; i++) {
      const at = read[i];
      if (at < 0) continue;
      const bytes = slabs[keys[at + KEY_SLAB]], start = keys[at + KEY_START];
      read[i] = bytes.getUint8(start) + bytes.getUint8(start + keys[at + KEY_SIZE] - 1);
    }
  }

  #exchange(queued: number): boolean {
    const slots = this.#slots, keys = this.#keys, queue = this.#queue, slabs = this.#slabs;
    const from = KEY_FIELDS * queued;
    const slab = queue[from + KEY_SLAB], start = queue[from + KEY_START], size = queue[from + KEY_SIZE];
    const hash = this.#hashes[queued];
    const mask = slots.length - 2;
    let slot = hash & mask;
    for (let probes = 0; slots[slot + 1] !== 0; slot = (slot + 2) & mask) {
      if (++probes > PROBES_MAX) return false;
      const at = KEY_FIELDS * (slots[slot + 1] - 1);
      if (slots[slot] !== hash || keys[at + KEY_SIZE] !== size) continue;
      if (sharedSize(slabs[keys[at + KEY_SLAB]], keys[at + KEY_START], slabs[slab], start, size) < size) continue;
      this.replaced[queued] = keys[at + KEY_ENTRY];
      keys[at + KEY_ENTRY] = queue[from + KEY_ENTRY];
      return true;
    }
    const at = KEY_FIELDS * this.#count++;
    slots[slot] = hash;
    slots[slot + 1] = this.#count;
    keys[at + KEY_SLAB] = slab;
    keys[at + KEY_START] = start;
    keys[at + KEY_SIZE] = size;
    keys[at + KEY_ENTRY] = queue[from + KEY_ENTRY];
    this.replaced[queued] = 0;
    return true;
  }
}

function hashOf(bytes: DataView, start: number, size: number): number {
  const end = start + size;
  let hash = size;
  let at = start;
  for (; at + 4 <= end; at += 4) hash = mix(hash ^ bytes.getInt32(at, true));
  for (; at < end; at++) hash = mix(hash ^ bytes.getUint8(at));
  return mix(hash);
}

function mix(value: number): number {
  const product = Math.imul(value, 0x9e3779b1);
  return product ^ product >>> 15;
}
