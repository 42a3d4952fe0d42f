/**
 * The history: every revision in order, as rows. Row ids only grow, and a row keeps its id for life. So the index, jobs
 * and previous-row links can hold ids while chunks are packed and records move between slabs.
 *
 * Rows live in chunks of HISTORY_CHUNK_ROWS consecutive ids, in typed arrays. While a chunk is dense a row's position
 * is its id minus the chunk's first; compaction leaves holes, and a chunk with many holes is packed: its
 * surviving rows move together, and lookups search a sorted array of their ids. A chunk without rows is dropped.
 *
 * A row has: main and sub revision; where its record is; the row of the same key before (0: none; it may be gone by
 * now); `ends`, the main revision in which the next row of the same key was written (Infinity for the newest row), so
 * that a row is its key's current row at revision R exactly when main <= R < ends. With it compaction and HashKV are
 * one pass over rows that never visits the index.
 *
 * A read at an old revision follows the links of a key back from its newest row. A key may have millions of rows, so
 * each row also names the first row of its key in its block of BLOCK_ROWS ids and in its chunk, and a search leaves a
 * block or a chunk with one hop. These two references share a word with the flags:
 *
 *     bit 0      5                12                      26
 *         flags  first in block   first in chunk          flags of evictable rows
 *                (both as ids relative to the start)
 */

import { assert } from "../../base/assert.ts";
import { copyBytes } from "../../base/memory/native_bytes.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { updateCrc32c } from "../../base/crc32c.ts";
import { KeyValueTag } from "../../gen/fields/mvccpb.ts";
import {
  COPIED,
  EVICTABLE,
  firstRows,
  HAS_LEASE,
  HistoryChunk,
  HOT,
  REMOVED,
  STUB,
  TOMBSTONE,
} from "./history_chunk.ts";
import { Loads } from "./values/loads.ts";
import { framedSize, keyValueSizeAt, recordSizeAt, type RecordView } from "./record.ts";
import { ValueFiles } from "./values/value_files.ts";
import { type Slabs, WASTE_SHARE_MAX } from "./slab.ts";
import { STUB_CHECKSUM_OFFSET, STUB_VALUE_SIZE_OFFSET, stubWord, stubWordsAt } from "./values/stub.ts";
import { PREFETCH_ROWS } from "./types.ts";
import { ValueCache } from "./values/value_cache.ts";

/** Rows of the history per chunk; a full one is followed by the next. Ids inside a chunk fit in 16 bits. */
export const HISTORY_CHUNK_ROWS = 16384;

const CACHE_LINE_SIZE = 64;

/** For each row that `prefetch` is working on, an array's number and an index in it: first a chunk, then a slab. */
const prefetchArrays = new Int32Array(PREFETCH_ROWS);
const prefetchIndexes = new Int32Array(PREFETCH_ROWS);

export class History {
  readonly slabs: Slabs;
  readonly files: ValueFiles = new ValueFiles();
  readonly cache: ValueCache;
  readonly loads: Loads;
  /** The id the next row gets. */
  nextRow = 1;
  /** The main revision of the newest row, 0 before the first. */
  lastMain = 0;
  rowCount = 0;
  /** The rows that are tombstones, and the bytes of their records. */
  readonly tombstones = { count: 0, size: 0 };
  /** Bytes of memory that the chunks take. */
  size = 0;
  /** The chunk that holds the row of the last successful `find`. */
  chunk: HistoryChunk;
  /** Where the last `locateKey` found its key. */
  keyBytes: Uint8Array;
  keyStart = 0;
  keySize = 0;

  // Chunk number n holds the ids [n * HISTORY_CHUNK_ROWS, (n + 1) * HISTORY_CHUNK_ROWS). The first #dropped are gone.
  readonly #chunks: (HistoryChunk | undefined)[] = [];
  #dropped = 0;
  #tail: HistoryChunk;

  constructor(slabs: Slabs) {
    this.slabs = slabs;
    this.cache = new ValueCache(this, (row, bytes, start, size) => this.loads.onEvicting(row, bytes, start, size));
    this.loads = new Loads(this, this.cache);
    this.#tail = new HistoryChunk(0, HISTORY_CHUNK_ROWS);
    // Id 0 means "no row", so it is occupied by a row that is marked as removed.
    this.#tail.push(0, 0, REMOVED, 0, 0, 0);
    this.#tail.alive = 0;
    this.#chunks.push(this.#tail);
    this.size = this.#tail.size;
    this.chunk = this.#tail;
    this.keyBytes = EMPTY_BYTES;
  }

  append(main: number, sub: number, flags: number, previous: number, slab: number, offset: number): number {
    let tail = this.#tail;
    if (tail.count === HISTORY_CHUNK_ROWS) {
      const sealed = tail;
      tail = new HistoryChunk(sealed.firstRow + HISTORY_CHUNK_ROWS, HISTORY_CHUNK_ROWS);
      this.#chunks.push(tail);
      this.size += tail.size;
      this.#tail = tail;
      // Compaction may have removed its rows while it was the newest chunk, which is never packed.
      this.tidy(sealed);
    }
    tail.push(main, sub, flags | firstRows(tail, tail.count, previous), previous, slab, offset);
    if ((flags & (EVICTABLE | STUB)) === EVICTABLE) {
      this.cache.onWritten(this.nextRow, slab, recordSizeAt(this.slabs.buffers[slab], offset));
    } else if ((flags & TOMBSTONE) !== 0) this.#countTombstone(1, recordSizeAt(this.slabs.buffers[slab], offset));
    this.rowCount++;
    this.lastMain = main;
    return this.nextRow++;
  }

  /** The position of a row, with `chunk` set to its chunk; -1 if it is no longer (or not yet) there. */
  find(row: number): number {
    const number = (row / HISTORY_CHUNK_ROWS) | 0;
    const chunk = this.#chunks[number - this.#dropped];
    if (chunk === undefined) return -1;
    // `| 0` forces an integer. The engine treats a row from a Float64Array, and values derived from it, as doubles.
    const offset = (row - number * HISTORY_CHUNK_ROWS) | 0;
    if (chunk.offsets === undefined) {
      if (offset >= chunk.count || (chunk.flagsAt(offset) & REMOVED) !== 0) return -1;
      this.chunk = chunk;
      return offset;
    }
    const position = chunk.seek(offset);
    if (position === chunk.count || chunk.offsets[position] !== offset) return -1;
    if ((chunk.flagsAt(position) & REMOVED) !== 0) return -1;
    this.chunk = chunk;
    return position;
  }

  /** Returns a row's position in its chunk, and sets `chunk` to that chunk. The row must exist. */
  get(row: number): number {
    const position = this.find(row);
    assert(position >= 0, "a row that is referred to is in the history");
    return position;
  }

  /**
   * Brings the first PREFETCH_ROWS of `rows[start, end)`, and the heads of their records, into the CPU's cache. The rows
   * must exist.
   *
   * Rows in key order are scattered over memory, so each costs two cache misses, of which the second depends on the
   * first. The CPU overlaps the misses of several rows only in loops as short as these.
   */
  prefetch(rows: Float64Array, start: number, end: number): void {
    const count = Math.min(end - start, PREFETCH_ROWS) | 0;
    if (count < 2) return;
    const arrays: Int32Array = prefetchArrays;
    const indexes: Int32Array = prefetchIndexes;
    const chunks = this.#chunks;
    const { buffers } = this.slabs;
    for (let i = 0; i < count; i++) {
      const row = rows[start + i];
      arrays[i] = ((row / HISTORY_CHUNK_ROWS) | 0) - this.#dropped;
      indexes[i] = chunks[arrays[i]]!.seek(row & (HISTORY_CHUNK_ROWS - 1));
    }
    let read = 0;
    for (let i = 0; i < count; i++) read |= chunks[arrays[i]]!.slabAt(indexes[i]);
    for (let i = 0; i < count; i++) {
      const chunk = chunks[arrays[i]]!;
      arrays[i] = chunk.slabAt(indexes[i]);
      indexes[i] = chunk.offsetAt(indexes[i]);
    }
    for (let i = 0; i < count; i++) {
      const bytes = buffers[arrays[i]];
      const offset = indexes[i];
      read |= bytes[offset];
      if (offset + CACHE_LINE_SIZE < bytes.length) read |= bytes[offset + CACHE_LINE_SIZE];
    }
    // The compiler would drop reads whose result is not used.
    arrays[0] = read;
  }

  mainOf(row: number): number {
    const position = this.get(row);
    return this.chunk.mainAt(position);
  }

  flagsOf(row: number): number {
    const position = this.get(row);
    return this.chunk.flagsAt(position);
  }

  /** Marks `row` as superseded: its key was written again at the main revision `main`. */
  end(row: number, main: number): void {
    const position = this.get(row);
    const { chunk } = this;
    if ((chunk.flagsAt(position) & EVICTABLE) !== 0) this.cache.onOutdated(chunk, position);
    chunk.setEnds(position, main);
  }

  /** For a new key's row, records the newest row of the next key in the index, or Infinity. See `successorAt`. */
  setSuccessor(row: number, successor: number): void {
    const position = this.get(row);
    if (this.chunk.previousAt(position) === 0) this.chunk.setSuccessor(position, successor);
  }

  /** Marks a row as recently read by key, so that cache eviction gives its value a second chance. */
  touch(row: number): void {
    const position = this.get(row);
    this.chunk.setFlags(position, this.chunk.flagsAt(position) | HOT);
  }

  /**
   * Returns a key's row at `revision`, searching back from its newest row: the first with main <= revision; 0 if there
   * is none. It takes at most one hop for each chunk, each block of one chunk, and each row of one block. `steps`
   * counts them.
   */
  rowAtRevision(newest: number, revision: number): number {
    let row = newest;
    while (row !== 0) {
      const position = this.find(row);
      if (position < 0) return 0;
      const chunk = this.chunk;
      if (chunk.mainAt(position) <= revision) return row;
      row = chunk.previousAt(position);
      this.steps++;
      // If the key's previous row is in an earlier chunk, as for most keys, there is nothing to skip in this one.
      if (row < chunk.firstRow) continue;
      row = this.#skip(chunk.firstInChunkAt(position), revision) ??
        this.#skip(chunk.firstInBlockAt(position), revision) ?? row;
    }
    return 0;
  }

  /**
   * Returns the key's row before `first`, if `first` was written after `revision`. Returns undefined otherwise, or if a
   * compaction has removed `first`.
   */
  #skip(first: number, revision: number): number | undefined {
    const position = this.find(first);
    return position >= 0 && this.chunk.mainAt(position) > revision ? this.chunk.previousAt(position) : undefined;
  }
  /** Counts the hops from a row to an older row that `rowAtRevision` has made since the caller last set this to 0. */
  steps = 0;

  /** Finds a row's key in its slab: leaves it in keyBytes, keyStart and keySize until the next call. */
  locateKey(row: number): void {
    const position = this.get(row);
    const chunk = this.chunk;
    const bytes = this.slabs.buffers[chunk.slabAt(position)];
    let at = chunk.offsetAt(position) + 1;
    while (bytes[at] >= 0x80) at++;
    at++;
    this.keyBytes = bytes;
    // The tombstone of the empty key has length 0, so the next byte belongs to another record.
    if (bytes[at - 1] === 0 || bytes[at] !== KeyValueTag.key) {
      this.keyStart = at;
      this.keySize = 0;
      return;
    }
    let byte = bytes[++at];
    let size = byte & 0x7f;
    let scale = 128;
    while (byte >= 0x80) {
      byte = bytes[++at];
      size += (byte & 0x7f) * scale;
      scale *= 128;
    }
    this.keyStart = at + 1;
    this.keySize = size;
  }

  copyKey(row: number): Uint8Array {
    this.locateKey(row);
    return this.keyBytes.slice(this.keyStart, this.keyStart + this.keySize);
  }

  /** Reads a row's record. This blocks the thread if the value is only on disk. */
  readRecord(row: number, view: RecordView): void {
    const position = this.get(row);
    this.readRecordAt(this.chunk, position, view);
  }

  readRecordAt(chunk: HistoryChunk, position: number, view: RecordView): void {
    if (chunk.isInMemory(position)) {
      return view.read(this.slabs.buffers[chunk.valueSlabAt(position)], chunk.valueOffsetAt(position));
    }
    const held = this.loads.locate(chunk, position);
    view.read(held.buffer!.bytes, held.offset);
  }

  /** Reads all of a row's record but the bytes of its value. That never needs the disk. */
  readHead(row: number, view: RecordView): void {
    const position = this.get(row);
    this.readHeadAt(this.chunk, position, view);
  }

  readHeadAt(chunk: HistoryChunk, position: number, view: RecordView): void {
    view.read(this.slabs.buffers[chunk.slabAt(position)], chunk.offsetAt(position));
    if (!chunk.isStub(position)) return;
    view.size = stubWord(view.bytes, view.valueStart);
    view.valueSize = stubWord(view.bytes, view.valueStart + STUB_VALUE_SIZE_OFFSET);
  }

  /** Returns the CRC-32C of an evictable row's KeyValue. If a database file has the row, the saved one is reused. */
  checksumOf(row: number): number {
    const position = this.get(row);
    const { chunk } = this;
    const saved = this.savedChecksumAt(chunk, position);
    if (saved !== undefined) return saved;
    const bytes = this.slabs.buffers[chunk.slabAt(position)];
    const offset = chunk.offsetAt(position);
    const end = offset + recordSizeAt(bytes, offset);
    return updateCrc32c(0, bytes, end - keyValueSizeAt(bytes, offset), end);
  }

  /** Returns the CRC-32C with which an evictable row was written, or undefined if no database file has the row. */
  savedChecksumAt(chunk: HistoryChunk, position: number): number | undefined {
    if (chunk.isStub(position)) {
      const bytes = this.slabs.buffers[chunk.slabAt(position)];
      return stubWord(bytes, stubWordsAt(bytes, chunk.offsetAt(position)) + STUB_CHECKSUM_OFFSET);
    }
    const locations = this.files.newest?.locations;
    const index = locations?.indexOf(chunk.rowAt(position)) ?? -1;
    return index < 0 ? undefined : locations!.checksumAt(index);
  }

  /** The size of a row's KeyValue, whether or not its value is in memory. */
  keyValueSize(chunk: HistoryChunk, position: number): number {
    const bytes = this.slabs.buffers[chunk.slabAt(position)];
    const offset = chunk.offsetAt(position);
    return chunk.isStub(position) ? stubWord(bytes, stubWordsAt(bytes, offset)) : keyValueSizeAt(bytes, offset);
  }

  recordSize(chunk: HistoryChunk, position: number): number {
    return framedSize(this.keyValueSize(chunk, position));
  }

  /** Copies the bytes [start, end) of a record. */
  copyRecord(
    chunk: HistoryChunk,
    position: number,
    start: number,
    end: number,
    target: Uint8Array,
    offset: number,
  ): void {
    const { loads } = this;
    if (!chunk.isInMemory(position)) {
      const held = loads.locate(chunk, position);
      return copyBytes(held.buffer!.bytes, held.offset + start, held.offset + end, target, offset);
    }
    // Count a cache hit only for a copy from the record's first byte. That excludes writes to the database file, which
    // skip the record's tag and length.
    if (start === 0 && (chunk.flagsAt(position) & EVICTABLE) !== 0) loads.countHit(chunk.rowAt(position));
    const first = chunk.valueOffsetAt(position);
    copyBytes(this.slabs.buffers[chunk.valueSlabAt(position)], first + start, first + end, target, offset);
  }

  /** Takes a row out and counts its record as dead. The caller has taken it out of the index. */
  remove(chunk: HistoryChunk, position: number): void {
    const slab = chunk.slabAt(position);
    const size = recordSizeAt(this.slabs.buffers[slab], chunk.offsetAt(position));
    if (chunk.isStub(position)) {
      this.files.stubCount--;
      this.files.size -= this.recordSize(chunk, position) - size;
    }
    if ((chunk.flagsAt(position) & COPIED) !== 0) this.cache.dropCopy(chunk, position);
    if (this.files.damaged.size > 0) this.files.damaged.delete(chunk.rowAt(position));
    if ((chunk.flagsAt(position) & TOMBSTONE) !== 0) this.#countTombstone(-1, size);
    this.slabs.markDead(slab, size);
    chunk.setFlags(position, chunk.flagsAt(position) | REMOVED);
    chunk.alive--;
    this.rowCount--;
  }

  #countTombstone(sign: 1 | -1, size: number): void {
    this.tombstones.count += sign;
    this.tombstones.size += sign * size;
  }

  /** The chunk that holds ids from `row` on, or the next one that exists; undefined past the end. */
  chunkFrom(row: number): HistoryChunk | undefined {
    let index = ((row / HISTORY_CHUNK_ROWS) | 0) - this.#dropped;
    if (index < 0) index = 0;
    for (; index < this.#chunks.length; index++) {
      const chunk = this.#chunks[index];
      if (chunk !== undefined) return chunk;
    }
    return undefined;
  }

  /** The first row id past the ids of a chunk. */
  chunkEnd(chunk: HistoryChunk): number {
    return chunk.firstRow + HISTORY_CHUNK_ROWS;
  }

  /** The first existing row with an id of at least `row`, or nextRow. */
  rowFrom(row: number): number {
    let from = row;
    for (let chunk = this.chunkFrom(from); chunk !== undefined; chunk = this.chunkFrom(from)) {
      let position = chunk.seek(Math.max(0, from - chunk.firstRow));
      while (position < chunk.count && chunk.isRemoved(position)) position++;
      if (position < chunk.count) return chunk.rowAt(position);
      from = this.chunkEnd(chunk);
    }
    return this.nextRow;
  }

  /** The first row with an id of at least `row` that is its key's newest and has a lease, or nextRow. */
  nextLeasedRow(row: number): number {
    let from = row;
    for (let chunk = this.chunkFrom(from); chunk !== undefined; chunk = this.chunkFrom(from)) {
      for (let position = chunk.seek(Math.max(0, from - chunk.firstRow)); position < chunk.count; position++) {
        const isLeased = (chunk.flagsAt(position) & (HAS_LEASE | REMOVED)) === HAS_LEASE;
        if (isLeased && chunk.endsAt(position) === Infinity) return chunk.rowAt(position);
      }
      from = this.chunkEnd(chunk);
    }
    return this.nextRow;
  }

  /** The first existing row with main >= `main`, or nextRow. */
  rowAtOrAfter(main: number): number {
    // Use binary search: main revisions ascend across and within chunks, and removed rows keep their revisions.
    let low = 0;
    let high = this.#chunks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      let probe = middle;
      while (probe < high && this.#chunks[probe] === undefined) probe++;
      if (probe === high) high = middle;
      else {
        const chunk = this.#chunks[probe]!;
        if (chunk.count > 0 && chunk.mainAt(chunk.count - 1) < main) low = probe + 1;
        else high = middle;
      }
    }
    const chunk = this.chunkFrom((low + this.#dropped) * HISTORY_CHUNK_ROWS);
    if (chunk === undefined) return this.nextRow;
    let from = 0;
    let to = chunk.count;
    while (from < to) {
      const middle = (from + to) >>> 1;
      if (chunk.mainAt(middle) < main) from = middle + 1;
      else to = middle;
    }
    return from === chunk.count ? this.rowFrom(this.chunkEnd(chunk)) : this.rowFrom(chunk.rowAt(from));
  }

  /**
   * Packs or drops a chunk of which compaction has removed WASTE_SHARE_MAX or more. The newest chunk stays as it is.
   */
  tidy(chunk: HistoryChunk): void {
    if (chunk === this.#tail || chunk.alive > (1 - WASTE_SHARE_MAX) * chunk.count) return;
    this.#replace(chunk, chunk.alive === 0 ? undefined : chunk.packed());
  }

  #replace(chunk: HistoryChunk, by: HistoryChunk | undefined): void {
    const index = chunk.firstRow / HISTORY_CHUNK_ROWS - this.#dropped;
    assert(this.#chunks[index] === chunk, "a chunk is where its ids say");
    this.#chunks[index] = by;
    this.size += (by?.size ?? 0) - chunk.size;
    if (index > 0 || by !== undefined) return;
    let empty = 0;
    while (empty < this.#chunks.length && this.#chunks[empty] === undefined) empty++;
    this.#chunks.splice(0, empty);
    this.#dropped += empty;
  }
}
