const ENTRIES_MIN = 4;
/** Bytes of memory that a ValueSegment needs for each record, including the spare capacity of its arrays. */
export const SEGMENT_ENTRY_SIZE = 18;
/** Records below this size stay cached while there is space, because rereading costs far more than keeping them. */
export const SMALL_RECORD_SIZE_MAX = 1024;

/**
 * The evictable records of one slab, in the order in which they were appended. An entry is stale once its row is
 * removed or its record has moved.
 *
 *     [0, swept)              already evicted or moved
 *     [swept, writtenCount)   also in a database file, so they may be evicted
 *     [writtenCount, count)   only in memory, so they cannot be evicted yet
 */
export class ValueSegment {
  readonly slab: number;
  /** Orders the segments by age. The oldest has the smallest number. */
  sequence: number;
  count = 0;
  swept = 0;
  writtenCount = 0;
  /** Bytes of the records here that are the newest of their keys. */
  currentSize = 0;
  #rows = new Float64Array(ENTRIES_MIN);
  #offsets = new Uint32Array(ENTRIES_MIN + 1);

  constructor(slab: number, sequence: number) {
    this.slab = slab;
    this.sequence = sequence;
  }

  /** Whether the average record has at least SMALL_RECORD_SIZE_MAX bytes. */
  get hasLargeRecords(): boolean {
    return this.sizeOf(0, this.count) >= this.count * SMALL_RECORD_SIZE_MAX;
  }

  /** Bytes of the records that eviction has not visited yet, and that were overwritten, removed or moved. */
  get outdatedSize(): number {
    return this.sizeOf(this.swept, this.count) - this.currentSize;
  }

  rowAt(index: number): number {
    return this.#rows[index];
  }

  /** Where an entry's record begins; at `count`, where the last one ends. */
  offsetAt(index: number): number {
    return this.#offsets[index];
  }

  /** Bytes of the entries [start, end). */
  sizeOf(start: number, end: number): number {
    return this.#offsets[end] - this.#offsets[start];
  }

  push(row: number, size: number): void {
    if (this.count === this.#rows.length) this.#grow();
    this.#rows[this.count] = row;
    this.#offsets[this.count + 1] = this.#offsets[this.count] + size;
    this.count++;
  }

  #grow(): void {
    const rows = new Float64Array(2 * this.count);
    const offsets = new Uint32Array(2 * this.count + 1);
    rows.set(this.#rows);
    offsets.set(this.#offsets);
    this.#rows = rows;
    this.#offsets = offsets;
  }
}
