/**
 * Iterates over the rows that belong in a database's `key` bucket, in revision order, starting after `afterRevision`.
 * It skips the rows that a compaction at `compactRevision` removes, even if they are still in memory. The store may
 * change between calls as long as a pin keeps the other rows, so two cursors with the same arguments yield the same
 * rows.
 */

import { EVICTABLE, type HistoryChunk, survivesCompaction, TOMBSTONE } from "./history_chunk.ts";
import { framedSize } from "./record.ts";
import { REVISION_KEY_SIZE, TOMBSTONE_KEY_SIZE, writeRevisionKey } from "./revision_key.ts";
import { ValueLocations } from "./values/value_locations.ts";
import { VALUE_WINDOW_ROWS, VALUE_WINDOW_SIZE, ValueWindow } from "./values/value_window.ts";
import type { StoreState } from "./state.ts";

/** Bytes of the header that a bbolt page has for each row. */
const ELEMENT_SIZE = 16;
/** How many batches of values (`ValueWindow`s) `prepare` reads ahead, so the disk works while the caller copies. */
export const READ_AHEAD_WINDOWS = 8;

export class RevisionCursor {
  readonly #state: StoreState;
  readonly #endRow: number;
  readonly #compactRevision: number;
  #row: number;
  #chunk: HistoryChunk | undefined;
  #position = -1;
  #isEvictable = false;
  /**
   * The batches of values that were read ahead. Each serves the cursor while `passedSize` goes from `start` to `end`.
   */
  readonly #windows: { readonly start: number; readonly end: number; readonly values: ValueWindow }[] = [];
  /** A second cursor that runs ahead of this one, and is at the last row of the last batch. */
  #scout: RevisionCursor | undefined;
  keySize = 0;
  /** Bytes of the KeyValue. */
  valueSize = 0;
  /** The bytes that the rows visited so far take in a database: keys, values and element headers. */
  passedSize = 0;
  readonly locations: ValueLocations = new ValueLocations();

  constructor(state: StoreState, afterRevision: number, endRow: number, compactRevision: number) {
    this.#state = state;
    this.#row = state.history.rowAtOrAfter(afterRevision + 1) - 1;
    this.#endRow = endRow;
    this.#compactRevision = compactRevision;
  }

  /** The row that the cursor is at. */
  get row(): number {
    return this.#row;
  }

  /** Moves to the next row, the first time to the first one. False behind the last row. */
  next(): boolean {
    const { history } = this.#state;
    let from = this.#row + 1;
    for (let chunk = history.chunkFrom(from); chunk !== undefined; chunk = history.chunkFrom(from)) {
      // Reuse the saved position only in the same chunk object. A compaction may replace a chunk by a denser copy.
      let position = chunk === this.#chunk && from === this.#row + 1
        ? this.#position + 1
        : chunk.seek(Math.max(0, from - chunk.firstRow));
      for (; position < chunk.count; position++) {
        if (chunk.isRemoved(position) || !this.#survives(chunk, position)) continue;
        const row = chunk.rowAt(position);
        if (row >= this.#endRow) return false;
        this.#row = row;
        this.#chunk = chunk;
        this.#position = position;
        this.keySize = (chunk.flagsAt(position) & TOMBSTONE) === 0 ? REVISION_KEY_SIZE : TOMBSTONE_KEY_SIZE;
        this.valueSize = history.keyValueSize(chunk, position);
        this.#isEvictable = (chunk.flagsAt(position) & EVICTABLE) !== 0;
        this.passedSize += ELEMENT_SIZE + this.keySize + this.valueSize;
        return true;
      }
      from = history.chunkEnd(chunk);
      if (from >= this.#endRow) return false;
    }
    return false;
  }

  /**
   * Loads the values of this row and the next `size` bytes, so that copying them does not block. If it returns a
   * promise, wait and call it again. Call `release` in the end.
   */
  prepare(size: number): Promise<void> | undefined {
    const windows = this.#windows;
    while (windows.length > 0 && windows[0].end < this.passedSize) windows.shift()!.values.close();
    if (windows.length === 0 && !this.#state.hasStubs) return undefined;
    const end = this.passedSize + size;
    // Each call loads the windows that are needed and at most one more, so that no call takes long.
    while ((windows.at(-1)?.end ?? -1) < end && this.#loadWindow());
    const aheadSize = (windows.at(-1)?.end ?? Infinity) - this.passedSize;
    if (windows.length < READ_AHEAD_WINDOWS && aheadSize < READ_AHEAD_WINDOWS * VALUE_WINDOW_SIZE) this.#loadWindow();
    return windows.find(({ start, values }) => start <= end && values.wait !== undefined)?.values.wait;
  }

  /** The error, if `prepare` failed to read the value of the current row or of a row that was loaded with it. */
  get error(): Error | undefined {
    return this.#windows.at(0)?.values.error;
  }

  release(): void {
    for (const { values } of this.#windows.splice(0)) values.close();
  }

  /** Starts loading the next batch of values. Returns false if no rows are left. */
  #loadWindow(): boolean {
    const rows: number[] = [];
    if (this.#windows.length === 0) {
      this.#scout = new RevisionCursor(this.#state, 0, this.#endRow, this.#compactRevision);
      this.#scout.#row = this.#row;
      this.#scout.passedSize = this.passedSize;
      if (this.#isEvictable) rows.push(this.#row);
    }
    const scout = this.#scout!;
    const start = scout.passedSize;
    while (rows.length < VALUE_WINDOW_ROWS && scout.passedSize < start + VALUE_WINDOW_SIZE && scout.next()) {
      rows.push(scout.#row);
    }
    if (rows.length === 0) return false;
    const values = new ValueWindow(this.#state, "scan");
    values.load(rows);
    this.#windows.push({ start, end: scout.passedSize, values });
    return true;
  }

  /** Writes the current row's key in etcd's `key` bucket, which is its encoded revision, to `target` at `offset`. */
  copyKey(target: Uint8Array, offset: number): void {
    const { history } = this.#state;
    const position = history.get(this.#row);
    const chunk = history.chunk;
    const isTombstone = (chunk.flagsAt(position) & TOMBSTONE) !== 0;
    writeRevisionKey(target, offset, chunk.mainAt(position), chunk.subAt(position), isTombstone);
  }

  /** Copies the bytes [start, end) of the row's KeyValue. */
  copyValue(target: Uint8Array, offset: number, start: number, end: number): void {
    const { history } = this.#state;
    const position = history.get(this.#row);
    const frameSize = framedSize(this.valueSize) - this.valueSize;
    history.copyRecord(history.chunk, position, frameSize + start, frameSize + end, target, offset);
  }

  /** Whether the row is evictable. Its position in the new file must then be recorded, so that it can be read back. */
  get needsLocation(): boolean {
    return this.#isEvictable;
  }

  /** Records the file position at which the row's KeyValue was written. */
  onWritten(position: number): void {
    if (this.#isEvictable) this.locations.add(this.#row, position, this.#state.history.checksumOf(this.#row));
  }

  /**
   * Like `onWritten`, but leaves a checksum that is not known yet to the caller. It then returns a ticket, and the
   * location is complete once `onChecksum` has been called for all bytes of the KeyValue.
   */
  onPlaced(position: number): number | undefined {
    if (!this.#isEvictable) return undefined;
    const { history } = this.#state;
    const rowPosition = history.get(this.#row);
    const saved = history.savedChecksumAt(history.chunk, rowPosition);
    const index = this.locations.add(this.#row, position, saved ?? 0);
    return saved === undefined ? index : undefined;
  }

  /** Takes the CRC-32C of the next `size` bytes of the KeyValue that has `ticket`. */
  onChecksum(ticket: number, checksum: number, size: number): void {
    this.locations.extendChecksum(ticket, checksum, size);
  }

  #survives(chunk: HistoryChunk, position: number): boolean {
    const main = chunk.mainAt(position);
    const revision = this.#compactRevision;
    // A row that was overwritten since the cursor was opened still survives: that write is after the compact revision.
    return main > revision || survivesCompaction(revision, main, chunk.endsAt(position), chunk.flagsAt(position));
  }
}
