/**
 * One chunk of the MVCC history: the rows (key revisions) of HISTORY_CHUNK_ROWS consecutive ids. This file also defines
 * the rows' flags. history.ts explains both.
 */

export const TOMBSTONE = 1;

/**
 * Returns whether a compaction at `revision` keeps a row with main <= `revision`. It keeps each key's current row at
 * that revision, unless the row is a tombstone from an earlier revision.
 */
export function survivesCompaction(revision: number, main: number, ends: number, flags: number): boolean {
  return ends > revision && ((flags & TOMBSTONE) === 0 || main === revision);
}
export const HAS_LEASE = 2;
/** The put that created the key: version 1. */
export const CREATE = 4;
export const REMOVED = 8;
/** The record in the slab is a stub, which lacks the value. The value is in the database file: see stub.ts. */
export const STUB = 16;
/**
 * Marks a row whose value has at least EVICTABLE_SIZE_MIN bytes, and so may be evicted from memory.
 * values/value_cache.ts explains EVICTABLE, COPIED and HOT.
 */
export const EVICTABLE: number = 1 << 26;
/** Marks a stub (a row stored without its value) for which the value cache holds a copy of the whole record. */
export const COPIED: number = 1 << 27;
/** The row was read by key, or overwritten, since eviction last visited it. */
export const HOT: number = 1 << 28;

/** Rows of a block, the smaller unit that a search through a key's history can skip. */
const BLOCK_ROWS = 128;
const BLOCK_FIRST_SHIFT = 5;
const CHUNK_FIRST_SHIFT = 12;
const FIRST_ROWS_MASK = EVICTABLE - 1;

/** Bytes of memory for a row in a chunk. */
export const ROW_SIZE = 3 * 8 + 4 * 4;

export class HistoryChunk {
  /** The smallest id that belongs here. */
  readonly firstRow: number;
  /** Positions in use, removed rows of a dense chunk included. */
  count = 0;
  /** The number of rows that have not been removed. */
  alive = 0;
  /** The row id at each position, minus `firstRow`, ascending. Undefined until `packed` has dropped removed rows. */
  offsets: Uint16Array | undefined = undefined;
  // Three numbers a row (main, ends, previous) and four words (slab, offset, sub, flags): the fields that a lookup
  // reads together lie in one cache line. With a million keys, lookups get measurably faster.
  readonly #numbers: Float64Array;
  readonly #words: Uint32Array;
  /** Slab and offset of each COPIED row's copy; allocated for the first one. */
  #copies: Uint32Array | undefined = undefined;
  /** What `seek` returned last. Requests look up one row several times, and walks look up the next one. */
  #sought = 0;

  constructor(firstRow: number, capacity: number) {
    this.firstRow = firstRow;
    this.#numbers = new Float64Array(capacity * 3);
    this.#words = new Uint32Array(capacity * 4);
  }

  mainAt(position: number): number {
    return this.#numbers[position * 3];
  }

  endsAt(position: number): number {
    return this.#numbers[position * 3 + 1];
  }

  previousAt(position: number): number {
    const previous = this.#numbers[position * 3 + 2];
    return previous > 0 ? previous : 0;
  }

  /**
   * For a new key's first row, returns the row that followed it in the index at its insertion, and otherwise 0. The
   * index file needs this. It is stored, negated, in the unused `previous` field.
   */
  successorAt(position: number): number {
    return Math.max(0, -this.#numbers[position * 3 + 2]);
  }

  slabAt(position: number): number {
    return this.#words[position * 4];
  }

  offsetAt(position: number): number {
    return this.#words[position * 4 + 1];
  }

  subAt(position: number): number {
    return this.#words[position * 4 + 2];
  }

  flagsAt(position: number): number {
    return this.#words[position * 4 + 3];
  }

  setEnds(position: number, main: number): void {
    this.#numbers[position * 3 + 1] = main;
  }

  setSuccessor(position: number, successor: number): void {
    this.#numbers[position * 3 + 2] = -successor;
  }

  setFlags(position: number, flags: number): void {
    this.#words[position * 4 + 3] = flags;
  }

  /** Sets the slab and offset of the row's record. */
  setAddress(position: number, slab: number, offset: number): void {
    this.#words[position * 4] = slab;
    this.#words[position * 4 + 1] = offset;
  }

  setCopyAddress(position: number, slab: number, offset: number): void {
    const copies = this.#copies ??= new Uint32Array(this.#words.length / 2);
    copies[position * 2] = slab;
    copies[position * 2 + 1] = offset;
  }

  /** Returns the number of the slab that holds a row's record with its value. The value must be in memory. */
  valueSlabAt(position: number): number {
    return this.isStub(position) ? this.#copies![position * 2] : this.slabAt(position);
  }

  valueOffsetAt(position: number): number {
    return this.isStub(position) ? this.#copies![position * 2 + 1] : this.offsetAt(position);
  }

  /** Adds a row at the end. */
  push(main: number, sub: number, flags: number, previous: number, slab: number, offset: number): void {
    const position = this.count++;
    const numbers = this.#numbers;
    const words = this.#words;
    numbers[position * 3] = main;
    numbers[position * 3 + 1] = Infinity;
    numbers[position * 3 + 2] = previous;
    words[position * 4] = slab;
    words[position * 4 + 1] = offset;
    words[position * 4 + 2] = sub;
    words[position * 4 + 3] = flags;
    this.alive++;
  }

  rowAt(position: number): number {
    return this.firstRow + (this.offsets === undefined ? position : this.offsets[position]);
  }

  isRemoved(position: number): boolean {
    return (this.flagsAt(position) & REMOVED) !== 0;
  }

  isStub(position: number): boolean {
    return (this.flagsAt(position) & STUB) !== 0;
  }

  /** Whether a row's value is in memory, either in its original record or in a cached copy. */
  isInMemory(position: number): boolean {
    return (this.flagsAt(position) & (STUB | COPIED)) !== STUB;
  }

  /** The first position with an id of at least firstRow + offset; `count` if there is none. */
  seek(offset: number): number {
    const offsets = this.offsets;
    if (offsets === undefined) return offset < this.count ? offset : this.count;
    const last = this.#sought;
    if (last + 1 < this.count && offsets[last] <= offset && offset <= offsets[last + 1]) {
      return offsets[last] === offset ? last : this.#sought = last + 1;
    }
    let low = 0;
    let high = this.count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (offsets[middle] < offset) low = middle + 1;
      else high = middle;
    }
    return this.#sought = low;
  }

  /** A copy with the removed rows squeezed out. */
  packed(): HistoryChunk {
    const copy = new HistoryChunk(this.firstRow, this.alive);
    const offsets = new Uint16Array(this.alive);
    let to = 0;
    for (let from = 0; from < this.count; from++) {
      if (this.isRemoved(from)) continue;
      offsets[to] = this.offsets === undefined ? from : this.offsets[from];
      for (let i = 0; i < 3; i++) copy.#numbers[to * 3 + i] = this.#numbers[from * 3 + i];
      for (let i = 0; i < 4; i++) copy.#words[to * 4 + i] = this.#words[from * 4 + i];
      if ((this.flagsAt(from) & COPIED) !== 0) {
        copy.setCopyAddress(to, this.valueSlabAt(from), this.valueOffsetAt(from));
      }
      to++;
    }
    copy.offsets = offsets;
    copy.count = to;
    copy.alive = to;
    return copy;
  }

  /**
   * The first row of the same key in the row's block; the row itself if there is none before. It may be gone by now.
   */
  firstInBlockAt(position: number): number {
    const offset = this.rowAt(position) - this.firstRow;
    return this.firstRow + offset - offset % BLOCK_ROWS + (this.flagsAt(position) >>> BLOCK_FIRST_SHIFT) % BLOCK_ROWS;
  }

  /** The first row of the same key in this chunk. */
  firstInChunkAt(position: number): number {
    return this.firstRow + ((this.flagsAt(position) & FIRST_ROWS_MASK) >>> CHUNK_FIRST_SHIFT);
  }

  get size(): number {
    return (this.#words.length / 4) * (ROW_SIZE + (this.offsets === undefined ? 0 : 2)) +
      (this.#copies?.byteLength ?? 0);
  }
}

/**
 * Returns the "first in block" and "first in chunk" bits for a new row at `offset` of a dense chunk. `previous` is the
 * key's previous row.
 */
export function firstRows(chunk: HistoryChunk, offset: number, previous: number): number {
  const before = previous - chunk.firstRow;
  if (previous === 0 || before < 0) return (offset % BLOCK_ROWS << BLOCK_FIRST_SHIFT) | (offset << CHUNK_FIRST_SHIFT);
  const names = chunk.flagsAt(before | 0) & FIRST_ROWS_MASK;
  const firstInChunk = names >>> CHUNK_FIRST_SHIFT << CHUNK_FIRST_SHIFT;
  if (offset - offset % BLOCK_ROWS > before) return (offset % BLOCK_ROWS << BLOCK_FIRST_SHIFT) | firstInChunk;
  return (names >>> BLOCK_FIRST_SHIFT) << BLOCK_FIRST_SHIFT;
}
