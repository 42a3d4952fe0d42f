/** The data that the parts of a store share. Other folders see only `Store`. */

import { History } from "./history.ts";
import { CREATE, EVICTABLE, HAS_LEASE, TOMBSTONE } from "./history_chunk.ts";
import { KeyIndex } from "./key_index.ts";
import type { Load, LoadKind } from "./values/loads.ts";
import { EVICTABLE_SIZE_MIN } from "./values/stub.ts";
import { PageCounts } from "./range/page_counts.ts";
import { Pins } from "./pin.ts";
import { deleteEventSize, RecordView, sizeWithoutValue, writeDeleteEvent, writeWithoutValue } from "./record.ts";
import type { SlabPool } from "../../base/memory/slab_pool.ts";
import { Slabs } from "./slab.ts";
import {
  type KeyValueHash,
  NO_ROW,
  type OperationCounts,
  RECORD_EVENT,
  RECORD_FULL,
  type RecordForm,
  type RevisionError,
  type RowObserver,
} from "./types.ts";

/** The number of compaction hashes that are kept for HashKV, as in etcd. The oldest are dropped first. */
const COMPACTION_HASHES_MAX = 10;

export class StoreState {
  readonly slabs: Slabs;
  readonly history: History;
  readonly index: KeyIndex;
  readonly pins: Pins = new Pins();
  readonly pageCounts: PageCounts = new PageCounts();
  /** Hashes of finished compactions by ascending revision. */
  readonly hashes: KeyValueHash[] = [];
  readonly operations: OperationCounts = { ranges: 0, puts: 0, deletes: 0, txns: 0, putSize: 0 };
  observer: RowObserver | undefined = undefined;
  openRangeCount = 0;
  /** Bytes of the live keys, without their values. */
  liveKeySize = 0;
  revision = 1;
  compactRevision = -1;
  finishedCompactRevision = -1;
  /** Rows of committed transactions have ids below this. */
  committedEnd = 1;
  /** A scratch view that this folder's files share. Each read of a record overwrites it. */
  readonly view: RecordView = new RecordView();

  constructor(pool: SlabPool) {
    this.slabs = new Slabs(pool);
    this.history = new History(this.slabs);
    this.index = new KeyIndex(this.history);
  }

  /**
   * Returns why `revision` cannot be read, or undefined if it can. `current` is the newest revision that the reader may
   * see. A `revision` of 0 or less means `current`.
   */
  checkRevision(revision: number, current: number): RevisionError | undefined {
    if (revision > current) return "future";
    if ((revision <= 0 ? current : revision) < this.compactRevision) return "compacted";
    return undefined;
  }

  /** The live row of a key at a readable revision, or NO_ROW. */
  liveRow(key: Uint8Array, revision: number): number {
    const entry = this.index.find(key, 0, key.length);
    const row = revision >= this.history.lastMain ? Math.max(entry, NO_ROW) : this.liveAt(entry, revision);
    if (row !== NO_ROW && this.history.cache.isTracking) this.history.touch(row);
    return row;
  }

  /**
   * Returns the row that a key had at `revision`, or NO_ROW if the key did not exist then. `entry` is the key's value
   * in the index: its newest row, negated for a tombstone.
   */
  liveAt(entry: number, revision: number): number {
    const row = this.history.rowAtRevision(entry < 0 ? -entry : entry, revision);
    if (row === 0 || (this.history.flagsOf(row) & TOMBSTONE) !== 0) return NO_ROW;
    return row;
  }

  get hasStubs(): boolean {
    return this.history.files.stubCount > 0;
  }

  isInMemory(row: number): boolean {
    const position = this.history.find(row);
    return position < 0 || this.history.chunk.isInMemory(position);
  }

  load(rows: ArrayLike<number>, kind: LoadKind, onDone: () => void): Load {
    return this.history.loads.load(rows, kind, onDone);
  }

  prefetch(rows: Float64Array, start: number, end: number): void {
    this.history.prefetch(rows, start, end);
  }

  recordSize(row: number, form: RecordForm): number {
    const history = this.history;
    const position = history.get(row);
    const chunk = history.chunk;
    const bytes = this.slabs.buffers[chunk.slabAt(position)];
    const offset = chunk.offsetAt(position);
    if (form === RECORD_FULL) return history.recordSize(chunk, position);
    if (form === RECORD_EVENT) {
      if ((chunk.flagsAt(position) & TOMBSTONE) === 0) return history.recordSize(chunk, position);
      this.view.read(bytes, offset);
      return deleteEventSize(this.view, chunk.mainAt(position));
    }
    return sizeWithoutValue(bytes, offset);
  }

  copyRecord(row: number, form: RecordForm, target: Uint8Array, offset: number): number {
    const history = this.history;
    const position = history.get(row);
    const chunk = history.chunk;
    const bytes = this.slabs.buffers[chunk.slabAt(position)];
    const start = chunk.offsetAt(position);
    const isTombstone = (chunk.flagsAt(position) & TOMBSTONE) !== 0;
    if (form === RECORD_FULL || (form === RECORD_EVENT && !isTombstone)) {
      const size = history.recordSize(chunk, position);
      history.copyRecord(chunk, position, 0, size, target, offset);
      return offset + size;
    }
    if (form !== RECORD_EVENT) return writeWithoutValue(target, offset, bytes, start);
    this.view.read(bytes, start);
    return writeDeleteEvent(target, offset, this.view, chunk.mainAt(position));
  }

  rememberHash(hash: KeyValueHash): void {
    this.hashes.push(hash);
    this.hashes.sort((a, b) => a.hashRevision - b.hashRevision);
    if (this.hashes.length > COMPACTION_HASHES_MAX) this.hashes.shift();
  }

  /** Returns the flags for a put's row: whether it creates its key, has a lease, and has an evictable value. */
  putFlags(version: number, lease: bigint, valueSize: number): number {
    return (version === 1 ? CREATE : 0) | (lease === 0n ? 0 : HAS_LEASE) |
      (valueSize < EVICTABLE_SIZE_MIN ? 0 : EVICTABLE);
  }
}
