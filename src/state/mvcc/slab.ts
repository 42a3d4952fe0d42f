/**
 * Slabs: the memory records live in. Append-only buffers of SLAB_SIZE from a pool that stores may share; a record that
 * would waste too much of one gets a buffer of its own.
 *
 * There are four streams of appends: FRESH for records that transactions write, MOVED for stubs and for records that
 * compaction moves out of partly dead slabs. Old records together in slabs of their own are not moved again with every
 * compaction. FRESH_VALUES and KEPT_VALUES are the same for evictable records, whose slabs are the value cache.
 *
 * A slab counts its dead bytes and is freed when everything in it is dead and no stream appends to it. Freeing detaches
 * the buffer instead of leaving it to the garbage collector: a dropped 4 MiB buffer may otherwise stay resident for
 * seconds, and many of them together (measured: 80 MB live, 474 MB resident).
 */

import { assert } from "../../base/assert.ts";
import { uninitializedBytes } from "../../base/memory/native_bytes.ts";
import { SLAB_SIZE, type SlabPool } from "../../base/memory/slab_pool.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";

/** A larger record gets a buffer of its own, so that at most an eighth of a slab stays unused at its end. */
export const LARGE_RECORD_SIZE = SLAB_SIZE / 8;
/**
 * The largest fraction of a slab or history chunk that removed rows may still occupy after a compaction. (The value
 * cache's slabs have their own limit.) This waste counts against the member's memory budget. With a larger fraction,
 * random updates would exhaust the budget although the live keys fit, and no compaction would help.
 */
export const WASTE_SHARE_MAX = 1 / 8;

export const FRESH = 0;
export const MOVED = 1;
export const FRESH_VALUES = 2;
export const KEPT_VALUES = 3;
export type Stream = 0 | 1 | 2 | 3;

const PAGE_SIZE = 4096;
const NO_SLAB = -1;

export class Slabs {
  /**
   * The buffer of each slab number; an empty one where the number is free. Callers write only the bytes that they have
   * reserved.
   */
  readonly buffers: Uint8Array[] = [];
  /** The slab number and offset of the bytes that the last call of `reserve` allocated. */
  slab = 0;
  offset = 0;
  /** Called when a slab is freed, before its number is used again. */
  onFreed: ((slab: number) => void) | undefined = undefined;

  readonly #pool: SlabPool;
  readonly #slabSize: number;
  readonly #largeSize: number;
  readonly #used: number[] = [];
  readonly #dead: number[] = [];
  readonly #freeNumbers: number[] = [];
  // Per stream, the slab that is appended to.
  readonly #current: number[] = [NO_SLAB, NO_SLAB, NO_SLAB, NO_SLAB];
  #allocated = 0;
  #live = 0;
  #deadTotal = 0;

  constructor(pool: SlabPool) {
    this.#pool = pool;
    this.#slabSize = pool.slabSize;
    this.#largeSize = Math.min(LARGE_RECORD_SIZE, pool.slabSize / 8);
  }

  /** Bytes of the buffers held. */
  get allocated(): number {
    return this.#allocated;
  }

  get live(): number {
    return this.#live;
  }

  get dead(): number {
    return this.#deadTotal;
  }

  /** Reserves `size` bytes and leaves their address in `slab` and `offset`. */
  reserve(size: number, stream: Stream): void {
    let number = this.#current[stream];
    if (number === NO_SLAB || this.#used[number] + size > this.#slabSize) {
      if (size > this.#largeSize) {
        this.#reserveLarge(size);
        return;
      }
      this.#current[stream] = NO_SLAB;
      if (number !== NO_SLAB) this.#freeIfDead(number);
      number = this.#add(this.#pool.take());
      this.#current[stream] = number;
    }
    this.slab = number;
    this.offset = this.#used[number];
    this.#used[number] += size;
    this.#live += size;
  }

  /** Counts a record as dead; frees the slab with its last one. */
  markDead(number: number, size: number): void {
    this.#dead[number] += size;
    this.#deadTotal += size;
    this.#live -= size;
    assert(this.#dead[number] <= this.#used[number], "a slab has no more dead bytes than used ones");
    this.#freeIfDead(number);
  }

  /** Whether a slab is full, and more than `wasteShare` of it is dead or unused. */
  isWasteful(number: number, wasteShare: number): boolean {
    if (this.#current.includes(number)) return false;
    const buffer = this.buffers[number];
    return this.#dead[number] > 0 && this.#used[number] - this.#dead[number] < (1 - wasteShare) * buffer.length;
  }

  get count(): number {
    return this.buffers.length;
  }

  /** Frees everything; the store must not be used afterwards. */
  releaseAll(): void {
    for (const buffer of this.buffers) if (buffer.length > 0) this.#pool.give(buffer);
    this.buffers.length = 0;
  }

  #reserveLarge(size: number): void {
    const number = this.#add(uninitializedBytes(Math.ceil(size / PAGE_SIZE) * PAGE_SIZE));
    this.#used[number] = size;
    this.#live += size;
    this.slab = number;
    this.offset = 0;
  }

  #add(buffer: Uint8Array): number {
    const number = this.#freeNumbers.pop() ?? this.buffers.length;
    this.buffers[number] = buffer;
    this.#used[number] = 0;
    this.#dead[number] = 0;
    this.#allocated += buffer.length;
    return number;
  }

  #freeIfDead(number: number): void {
    if (this.#dead[number] !== this.#used[number]) return;
    if (this.#current.includes(number)) return;
    const buffer = this.buffers[number];
    this.buffers[number] = EMPTY_BYTES;
    this.#allocated -= buffer.length;
    this.#deadTotal -= this.#dead[number];
    this.#used[number] = 0;
    this.#dead[number] = 0;
    this.#freeNumbers.push(number);
    this.onFreed?.(number);
    this.#pool.give(buffer);
  }
}
