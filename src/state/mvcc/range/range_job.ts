/**
 * The result of one range, as the bytes of its records: it measures the rows that a RowSearch finds, and copies them
 * out.
 */

import { assert } from "../../../base/assert.ts";
import { RangeResponseTag } from "../../../gen/fields/etcdserverpb.ts";
import type { Pin } from "../pin.ts";
import type { StoreState } from "../state.ts";
import {
  CompactedError,
  PREFETCH_ROWS,
  type RangeQuery,
  RECORD_FULL,
  RECORD_KEYS_ONLY,
  type RecordForm,
} from "../types.ts";
import { DeferredCopy } from "../values/deferred_copy.ts";
import type { LoadKind } from "../values/loads.ts";
import { VALUE_WINDOW_SIZE, ValueWindow } from "../values/value_window.ts";
import { RowSearch } from "./row_search.ts";

/** The outcome of a step of a RangeJob. "unreadable" means that a value needed for sorting could not be read. */
export type RangeState = "running" | "done" | "compacted" | "unreadable";

/** Reserves and releases bytes in the memory budget of the client that requested the range. */
export interface Allowance {
  tryHold(size: number): boolean;
  give(size: number): void;
}

export class RangeJob {
  /** The store's revision when the job was opened: what the response header says. */
  readonly headerRevision: number;
  /** The revision that is read. */
  readonly revision: number;
  readonly form: RecordForm;
  /** The first byte of each record that is copied out: the field it has in the response. */
  tag: number = RangeResponseTag.kvs;
  /** The total bytes of the framed records, once the job is done. */
  size = 0;
  /** The units of work (see `step`) that the last step used. It is valid once the job is done. */
  spent = 0;
  /** Grants memory for reading ahead. If it is absent or refuses, `read` holds at most `largestSize` bytes. */
  allowance: Allowance | undefined = undefined;

  readonly #state: StoreState;
  readonly #search: RowSearch;
  readonly #loadKind: LoadKind;
  readonly #pin: Pin;
  #measured = 0;
  #largestSize = 0;
  // The index in the result of the record that `read` copies next, and the bytes of it that are already copied.
  #readPosition = 0;
  #readOffset = 0;
  #window: ValueWindow | undefined = undefined;
  /** The bytes that `allowance` has granted. */
  #grantedSize = 0;
  #isClosed = false;

  /** Until the job is closed, compactions keep the rows that are live at `pinnedRevision` or written later. */
  constructor(
    state: StoreState,
    query: RangeQuery,
    revision: number,
    headerRevision: number,
    withCount: boolean,
    pinnedRevision: number = revision,
  ) {
    this.#state = state;
    this.#loadKind = query.rangeEnd.length === 0 ? "point" : "list";
    this.revision = revision;
    this.headerRevision = headerRevision;
    this.form = query.keysOnly ? RECORD_KEYS_ONLY : RECORD_FULL;
    this.#search = new RowSearch(state, query, this.form, revision, withCount);
    this.#pin = state.pins.add(pinnedRevision);
    state.openRangeCount++;
  }

  /** The number of keys in the range, ignoring the limit and filters. It is valid once the job is done. */
  get count(): number {
    return this.#search.count;
  }

  /** Whether the limit truncated the result. It is valid once the job is done. */
  get more(): boolean {
    return this.#search.more;
  }

  /** The number of records in the result, once the job is done. */
  get rowCount(): number {
    return this.#search.rowCount;
  }

  /** Bytes of memory this job holds for its list of rows, and to sort them. */
  get heldSize(): number {
    return this.#search.heldSize;
  }

  /** The minimum memory that `read` needs to copy records from the disk. It is valid once the job is done. */
  get largestSize(): number {
    return this.#mayNeedDisk ? this.#largestSize : 0;
  }

  /** The pending disk read, if any, to await after `step` returned "running". */
  get wait(): Promise<void> | undefined {
    return this.#search.wait;
  }

  /**
   * Works for about `budget` units: an index entry, a row or a comparison is one. A single key is done in the first
   * step whatever the budget. Returns "compacted" if a compaction has invalidated the job's pin.
   */
  step(budget: number): RangeState {
    if (!this.#pin.isValid) return "compacted";
    const search = this.#search;
    let left = search.step(budget);
    if (!search.isDone) return search.hasFailed ? "unreadable" : "running";
    for (; this.#measured < search.rowCount; left--) {
      if (left < 0) return "running";
      const size = this.#state.recordSize(this.#visit(this.#measured++), this.form);
      this.size += size;
      if (size > this.#largestSize) this.#largestSize = size;
    }
    this.spent = budget - left;
    return "done";
  }

  /** The row at a position of the result. */
  row(position: number): number {
    assert(position < this.rowCount, "a position lies inside the result");
    return this.#search.rows[position];
  }

  /**
   * A copy of the key at a position of the result. It is the right one even after a snapshot has replaced the store.
   */
  key(position: number): Uint8Array {
    return this.#state.history.copyKey(this.row(position));
  }

  /** The result's rows. */
  get rows(): Float64Array {
    return this.#search.rows.subarray(0, this.rowCount);
  }

  /** Whether `copyAll` needs no disk read. It looks at every row of the result. */
  get isInMemory(): boolean {
    if (!this.#mayNeedDisk) return true;
    for (let i = 0; i < this.rowCount; i++) if (!this.#state.isInMemory(this.#search.rows[i])) return false;
    return true;
  }

  /** Copies all records (`size` bytes) and returns the offset after them. Do not call it after `leaveToClient`. */
  copyAll(target: Uint8Array, offset: number): number {
    return this.#copyAll(this.#state, target, offset);
  }

  /** Copies a small result without blocking on the disk. The job may be closed at once. */
  copyLater(): DeferredCopy {
    const copy = new DeferredCopy(this.#state, new Uint8Array(this.size));
    this.#copyAll(copy, copy.bytes, 0);
    return copy.start(this.#loadKind);
  }

  #copyAll(copier: StoreState | DeferredCopy, target: Uint8Array, offset: number): number {
    let at = offset;
    for (let i = 0; i < this.rowCount; i++) {
      const start = at;
      at = copier.copyRecord(this.#search.rows[i], this.form, target, start);
      target[start] = this.tag;
    }
    return at;
  }

  /** Marks the result as streamed at a client's pace. A compaction that waits too long may then remove its records. */
  leaveToClient(): void {
    this.#pin.mayLapse = this.#pin.isOfRange = true;
  }

  /**
   * Copies the next bytes of the records and returns their number. It returns 0 at the end, and while a disk read is
   * pending (see `whenReadable`). Throws CompactedError if the records are gone, or the error of a failed read.
   */
  read(target: Uint8Array): number {
    if (!this.#pin.isValid || this.#isClosed) throw new CompactedError();
    this.#pin.useCount++;
    const state = this.#state;
    let at = 0;
    while (this.#readPosition < this.rowCount) {
      if (this.#mayNeedDisk && !this.#tryToLoad()) break;
      const row = this.#visit(this.#readPosition);
      const size = state.recordSize(row, this.form);
      const part = Math.min(size - this.#readOffset, target.length - at);
      if (part === 0) break;
      this.#copyPart(row, size, this.#readOffset, part, target, at);
      if (this.#readOffset === 0) target[at] = this.tag;
      at += part;
      this.#readOffset += part;
      if (this.#readOffset === size) {
        this.#readPosition++;
        this.#readOffset = 0;
      }
    }
    if (this.#readPosition === this.rowCount) this.#closeWindow();
    return at;
  }

  whenReadable(): Promise<void> {
    return this.#window?.wait ?? Promise.resolve();
  }

  /** Returns the row at a position, for a pass over the result in order. It prefetches the rows that follow. */
  #visit(position: number): number {
    const { rows, rowCount } = this.#search;
    if (position % PREFETCH_ROWS === 0) this.#state.history.prefetch(rows, position, rowCount);
    return rows[position];
  }

  get #mayNeedDisk(): boolean {
    return this.#state.hasStubs && this.form === RECORD_FULL;
  }

  /** Starts loading the next records from the disk, if needed. Returns whether the next one can be copied now. */
  #tryToLoad(): boolean {
    const window = this.#window ??= new ValueWindow(this.#state, this.#loadKind);
    if (this.#readPosition >= window.end) {
      const extraSize = Math.min(this.size, VALUE_WINDOW_SIZE) - this.#largestSize;
      if (this.#grantedSize < extraSize && this.allowance?.tryHold(extraSize) === true) this.#grantedSize = extraSize;
      window.loadFrom(this.#search.rows, this.#readPosition, this.rowCount, this.#largestSize + this.#grantedSize);
    }
    if (window.error !== undefined) throw window.error;
    return window.wait === undefined;
  }

  #closeWindow(): void {
    if (this.#window === undefined) return;
    this.#window.close();
    this.allowance?.give(this.#grantedSize);
    this.#grantedSize = 0;
  }

  /** Releases the pin. Every job is closed, however it ended; closing twice is the same as once. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#state.openRangeCount--;
    this.#pin.release();
    this.#closeWindow();
    this.#search.close();
  }

  /**
   * Copies `part` bytes, from offset `from`, of a record of `size` bytes. Only RECORD_FULL can be copied in part from
   * the store. A record in another form is short, and is encoded whole first.
   */
  #copyPart(row: number, size: number, from: number, part: number, target: Uint8Array, at: number): void {
    const state = this.#state;
    if (this.form === RECORD_FULL) {
      const position = state.history.get(row);
      return state.history.copyRecord(state.history.chunk, position, from, from + part, target, at);
    }
    if (part === size) return void state.copyRecord(row, this.form, target, at);
    const record = new Uint8Array(size);
    state.copyRecord(row, this.form, record, 0);
    target.set(record.subarray(from, from + part), at);
  }
}
