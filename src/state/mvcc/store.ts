/**
 * The store itself: revisions, reading rows, and the entry points of ranges, writes, loads, compaction, hashes and
 * restore.
 *
 * The file is long because it is the folder's whole interface; the work is done by the parts that it calls.
 */

import { assert } from "../../base/assert.ts";
import { SlabPool } from "../../base/memory/slab_pool.ts";
import { CompactionJob } from "./compaction.ts";
import { EvictionJob } from "./values/eviction_job.ts";
import { FoundKey, isPlainGet } from "./found_key.ts";
import { HashJob, type HashKind } from "./hash_job.ts";
import { CREATE, HAS_LEASE, ROW_SIZE, survivesCompaction, TOMBSTONE } from "./history_chunk.ts";
import type { Load, LoadKind } from "./values/loads.ts";
import type { Pin } from "./pin.ts";
import type { ValueLocations } from "./values/value_locations.ts";
import { RangeJob } from "./range/range_job.ts";
import { RevisionCursor } from "./revision_cursor.ts";
import { framedSize, type RecordView, tombstoneSize } from "./record.ts";
import { RowBatches } from "./restore/row_batch.ts";
import { RowNumbers } from "./restore/row_numbers.ts";
import { RowRestore } from "./restore/row_restore.ts";
import { liveRows, RowWalk } from "./row_walk.ts";
import type { ValueFile } from "./values/value_files.ts";
import { StoreState } from "./state.ts";
import { stubSize } from "./values/stub.ts";
import {
  CompactedError,
  type KeyValueHash,
  NO_ROW,
  type OperationCounts,
  type RangeQuery,
  RECORD_FULL,
  type RecordForm,
  type RevisionError,
  type RowObserver,
  type StoreSizes,
  type ValueCounts,
} from "./types.ts";
import { WriteTransaction } from "./write_transaction.ts";

export interface CompactOptions {
  /**
   * Whether to compute and remember the hash for HashKV. False while the WAL is replayed: etcd does not keep these
   * hashes across a restart. Default true.
   */
  readonly cacheHash?: boolean;
}

/**
 * A row in etcd's database costs 17 bytes of key (a tombstone's: 18) and 16 of element header besides its KeyValue. Two
 * bytes are subtracted, because a record's size already includes at least two bytes of tag and length.
 */
const DATABASE_ROW_OVERHEAD = 17 + 16 - 2;

export class Store {
  /**
   * The rows that an index file contains, keyed by the object that describes the file's state. An entry is added when
   * this store is written to an index file or restored from one.
   */
  readonly indexedRows: WeakMap<object, RowNumbers> = new WeakMap();
  readonly #state: StoreState;
  readonly #write: WriteTransaction;
  readonly #restore: RowRestore;
  /** Compactions scheduled and not finished, oldest first. */
  readonly #compactions: CompactionJob[] = [];

  /** Creates an empty store that takes the buffers for its records from `pool`. Several stores may share a pool. */
  constructor(pool: SlabPool = new SlabPool()) {
    this.#state = new StoreState(pool);
    this.#write = new WriteTransaction(this.#state);
    this.#restore = new RowRestore(this.#state);
  }

  /** Main revision of the last committed transaction; 1 on a fresh store. */
  get revision(): number {
    return this.#state.revision;
  }

  /** Revisions below it cannot be read; -1 when never compacted. Set as soon as a compaction is scheduled. */
  get compactRevision(): number {
    return this.#state.compactRevision;
  }

  /** The last compaction whose physical part is done; -1 if none. */
  get finishedCompactRevision(): number {
    return this.#state.finishedCompactRevision;
  }

  /** Live keys, those of a half applied transaction included. */
  get keyCount(): number {
    return this.#state.index.live;
  }

  /** Whether a compaction is scheduled and not done; step the job that `compact` returned last. */
  get isCompacting(): boolean {
    return this.#compactions.length > 0;
  }

  /** The number of `RangeJob`s that are not closed yet. */
  get openRangeCount(): number {
    return this.#state.openRangeCount;
  }

  get operations(): Readonly<OperationCounts> {
    return this.#state.operations;
  }

  /** The bytes that all records, live and historical, need in etcd's database, with keys and element headers. */
  get storedSize(): number {
    const { slabs, history } = this.#state;
    return slabs.live - history.cache.copiedSize + history.files.size + history.rowCount * DATABASE_ROW_OVERHEAD;
  }

  /** The bytes that count towards the storage quota: `storedSize` without the tombstones. */
  get chargedSize(): number {
    const { count, size } = this.#state.history.tombstones;
    return this.storedSize - size - count * DATABASE_ROW_OVERHEAD;
  }

  /**
   * Bytes of memory outside the value cache: records without their evicted values, records too small to evict, the
   * history's rows, the file offsets of values, and the key index.
   */
  get unevictableSize(): number {
    const { slabs, history, index } = this.#state;
    const { cache, files } = history;
    return slabs.live + slabs.dead - cache.usedSize + cache.listsSize + history.size + index.size + files.locationsSize;
  }

  /** Bytes that deleting every key would add to `unevictableSize`. */
  get tombstonesSize(): number {
    return this.#state.liveKeySize + this.keyCount * (ROW_SIZE + framedSize(tombstoneSize(1)));
  }

  sizes(): StoreSizes {
    const { slabs, history, index } = this.#state;
    return {
      slabAllocated: slabs.allocated,
      slabLive: slabs.live,
      evicted: Math.max(0, history.files.size - history.cache.copiedSize),
      cached: history.cache.size,
      unevictable: slabs.live + slabs.dead - history.cache.usedSize,
      loaded: history.loads.heldSize,
      slabDead: slabs.dead,
      history: history.size,
      index: index.size,
      rowCount: history.rowCount,
      indexedCount: index.entries,
    };
  }

  // --- reading

  /** Returns why `revision` cannot be read, or undefined if it can. 0 and negative values mean the current revision. */
  checkRevision(revision: number): RevisionError | undefined {
    return this.#state.checkRevision(revision, this.#state.revision);
  }

  /** The live row of one key at a readable revision (0: the head), or NO_ROW. */
  getRow(key: Uint8Array, revision: number): number {
    return this.#state.liveRow(key, revision <= 0 ? this.#state.revision : revision);
  }

  /** Speeds up reading the first PREFETCH_ROWS of `rows[start, end)`, which must exist. It changes no result. */
  prefetch(rows: Float64Array, start: number, end: number): void {
    this.#state.prefetch(rows, start, end);
  }

  /** Returns the number of bytes that a row's record takes when it is encoded in `form`. */
  recordSize(row: number, form: RecordForm): number {
    return this.#state.recordSize(row, form);
  }

  /** Copies a row's record, framed, to target[offset, ...) and returns the offset after it. */
  copyRecord(row: number, form: RecordForm, target: Uint8Array, offset: number): number {
    return this.#state.copyRecord(row, form, target, offset);
  }

  /** Copies the bytes [start, end) of the full record. Throws CompactedError if the row is gone. */
  copyRecordPart(row: number, start: number, end: number, target: Uint8Array, offset: number): void {
    const { history } = this.#state;
    const position = history.find(row);
    if (position < 0) throw new CompactedError();
    history.copyRecord(history.chunk, position, start, end, target, offset);
  }

  /** Points `view` at the fields of a row's record, until the store is next changed or a job of it stepped. */
  readRecord(row: number, view: RecordView): void {
    this.#state.history.readRecord(row, view);
  }

  /** Like `readRecord`, but omits the value's bytes, and so never reads the disk. */
  readHead(row: number, view: RecordView): void {
    this.#state.history.readHead(row, view);
  }

  rowMain(row: number): number {
    return this.#state.history.mainOf(row);
  }

  rowSub(row: number): number {
    const history = this.#state.history;
    const position = history.get(row);
    return history.chunk.subAt(position);
  }

  isTombstone(row: number): boolean {
    return (this.#state.history.flagsOf(row) & TOMBSTONE) !== 0;
  }

  /** Returns whether the row is its key's newest, and not a tombstone. */
  isLive(row: number): boolean {
    const { history } = this.#state;
    const position = history.get(row);
    const { chunk } = history;
    return chunk.endsAt(position) === Infinity && (chunk.flagsAt(position) & TOMBSTONE) === 0;
  }

  /** The part of `storedSize` that a row takes. */
  storedSizeOf(row: number): number {
    return this.#state.recordSize(row, RECORD_FULL) + DATABASE_ROW_OVERHEAD;
  }

  /** The part of `chargedSize` that a row takes. */
  chargedSizeOf(row: number): number {
    return this.isTombstone(row) ? 0 : this.storedSizeOf(row);
  }

  /** Whether the put created its key: version 1. */
  isCreate(row: number): boolean {
    return (this.#state.history.flagsOf(row) & CREATE) !== 0;
  }

  hasLease(row: number): boolean {
    return (this.#state.history.flagsOf(row) & HAS_LEASE) !== 0;
  }

  /** The lease id of a row's record, 0n for none. */
  lease(row: number): bigint {
    if (!this.hasLease(row)) return 0n;
    this.#state.history.readHead(row, this.#state.view);
    return this.#state.view.lease;
  }

  /** A copy of a row's key. */
  key(row: number): Uint8Array {
    return this.#state.history.copyKey(row);
  }

  /** The row of the same key before this one, a tombstone or not; NO_ROW if there was none or it has been removed. */
  previousRow(row: number): number {
    const history = this.#state.history;
    const position = history.get(row);
    const previous = history.chunk.previousAt(position);
    return previous !== NO_ROW && history.find(previous) >= 0 ? previous : NO_ROW;
  }

  /**
   * Returns a key's row at a revision, which may be a tombstone. Returns NO_ROW if there is none or it is compacted.
   */
  newestRow(key: Uint8Array, revision: number): number {
    const { index, history } = this.#state;
    return this.#ifKept(history.rowAtRevision(Math.abs(index.find(key, 0, key.length)), revision));
  }

  /** Like `previousRow`, but returns NO_ROW for a row that a scheduled compaction will remove. */
  previousKeptRow(row: number): number {
    return this.#ifKept(this.previousRow(row));
  }

  #ifKept(row: number): number {
    if (row === NO_ROW) return NO_ROW;
    const { history, compactRevision } = this.#state;
    const position = history.get(row);
    const { chunk } = history;
    const main = chunk.mainAt(position);
    const isKept = main > compactRevision ||
      survivesCompaction(compactRevision, main, chunk.endsAt(position), chunk.flagsAt(position));
    return isKept ? row : NO_ROW;
  }

  /**
   * Returns the row of an event's prev_kv: the row that was live at revision mod_revision-1, unless that is compacted;
   * else NO_ROW. Rows of the same transaction (a key put and then deleted in it) are skipped. A put that creates its
   * key has none, even where the same transaction deleted that key before. A caller that has pinned an older revision
   * may pass it as `compactRevision`.
   */
  previousKvRow(row: number, compactRevision: number = this.#state.compactRevision): number {
    if (this.isCreate(row)) return NO_ROW;
    const main = this.rowMain(row);
    if (main - 1 < compactRevision) return NO_ROW;
    return this.#state.liveAt(row, main - 1);
  }

  // --- ranges

  /**
   * The fast path for the most common read: one key at the head, in memory, of at most `sizeMax` bytes. Returns
   * undefined for any other read.
   */
  getAtOnce(query: RangeQuery, sizeMax: number): FoundKey | undefined {
    if (query.revision > 0 || !isPlainGet(query)) return undefined;
    const found = new FoundKey(this.#state, query.key);
    if (found.size > sizeMax || !found.isInMemory) return undefined;
    this.#state.operations.ranges++;
    return found;
  }

  /**
   * Returns a job that reads a key range, or why its revision cannot be read. If `withCount` is false, the job does not
   * compute the range's total `count`, which makes paginated reads at old revisions cheaper.
   */
  openRange(query: RangeQuery, withCount = true): RangeJob | RevisionError {
    const current = this.#state.revision;
    const error = this.#state.checkRevision(query.revision, current);
    if (error !== undefined) return error;
    this.#state.operations.ranges++;
    return new RangeJob(this.#state, query, query.revision <= 0 ? current : query.revision, current, withCount);
  }

  /**
   * Returns the rows of the live keys in [key, rangeEnd) in a single step. It stops at `rowsMax` rows, or after
   * `entriesMax` keys including deleted ones.
   */
  liveRows(key: Uint8Array, rangeEnd: Uint8Array, rowsMax: number, entriesMax: number): number[] {
    return liveRows(this.#state, key, rangeEnd, rowsMax, entriesMax);
  }

  // --- history

  /** Sets the only observer. It is not notified of rows that `restoreRow` adds. */
  observe(observer: RowObserver | undefined): void {
    this.#state.observer = observer;
  }

  /** Begins a walk over all rows of the keys with `prefix`. It pins nothing. */
  walkRows(prefix: Uint8Array): RowWalk {
    return new RowWalk(this.#state, prefix);
  }

  /** Rows of committed transactions have ids below this. */
  get endRow(): number {
    return this.#state.committedEnd;
  }

  /**
   * The first committed row with a main revision of at least `main`, or endRow. Rows that a scheduled compaction will
   * remove are skipped.
   */
  rowAtOrAfter(main: number): number {
    return this.#keptRow(this.#state.history.rowAtOrAfter(main));
  }

  /** Returns the committed row after `row`, or `endRow`. It skips rows that a scheduled compaction will remove. */
  nextRow(row: number): number {
    return this.#keptRow(this.#state.history.rowFrom(row + 1));
  }

  #keptRow(from: number): number {
    const { history, committedEnd, compactRevision } = this.#state;
    let row = from;
    while (row < committedEnd) {
      const position = history.get(row);
      // Skip the rows that the compaction removes. A caller may ask for rows of the compact revision itself, and such a
      // row is removed if its own transaction overwrote it.
      if (history.chunk.mainAt(position) > compactRevision || history.chunk.endsAt(position) > compactRevision) {
        return row;
      }
      row = history.rowFrom(row + 1);
    }
    return committedEnd;
  }

  /**
   * Opens a cursor over the rows after `afterRevision` (0 for all) and below `endRow`, in the format of etcd's
   * database. It skips rows that a compaction at `compactRevision` removes. The caller pins that revision meanwhile.
   */
  openRevisions(afterRevision: number, endRow: number, compactRevision: number): RevisionCursor {
    return new RevisionCursor(this.#state, afterRevision, endRow, compactRevision);
  }

  // --- writing

  /** Begins a transaction; there is one at a time, and it ends with `commit`. */
  beginWrite(): WriteTransaction {
    this.#write.begin();
    return this.#write;
  }

  // --- compaction, hash, pins

  /**
   * Makes revisions below `revision` unreadable at once, and returns the job that removes them. Returns "compacted" if
   * the store is already compacted that far, and "future" if `revision` is above the current revision.
   */
  compact(revision: number, options?: CompactOptions): CompactionJob | RevisionError {
    const state = this.#state;
    if (revision <= state.compactRevision) return "compacted";
    if (revision > state.revision) return "future";
    const previousRevision = state.compactRevision;
    // Like etcd, keep no hash if an earlier compaction is still running. An earlier compaction that has not begun,
    // because it waits for a database checkpoint, does not prevent the hash. Members wait at different times, so they
    // would otherwise have no hash in common to compare.
    const isHashed = (options?.cacheHash ?? true) && this.#compactions[0]?.hasBegun !== true;
    state.compactRevision = revision;
    const job = new CompactionJob(state, this.#compactions, revision, previousRevision, isHashed);
    this.#compactions.push(job);
    return job;
  }

  /**
   * The hash of every revision up to `revision` (0: the head). As in etcd, a hash that a compaction has cached is
   * returned even if its revision can no longer be read.
   */
  hashKv(revision: number): HashJob | RevisionError {
    const state = this.#state;
    for (const hash of state.hashes) {
      if (hash.hashRevision === revision) return new HashJob(state, revision, "hashKv", hash);
    }
    return this.#hash(revision, "hashKv");
  }

  /**
   * The hash of all rows that can be read up to `revision` (0: the head), as they are now. `hashKv` covers less: it
   * includes a row from before the last compaction only if that row is still current at `revision`.
   */
  hashRows(revision: number): HashJob | RevisionError {
    return this.#hash(revision, "hashRows");
  }

  /**
   * Returns a job that hashes all readable rows up to `revision`, using the checksums recorded when their values were
   * written. Unlike `hashRows` it reads no file, so damage on disk does not change the hash.
   */
  hashWritten(revision: number): HashJob | RevisionError {
    return this.#hash(revision, "hashWritten");
  }

  #hash(revision: number, kind: HashKind): HashJob | RevisionError {
    const state = this.#state;
    if (revision > 0 && revision < state.compactRevision) return "compacted";
    if (revision > state.revision) return "future";
    return new HashJob(state, revision === 0 ? state.revision : revision, kind);
  }

  /** The hashes that are remembered from compactions, by ascending revision. */
  get compactionHashes(): readonly KeyValueHash[] {
    return this.#state.hashes;
  }

  /** Pins that are held. */
  get pinCount(): number {
    return this.#state.pins.count;
  }

  /**
   * Keeps compactions from removing the rows visible at `revision` until the pin is released. The revision must be
   * readable.
   */
  pin(revision: number): Pin {
    assert(this.checkRevision(revision) === undefined, "a revision that is pinned can be read");
    return this.#state.pins.add(revision <= 0 ? this.#state.revision : revision);
  }

  /**
   * Keeps every row after `revision`, even if logically compacted, until the pin is released. Later compactions wait
   * meanwhile. Returns undefined if a compaction has already begun to remove such rows.
   */
  retainBehind(revision: number): Pin | undefined {
    const { finishedCompactRevision, pins } = this.#state;
    const oldest = this.#compactions.at(0);
    const removedUpTo = oldest?.hasBegun === true ? oldest.revision : finishedCompactRevision;
    return removedUpTo > revision ? undefined : pins.add(revision);
  }

  // --- values outside memory

  /** False while every value is in memory. No read in this event-loop iteration then needs the disk. */
  get hasStubs(): boolean {
    return this.#state.hasStubs;
  }

  /**
   * Whether a row's value is in memory without the help of `load`. The result is valid until the next step of a
   * compaction or eviction. It is true for a row that does not exist.
   */
  isInMemory(row: number): boolean {
    return this.#state.isInMemory(row);
  }

  /** Bytes of the values that unreleased `load` calls keep in memory or are reading from the disk. */
  get loadedSize(): number {
    return this.#state.history.loads.heldSize;
  }

  /**
   * Like `isInMemory`, but also true if a `load` call has read the value and keeps it in memory. Releasing that load
   * invalidates the result.
   */
  isResident(row: number): boolean {
    return this.#state.history.loads.isResident(row);
  }

  /**
   * Reads the rows' values from the disk if needed, and keeps them in memory until the returned load is released; see
   * loads.ts. Rows that are not evictable or do not exist are ignored. `onDone` is called only if the load is not done
   * on return, and not after its release. A load pins no revision.
   */
  load(rows: ArrayLike<number>, kind: LoadKind, onDone: () => void): Load {
    return this.#state.load(rows, kind, onDone);
  }

  get valueCounts(): ValueCounts {
    return this.#state.history.loads.counts;
  }

  /** Bytes of evictable records that stay in memory until a checkpoint has written them. */
  get unwrittenSize(): number {
    return this.#state.history.cache.unwrittenSize;
  }

  /**
   * The number of rows whose values could not be read from disk. A row counts until it is compacted or written to a new
   * database file.
   */
  get damagedCount(): number {
    return this.#state.history.files.damaged.size;
  }

  get hasFile(): boolean {
    return this.#state.history.files.newest !== undefined;
  }

  /**
   * The offsets and checksums of the evictable rows in the newest database file, in file order. A compaction may have
   * removed some of these rows from the store: see `hasRow`.
   */
  get locations(): ValueLocations | undefined {
    return this.#state.history.files.newest?.locations;
  }

  hasRow(row: number): boolean {
    return this.#state.history.find(row) >= 0;
  }

  /** Returns about `sizeMax` bytes of the newest file's evictable rows after `afterRow`, or no rows at the end. */
  writtenRows(afterRow: number, sizeMax: number): number[] {
    const { locations } = this;
    const { history } = this.#state;
    const rows: number[] = [];
    if (locations === undefined) return rows;
    for (let index = locations.seek(afterRow + 1), size = 0; index < locations.count && size < sizeMax;) {
      const row = locations.rowAt(index);
      if (!this.hasRow(row)) {
        index = locations.seek(Math.max(history.rowFrom(row), row + 1));
        continue;
      }
      rows.push(row);
      size += this.recordSize(row, RECORD_FULL);
      index++;
    }
    return rows;
  }

  /** Bytes of an evictable row's stub, framed like a record. */
  stubSize(row: number): number {
    const { history, view } = this.#state;
    history.readHead(row, view);
    return framedSize(stubSize(view));
  }

  /**
   * Encodes a cursor's rows as batches for `restoreBatch`. Evictable rows in `locations` become stubs. `numbers` has
   * the rows that the index file already contains.
   */
  openBatches(cursor: RevisionCursor, locations: ValueLocations, numbers: RowNumbers = new RowNumbers()): RowBatches {
    return new RowBatches(this.#state, cursor, locations, numbers);
  }

  /**
   * Registers a new database file from which evicted values are read. It has all rows so far, except those that a
   * compaction at `compactRevision` removes. The store releases the file when it no longer needs it.
   */
  addFile(file: ValueFile, locations: ValueLocations, compactRevision: number): void {
    const { history: { files, cache }, finishedCompactRevision } = this.#state;
    files.add(file, locations, compactRevision);
    files.prune(finishedCompactRevision);
    for (const row of files.damaged) if (locations.indexOf(row) >= 0) files.damaged.delete(row);
    this.resizeCache();
    cache.markWritten(locations.lastRow);
  }

  addLocations(locations: ValueLocations): void {
    const { files, cache } = this.#state.history;
    files.extend(locations);
    cache.markWritten(locations.lastRow);
  }

  /**
   * Updates the value cache's limit from `ValueFile.cacheSizeMax`. The limit falls as the store's unevictable memory
   * grows. `otherSize` is the bytes of memory to leave for another store.
   */
  resizeCache(otherSize = 0): void {
    const { files, cache } = this.#state.history;
    if (files.newest === undefined) return;
    cache.sizeMax = files.newest.file.cacheSizeMax(this.unevictableSize + otherSize, this.tombstonesSize);
  }

  /** Whether `evict` may have something to do. */
  get isEvictionDue(): boolean {
    const { cache } = this.#state.history;
    return cache.size > 0 && (cache.isFull || cache.hasManyOutdated);
  }

  /** Returns a job that evicts values from memory. Watchers have had all events up to `deliveredRevision`. */
  evict(deliveredRevision: number): EvictionJob {
    return new EvictionJob(this.#state.history, deliveredRevision);
  }

  /**
   * Retires a store that was replaced. Call the returned function periodically until it returns true: it aborts
   * responses that no client reads, and closes the files once no read is left.
   */
  retire(): () => boolean {
    return this.#state.history.files.retire(this.#state.pins);
  }

  /** Ends the clients' ranges that keep a replaced database file in use, and returns their number. */
  endClientReads(): number {
    return this.#state.pins.breakRanges(this.#state.history.files.releaseRevision);
  }

  /** Releases the database files. Reading an evicted value throws CompactedError from now on. */
  closeFiles(): void {
    this.#state.history.files.close();
  }

  // --- restore

  /**
   * Appends a revision from a database, in revision order: `source[start, start + size)` is the KeyValue as etcd's key
   * bucket holds it. Throws WireError where it is not what etcd writes. Call `finishRestore` after the last row.
   * `position` is the KeyValue's offset in the newest value file, or 0. An evictable value with a position stays in
   * memory only if `fillsCache` is set and the cache has space.
   */
  restoreRow(
    main: number,
    sub: number,
    isTombstone: boolean,
    source: Uint8Array,
    start = 0,
    size: number = source.length,
    position = 0,
    fillsCache = true,
  ): number {
    assert(!this.#write.isOpen, "revisions are restored outside a transaction");
    return this.#restore.addRow(main, sub, isTombstone, source, start, size, position, fillsCache);
  }

  /**
   * Adds a payload (row_batch.ts) in a bulk restore; the newest value file has the values of its stubs. The caller has
   * verified that these are the bytes that were written. Returns the number of rows. Throws WireError, and adds none,
   * if its parts do not fit together.
   */
  restoreBatch(batch: Uint8Array): number {
    return this.#restore.addBatch(batch);
  }

  /**
   * Starts a fast restore of an empty store through `restoreBatch`. Nothing else may use the store until
   * `endBulkRestore`, which builds the key index in one long step.
   */
  beginBulkRestore(): void {
    this.#restore.beginBulk();
  }

  /**
   * Ends a bulk restore and builds the key index. `compactRevision` is the revision of the database's last compaction,
   * finished or not. The keys that this compaction removes are dropped.
   */
  endBulkRestore(compactRevision: number): void {
    this.#restore.endBulk(compactRevision);
  }

  /** The first row after `row` that is its key's newest and names a lease; endRow if there is none. */
  nextLeasedRow(row: number): number {
    return Math.min(this.#state.history.nextLeasedRow(row + 1), this.#state.committedEnd);
  }

  /**
   * Ends a restore. `revision` is at least the newest row's; `compactRevision` is that of the last finished compaction.
   */
  finishRestore(revision: number, compactRevision: number): void {
    const state = this.#state;
    assert(revision >= state.history.lastMain, "the store's revision covers every row");
    state.revision = revision;
    state.compactRevision = compactRevision;
    state.finishedCompactRevision = compactRevision;
    state.committedEnd = state.history.nextRow;
  }

  /** Gives all memory back; the store must not be used afterwards. */
  close(): void {
    this.closeFiles();
    this.#state.slabs.releaseAll();
  }
}
