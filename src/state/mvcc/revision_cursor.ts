/**
 * The rows of a database's `key` bucket, in order: every revision after a given one, without the rows that a compaction
 * at another revision removes, whether it has removed them yet or not. The store may change between two calls as long
 * as a pin keeps those rows, so two cursors opened alike give the same rows.
 */

import { EVICTABLE, type HistoryChunk, survivesCompaction, TOMBSTONE } from "./history_chunk.ts";
import { framedSize } from "./record.ts";
import { REVISION_KEY_SIZE, TOMBSTONE_KEY_SIZE, writeRevisionKey } from "./revision_key.ts";
import { Places } from "./values/places.ts";
import type { StoreState } from "./state.ts";

/** What a page says about each of its rows. */
const ELEMENT_SIZE = 16;

export class RevisionCursor {
  readonly #state: StoreState;
  readonly #endRow: number;
  readonly #compactRevision: number;
  #row: number;
  #chunk: HistoryChunk | undefined;
  #position = -1;
  #isEvictable = false;
  keySize = 0;
  /** Bytes of the KeyValue. */
  valueSize = 0;
  /** Bytes of the rows passed so far in a database: key, value, and what the file spends on each. */
  passedSize = 0;
  readonly places: Places = new Places();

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

  /** This row and the following ones, until they are `countMax` or have `sizeMax` bytes. The cursor stays where it is. */
  rowsAhead(countMax: number, sizeMax: number): number[] {
    const ahead = new RevisionCursor(this.#state, 0, this.#endRow, this.#compactRevision);
    ahead.#row = this.#row - 1;
    const rows: number[] = [];
    while (rows.length < countMax && ahead.passedSize < sizeMax && ahead.next()) rows.push(ahead.#row);
    return rows;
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

  /** The row may be evicted, and then the new file is the only place from which it can be read. */
  get needsPlace(): boolean {
    return this.#isEvictable;
  }

  /** The row's KeyValue is written at this position of a file. */
  onPlaced(position: number): void {
    if (this.#isEvictable) this.places.add(this.#row, position, this.#state.history.checksumOf(this.#row));
  }

  #survives(chunk: HistoryChunk, position: number): boolean {
    const main = chunk.mainAt(position);
    const revision = this.#compactRevision;
    // A row that was overwritten since the cursor was opened still survives, because it ends after that revision.
    return main > revision || survivesCompaction(revision, main, chunk.endsAt(position), chunk.flagsAt(position));
  }
}
