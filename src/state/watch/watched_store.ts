import type { RecordView, ValueSource } from "../mvcc/mod.ts";

/** Keeps compactions from removing the rows that are visible at `revision`, until it is released. */
export interface HistoryPin {
  readonly revision: number;
  release(): void;
}

/**
 * The part of a store that watching uses; mvcc's Store implements it. A row is one revision of a key. Rows are numbered
 * in the order of revisions; numbers are never used twice. Rows with a main revision of at least `compactRevision` stay
 * where they are until a later compaction.
 */
export interface WatchedStore extends ValueSource {
  /** Bytes of the values that unreleased `load` calls keep in memory or are reading from the disk. */
  readonly loadedSize: number;
  /** Revision of the last committed transaction. */
  readonly revision: number;
  /** -1 when never compacted. */
  readonly compactRevision: number;
  /** Committed rows have ids below this. */
  readonly endRow: number;
  /** The first row with main >= `main`, or endRow. */
  rowAtOrAfter(main: number): number;
  /** The row after `row`, or endRow. */
  nextRow(row: number): number;
  rowMain(row: number): number;
  isTombstone(row: number): boolean;
  /**
   * The row of an event's prev_kv, NO_ROW if there is none or the revision before the event's is compacted. A caller
   * that has pinned an older revision may pass it as `compactRevision`.
   */
  previousKvRow(row: number, compactRevision?: number): number;
  /** Copies the bytes [start, end) of a row's framed record. Throws CompactedError if the row is gone. */
  copyRecordPart(row: number, start: number, end: number, target: Uint8Array, offset: number): void;
  readHead(row: number, view: RecordView): void;
  /** Keeps compaction from removing the rows that a read at `revision` sees. The revision must be readable. */
  pin(revision: number): HistoryPin;
}

/** Copies records into a response: either the store itself, or a DeferredCopy if values must be read from disk. */
export type Copier = Pick<WatchedStore, "copyRecord">;
