/**
 * The rows of a database's `key` bucket, in order: every revision after a given one, without the rows that a compaction
 * at another revision removes, whether it has removed them yet or not. The store may change between two calls as long
 * as a pin keeps those rows, so two cursors opened alike give the same rows.
 */

import { EVICTABLE, type HistoryChunk, survivesCompaction, TOMBSTONE } from "./history_chunk.ts";
import { framedSize } from "./record.ts";
import { REVISION_KEY_SIZE, TOMBSTONE_KEY_SIZE, writeRevisionKey } from "./revision_key.ts";
import { ValueLocations } from "./values/value_locations.ts";
import { VALUE_WINDOW_ROWS, VALUE_WINDOW_SIZE, ValueWindow } from "./values/value_window.ts";
import type { StoreState } from "./state.ts";

/** What a page says about each of its rows. */
const ELEMENT_SIZE = 16;
/** Windows of values that `prepare` reads ahead, so that the disk works while the caller copies. */
export const READ_AHEAD_WINDOWS = 8;

export class RevisionCursor {
  readonly #state: StoreState;
  readonly #endRow: number;
  readonly #compactRevision: number;
  #row: number;
  #chunk: HistoryChunk | undefined;
  #position = -1;
  #isEvictable = false;
  /** The loaded rows, with `passedSize` before and after each window, and the cursor at the last of them. */
  readonly #windows: { readonly start: number; readonly end: number; readonly values: ValueWindow }[] = [];
  #scout: RevisionCursor | undefined;
  keySize = 0;
  /** Bytes of the KeyValue. */
  valueSize = 0;
  /** Bytes of the rows passed so far in a database: key, value, and what the file spends on each. */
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
    const { history, view } = this.#state;
    let from = this.#row + 1;
    for (let chunk = history.chunkFrom(from); chunk !== undefined; chunk = history.chunkFrom(from)) {
      // Packing replaces a chunk: the position is valid only in the same one.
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
        history.readHeadAt(chunk, position, view);
        this.keySize = (chunk.flagsAt(position) & TOMBSTONE) === 0 ? REVISION_KEY_SIZE : TOMBSTONE_KEY_SIZE;
        this.valueSize = view.size;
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
   * Loads the values of this row and the next `size` bytes, so that copying them does not block. If it returns a promise, wait
   * and call it again. Call `release` in the end.
   */
  prepare(size: number): Promise<void> | undefined {
    const windows = this.#windows;
    while (windows.length > 0 && windows[0].end < this.passedSize) windows.shift()!.values.close();
    if (windows.length === 0 && !this.#state.hasStubs) return undefined;
    const end = this.passedSize + size;
    // One window a call beyond those that are needed, so that no call takes long.
    while ((windows.at(-1)?.end ?? -1) < end && this.#loadWindow());
    const aheadSize = (windows.at(-1)?.end ?? Infinity) - this.passedSize;
    if (windows.length < READ_AHEAD_WINDOWS && aheadSize < READ_AHEAD_WINDOWS * VALUE_WINDOW_SIZE) this.#loadWindow();
    return windows.find(({ start, values }) => start <= end && values.wait !== undefined)?.values.wait;
  }

  /** After `prepare`: why a value near this row could not be read. */
  get error(): Error | undefined {
    return this.#windows.at(0)?.values.error;
  }

  release(): void {
    for (const { values } of this.#windows.splice(0)) values.close();
  }

  /** Returns false at the end of the rows. */
  #loadWindow(): boolean {
    const rows: number[] = [];
    if (this.#windows.length === 0) {
      this.#scout = new RevisionCursor(this.#state, 0, this.#endRow, this.#compactRevision);
      this.#scout.#row = this.#row;
      this.#scout.passedSize = this.passedSize;
      if (this.#isEvictable) rows.push(this.#row);
    }
    const scout = this.#scout!, start = scout.passedSize;
    while (rows.length < VALUE_WINDOW_ROWS && scout.passedSize < start + VALUE_WINDOW_SIZE && scout.next()) {
      rows.push(scout.#row);
    }
    if (rows.length === 0) return false;
    const values = new ValueWindow(this.#state, "scan");
    values.load(rows);
    this.#windows.push({ start, end: scout.passedSize, values });
    return true;
  }

  /** Copies the row's key in the bucket. */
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

  /** The row may be evicted, and then the new file is the only source from which it can be read. */
  get needsLocation(): boolean {
    return this.#isEvictable;
  }

  /** The row's KeyValue is written at this position of a file. */
  onWritten(position: number): void {
    if (this.#isEvictable) this.locations.add(this.#row, position, this.#state.history.checksumOf(this.#row));
  }

  #survives(chunk: HistoryChunk, position: number): boolean {
    const main = chunk.mainAt(position);
    const revision = this.#compactRevision;
    // A row that was overwritten since the cursor was opened still survives, because it ends after that revision.
    return main > revision || survivesCompaction(revision, main, chunk.endsAt(position), chunk.flagsAt(position));
  }
}
