/**
 * The evictable records that are in memory. They have slabs of their own, so a write is not copied again to be cached,
 * and the garbage collector sees a few objects for each slab and none for a value.
 *
 * An evictable row is in one of three states:
 *
 *     whole    its record is in a value slab                        written or restored
 *     stub     STUB: its record is a stub (stub.ts)              evicted, or restored without its value
 *     copied   STUB and COPIED: a value slab has a copy, too     read again by a load
 *
 * Eviction sweeps one slab at a time, and reads nothing from the disk. Slabs that mostly hold outdated values go first;
 * then the oldest, from which HOT records move to the newest instead of leaving (FIFO with a second chance). Only point
 * reads set HOT. A scan adds copies only of small records, or of a list's scattered ones, and only into free space, so
 * it evicts nothing. Records that no checkpoint has written cannot leave; they do not count towards the limit, or a
 * burst of writes would displace every hot value.
 */

import { COPIED, type HistoryChunk, HOT, STUB } from "../history_chunk.ts";
import type { HistoryRows } from "./history_rows.ts";
import { framedSize, recordSizeAt, RecordView } from "../record.ts";
import { KEPT_VALUES, MOVED } from "../slab.ts";
import { stubSize, writeStub } from "./stub.ts";
import { SEGMENT_ENTRY_SIZE, SMALL_RECORD_SIZE_MAX, ValueSegment } from "./value_segment.ts";

/**
 * A value is outdated once its key is written again, and is then rarely read. When large outdated values add up to more
 * bytes than this, they are evicted even if the cache has space.
 */
const OUTDATED_SIZE_MAX = 32 * 1024 * 1024;
/** Large outdated values are also evicted when they exceed this fraction of the cache's limit. */
const OUTDATED_SHARE_MAX = 1 / 4;
/** Eviction frees this fraction of the cache's limit, for the values that are read until it runs again. */
const HEADROOM_SHARE = 1 / 16;
/** A value above this fraction of the cache's limit is not cached when it is read back from the disk. */
const COPY_SHARE_MAX = 1 / 2;

/** A callback that receives a row's record just before the cache evicts it. */
type EvictionListener = (row: number, bytes: Uint8Array, start: number, size: number) => void;

export class ValueCache {
  /** Bytes of value slabs that count towards the cache's limit, including dead records that lie between live ones. */
  size = 0;
  /** Bytes of the records that no checkpoint has written. */
  unwrittenSize = 0;
  /** Bytes of the records that were read back from the disk and cached (the COPIED rows). */
  copiedSize = 0;
  /** Bytes appended to the existing value slabs, including records that have since been evicted or moved. */
  usedSize = 0;
  sizeMax = Infinity;
  readonly #history: HistoryRows;
  readonly #onEvicting: EvictionListener;
  /** The segment (list of records) of each value slab, indexed by slab number. */
  readonly #segments: (ValueSegment | undefined)[] = [];
  /** The segments that have records that no database file has yet. */
  #unwritten: ValueSegment[] = [];
  #sequence = 0;
  #entryCount = 0;
  /** The size of the largest record that `admit` has refused for lack of space since the last eviction. */
  #wantedSize = 0;
  readonly #view = new RecordView();

  constructor(history: HistoryRows, onEvicting: EvictionListener) {
    this.#onEvicting = onEvicting;
    this.#history = history;
    history.slabs.onFreed = (slab) => this.#onFreed(slab);
  }

  /** The sequence number of the next segment. */
  get sequence(): number {
    return this.#sequence;
  }

  /** The approximate bytes of the segments' lists of records. */
  get listsSize(): number {
    return this.#entryCount * SEGMENT_ENTRY_SIZE;
  }

  /** Whether point reads should set the HOT flag of their rows. They do once the cache is more than half full. */
  get isTracking(): boolean {
    return 2 * (this.size + this.unwrittenSize) > this.sizeMax;
  }

  get isFull(): boolean {
    return this.size > this.sizeMax - Math.max(this.sizeMax * HEADROOM_SHARE, this.#wantedSize);
  }

  get hasManyOutdated(): boolean {
    let outdatedSize = 0;
    for (const segment of this.#segments) if (segment?.hasLargeRecords) outdatedSize += segment.outdatedSize;
    return outdatedSize > Math.min(OUTDATED_SIZE_MAX, this.sizeMax * OUTDATED_SHARE_MAX);
  }

  ownsSlab(slab: number): boolean {
    return this.#segments.at(slab) !== undefined;
  }

  /** Whether a record of this size can be added without causing an eviction. */
  fits(size: number): boolean {
    return this.size + size <= this.sizeMax * (1 - HEADROOM_SHARE);
  }

  /** Adds a new row's record, just appended to `slab`, to the cache. It counts as not yet written to the database. */
  onWritten(row: number, slab: number, size: number): void {
    const segment = this.#segmentOf(slab);
    if (segment.writtenCount === segment.count) this.#unwritten.push(segment);
    this.#push(segment, row, size);
    this.unwrittenSize += size;
    segment.currentSize += size;
  }

  /** Records that the newest file has all uncompacted evictable rows up to `lastRow`, so that they may be evicted. */
  markWritten(lastRow: number): void {
    let keptCount = 0;
    for (const segment of this.#unwritten) {
      const first = segment.writtenCount;
      while (segment.writtenCount < segment.count && segment.rowAt(segment.writtenCount) <= lastRow) {
        segment.writtenCount++;
      }
      const size = segment.sizeOf(first, segment.writtenCount);
      this.unwrittenSize -= size;
      this.size += size;
      if (segment.writtenCount < segment.count) this.#unwritten[keptCount++] = segment;
    }
    this.#unwritten.length = keptCount;
  }

  /**
   * Records that a cached row is no longer the newest of its key. It marks the row HOT to delay its eviction, because
   * watchers may still need its value as `prev_kv`.
   */
  onOutdated(chunk: HistoryChunk, position: number): void {
    if (!chunk.isInMemory(position)) return;
    const slab = chunk.valueSlabAt(position);
    const size = recordSizeAt(this.#history.slabs.buffers[slab], chunk.valueOffsetAt(position));
    this.#segments[slab]!.currentSize -= size;
    chunk.setFlags(position, chunk.flagsAt(position) | HOT);
  }

  /** Returns whether to cache a record that a scan has read. Only those that are expensive to read again are cached. */
  wantsScanned(size: number, isScattered: boolean): boolean {
    return (size < SMALL_RECORD_SIZE_MAX || isScattered) && this.fits(size);
  }

  /** Keeps a copy of a stub's record, which a load has read, if there is space. It moves no other record. */
  admit(chunk: HistoryChunk, position: number, bytes: Uint8Array, start: number): void {
    const size = recordSizeAt(bytes, start);
    if (chunk.isInMemory(position) || chunk.endsAt(position) !== Infinity) return;
    if (size > this.sizeMax * COPY_SHARE_MAX) return;
    if (this.size + size > this.sizeMax) {
      this.#wantedSize = Math.max(this.#wantedSize, size);
      return;
    }
    const { slabs } = this.#history;
    this.#keep(chunk, position, bytes.subarray(start, start + size));
    const chunkSize = chunk.size;
    chunk.setCopyAddress(position, slabs.slab, slabs.offset);
    this.#history.size += chunk.size - chunkSize;
    chunk.setFlags(position, chunk.flagsAt(position) & ~HOT | COPIED);
    this.copiedSize += size;
  }

  /** Moves an evictable record that is in memory to the newest slab, and returns its size. */
  move(chunk: HistoryChunk, position: number): number {
    const { slabs } = this.#history;
    const from = chunk.valueSlabAt(position);
    const start = chunk.valueOffsetAt(position);
    const size = recordSizeAt(slabs.buffers[from], start);
    this.#keep(chunk, position, slabs.buffers[from].subarray(start, start + size));
    if (chunk.isStub(position)) chunk.setCopyAddress(position, slabs.slab, slabs.offset);
    else chunk.setAddress(position, slabs.slab, slabs.offset);
    this.#drop(chunk, position, from, size);
    return size;
  }

  /** Takes an evictable record out of memory, unless no file has it intact. Returns whether it did. */
  evict(chunk: HistoryChunk, position: number): boolean {
    const { slabs, files } = this.#history;
    const row = chunk.rowAt(position);
    if (files.damaged.has(row)) return false;
    const slab = chunk.valueSlabAt(position);
    const start = chunk.valueOffsetAt(position);
    const bytes = slabs.buffers[slab];
    const size = recordSizeAt(bytes, start);
    if (chunk.isStub(position)) this.copiedSize -= size;
    else if (!this.#writeStub(chunk, position, size)) return false;
    this.#onEvicting(row, bytes, start, size);
    chunk.setFlags(position, chunk.flagsAt(position) & ~(COPIED | HOT) | STUB);
    this.#drop(chunk, position, slab, size);
    return true;
  }

  /** Frees the cached copy of a row that a compaction is removing. */
  dropCopy(chunk: HistoryChunk, position: number): void {
    const slab = chunk.valueSlabAt(position);
    const size = recordSizeAt(this.#history.slabs.buffers[slab], chunk.valueOffsetAt(position));
    this.copiedSize -= size;
    this.#drop(chunk, position, slab, size);
  }

  /** The oldest segment that has something to sweep. */
  oldest(): ValueSegment | undefined {
    let oldest: ValueSegment | undefined;
    for (const segment of this.#segments) {
      if (segment === undefined || segment.swept === segment.writtenCount) continue;
      if (oldest === undefined || segment.sequence < oldest.sequence) oldest = segment;
    }
    return oldest;
  }

  /** Returns the segment before `sequenceEnd` with the smallest share of current values, if that is below half. */
  mostOutdated(sequenceEnd: number): ValueSegment | undefined {
    let best: ValueSegment | undefined;
    let bestShare = 1 / 2;
    const { isFull } = this;
    for (const segment of this.#segments) {
      if (segment === undefined || segment.swept === segment.writtenCount || segment.sequence >= sequenceEnd) continue;
      if (!isFull && !segment.hasLargeRecords) continue;
      const share = segment.currentSize / segment.sizeOf(segment.swept, segment.count);
      if (share >= bestShare) continue;
      best = segment;
      bestShare = share;
    }
    return best;
  }

  /** Advances past a segment's next entry, whose record the caller then evicts or moves. Returns its size. */
  sweepNext(segment: ValueSegment): number {
    const size = segment.sizeOf(segment.swept, ++segment.swept);
    this.size -= size;
    return size;
  }

  onEvictionDone(): void {
    this.#wantedSize = 0;
  }

  #writeStub(chunk: HistoryChunk, position: number, size: number): boolean {
    const { slabs, files } = this.#history;
    const { locations } = files.newest!;
    const index = locations.indexOf(chunk.rowAt(position));
    if (index < 0) return false;
    const view = this.#view;
    this.#history.readHeadAt(chunk, position, view);
    const keptSize = framedSize(stubSize(view));
    slabs.reserve(keptSize, MOVED);
    writeStub(slabs.buffers[slabs.slab], slabs.offset, view, locations.checksumAt(index));
    chunk.setAddress(position, slabs.slab, slabs.offset);
    files.stubCount++;
    files.size += size - keptSize;
    return true;
  }

  /** Appends a record to KEPT_VALUES, and leaves its address in `Slabs`. */
  #keep(chunk: HistoryChunk, position: number, record: Uint8Array): void {
    const { slabs } = this.#history;
    slabs.reserve(record.length, KEPT_VALUES);
    slabs.buffers[slabs.slab].set(record, slabs.offset);
    const segment = this.#segmentOf(slabs.slab);
    this.#push(segment, chunk.rowAt(position), record.length);
    segment.writtenCount++;
    // Mark the slab as the newest. If it fills slowly, it would otherwise be the oldest, and be evicted next.
    segment.sequence = this.#sequence++;
    this.size += record.length;
    if (chunk.endsAt(position) === Infinity) segment.currentSize += record.length;
  }

  #drop(chunk: HistoryChunk, position: number, slab: number, size: number): void {
    if (chunk.endsAt(position) === Infinity) this.#segments[slab]!.currentSize -= size;
    this.#history.slabs.markDead(slab, size);
  }

  #push(segment: ValueSegment, row: number, size: number): void {
    segment.push(row, size);
    this.usedSize += size;
    this.#entryCount++;
  }

  #segmentOf(slab: number): ValueSegment {
    while (this.#segments.length <= slab) this.#segments.push(undefined);
    return this.#segments[slab] ??= new ValueSegment(slab, this.#sequence++);
  }

  #onFreed(slab: number): void {
    const segment = this.#segments.at(slab);
    if (segment === undefined) return;
    this.#segments[slab] = undefined;
    this.usedSize -= segment.sizeOf(0, segment.count);
    this.#entryCount -= segment.count;
    this.size -= segment.sizeOf(segment.swept, segment.writtenCount);
    this.unwrittenSize -= segment.sizeOf(segment.writtenCount, segment.count);
    if (segment.writtenCount < segment.count) this.#unwritten = this.#unwritten.filter((other) => other !== segment);
    segment.swept = segment.writtenCount = segment.count;
  }
}
