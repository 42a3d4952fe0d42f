/**
 * Finds the rows of one range at one revision, in steps. The index may change between steps, so each step seeks its
 * position again by key. The caller pins the revision.
 *
 *     collect: walk the index, keep the rows that are live at the revision and pass the filters
 *     count:   only where the limit ended the walk and the revision is not the head (see #beginCount)
 *     sort:    only where the order is not the key's
 */

import { compareBytes, freeBuffer, isFromKey } from "../../../base/bytes.ts";
import {
  hasFilters,
  isIndexOrder,
  passesFilters,
  type RangeOptions,
  SortOrder,
  SortTarget,
} from "../../../base/range_request.ts";
import type { Handles } from "../../../base/handles.ts";
import { CREATE, TOMBSTONE } from "../history_chunk.ts";
import type { Leaf } from "../key_index.ts";
import type { StoreState } from "../state.ts";
import { NO_ROW, type RangeQuery, type RecordForm } from "../types.ts";
import { RowSort } from "./row_sort.ts";
import { ValueSort } from "./value_sort.ts";

// This checks at compile time that every range option is handled. Add a new filter to RANGE_FILTERS
// (base/range_request.ts), not to this list.
true satisfies Handles<
  RangeOptions,
  "key" | "rangeEnd" | "revision" | "limit" | "sizeMax" | "sortOrder" | "sortTarget" | "keysOnly" | "countOnly"
>;

const COLLECT = 0;
const COUNT_INDEX = 1;
const COUNT_HISTORY = 2;
const SORT = 3;
const DONE = 4;

const INITIAL_ROWS = 16;
const LONG_LIST_ROWS = 2048;
const NO_ROWS = new Float64Array(0);

export class RowSearch {
  /** The ids of the rows found. Once the search is done, the first `rowCount` of them are the result. */
  rows: Float64Array = NO_ROWS;
  rowCount = 0;
  /** The number of keys in the range, ignoring limit and filters. It is valid once the search is done. */
  count = 0;
  /** Whether the limit truncated the result. It is valid once the search is done. */
  more = false;

  readonly #state: StoreState;
  readonly #query: RangeQuery;
  readonly #form: RecordForm;
  readonly #revision: number;
  readonly #withCount: boolean;
  readonly #hasFilters: boolean;
  /** The walk may stop after this many rows. It is the limit plus one, unless a sort or a filter needs all rows. */
  readonly #rowsWanted: number;
  #phase = COLLECT;
  /** The bounds of the key range. They are copied from the query if the search takes more than one step. */
  #key: Uint8Array;
  #rangeEnd: Uint8Array;
  /** The key after which an interrupted walk continues. */
  #after: Uint8Array | undefined = undefined;
  #isCountKnown = false;
  /** The rows [#countRow, #countEnd) remain to be visited by `#countInHistory`. */
  #countRow = 0;
  #countEnd = 0;
  #sort: RowSort | ValueSort | undefined = undefined;

  constructor(state: StoreState, query: RangeQuery, form: RecordForm, revision: number, withCount: boolean) {
    this.#state = state;
    this.#query = query;
    this.#form = form;
    this.#key = query.key;
    this.#rangeEnd = query.rangeEnd;
    this.#revision = revision;
    this.#withCount = withCount || query.countOnly;
    this.#hasFilters = hasFilters(query);
    if (query.countOnly) this.#rowsWanted = 0;
    else this.#rowsWanted = query.limit > 0 && isIndexOrder(query) && !this.#hasFilters ? query.limit + 1 : Infinity;
  }

  get isDone(): boolean {
    return this.#phase === DONE;
  }

  /** A value by which the rows are sorted could not be read, so the search will never be done. */
  get hasFailed(): boolean {
    return this.#sort instanceof ValueSort && this.#sort.error !== undefined;
  }

  /** Bytes of memory for the list of rows, and to sort them. */
  get heldSize(): number {
    return this.rows.byteLength + (this.#sort?.heldSize ?? 0);
  }

  /** The pending disk read, if any, to await before the next step. */
  get wait(): Promise<void> | undefined {
    return this.#sort instanceof ValueSort ? this.#sort.wait : undefined;
  }

  /** Works for about `budget` units, and returns what is left of them. */
  step(budget: number): number {
    let left = budget;
    while (this.#phase !== DONE && left >= 0) {
      if (this.#phase === COLLECT) left = this.#collect(left);
      else if (this.#phase === COUNT_INDEX) left = this.#walk(left, Infinity);
      else if (this.#phase === COUNT_HISTORY) left = this.#countInHistory(left);
      else left = this.#sortRows(left);
    }
    // Copy the range's bounds, because the request's buffer is reused after this event-loop iteration.
    if (this.#phase !== DONE && this.#key === this.#query.key) {
      this.#key = this.#key.slice();
      this.#rangeEnd = this.#rangeEnd.slice();
    }
    return left;
  }

  close(): void {
    if (this.#sort instanceof ValueSort) this.#sort.close();
    this.#replaceRows(NO_ROWS);
    this.rowCount = 0;
  }

  #replaceRows(rows: Float64Array): void {
    if (this.rows.length >= LONG_LIST_ROWS) freeBuffer(this.rows);
    this.rows = rows;
  }

  get #isAtHead(): boolean {
    return this.#revision >= this.#state.history.lastMain;
  }

  // --- collect

  #collect(budget: number): number {
    const rangeEnd = this.#rangeEnd;
    if (rangeEnd.length === 0) {
      const row = this.#state.liveRow(this.#key, this.#revision);
      if (row !== NO_ROW) this.#take(row);
      this.#afterCount();
    } else if (!isFromKey(rangeEnd) && compareBytes(this.#key, rangeEnd) >= 0) this.#afterCount();
    else {
      if (this.#after === undefined && this.#isAtHead) {
        if (this.#withCount) this.count = this.#headCount();
        this.#isCountKnown = true;
      }
      if (this.#rowsWanted > 0) return this.#walk(budget, this.#rowsWanted);
      this.#beginCount();
    }
    return budget;
  }

  /**
   * Continues the walk over the index and adds the matching live rows to the result, until the range ends, the result
   * has `rowsMax` rows, or the budget is spent. Returns the remaining budget.
   */
  #walk(budget: number, rowsMax: number): number {
    const state = this.#state;
    const { index, history } = state;
    const isAtHead = this.#isAtHead;
    let endLeaf: Leaf | undefined = undefined;
    let endSlot = 0;
    if (!isFromKey(this.#rangeEnd)) {
      index.seek(this.#rangeEnd);
      endLeaf = index.leaf;
      endSlot = index.slot;
    }
    this.#seekNext();
    let leaf = index.leaf;
    let slot = index.slot;
    let left = budget;
    for (;;) {
      const stop = leaf === endLeaf ? endSlot : leaf.count;
      while (slot < stop) {
        const entry = leaf.rows[slot++];
        const row = isAtHead ? entry > 0 ? entry : NO_ROW : state.liveAt(entry, this.#revision);
        if (row !== NO_ROW) this.#take(row);
        left -= 1 + history.steps;
        history.steps = 0;
        const isFull = this.rowCount >= rowsMax;
        if (isFull || left < 0) {
          if (!isFull || this.#needsCount) this.#after = history.copyKey(Math.abs(entry));
          if (isFull) this.#beginCount();
          return left;
        }
      }
      if (leaf === endLeaf || !(isAtHead ? index.nextLiveLeaf(this.#rangeEnd) : index.nextLeaf())) {
        this.#afterCount();
        return left;
      }
      ({ leaf, slot } = index);
    }
  }

  /** Leaves the index at the first entry not yet visited. */
  #seekNext(): void {
    const index = this.#state.index;
    if (this.#after === undefined) {
      index.seek(this.#key);
      return;
    }
    index.seek(this.#after);
    if (index.found) index.slot++;
  }

  /** Counts a live row of the range, and adds it to the result if the limit and the filters allow. */
  #take(row: number): void {
    if (!this.#isCountKnown) this.count++;
    if (this.rowCount >= this.#rowsWanted || (this.#hasFilters && !this.#passesFilters(row))) return;
    if (this.rowCount === this.rows.length) {
      const grown = new Float64Array(this.#rangeEnd.length === 0 ? 1 : Math.max(INITIAL_ROWS, this.rows.length * 2));
      if (this.rowCount > 0) grown.set(this.rows);
      this.#replaceRows(grown);
    }
    this.rows[this.rowCount++] = row;
  }

  #passesFilters(row: number): boolean {
    const { history, view } = this.#state;
    history.readHead(row, view);
    return passesFilters(this.#query, history.mainOf(row), view.createRevision);
  }

  // --- count

  get #needsCount(): boolean {
    return this.#withCount && !this.#isCountKnown;
  }

  /** Live keys of the range in the index as it is now. */
  #headCount(): number {
    const index = this.#state.index;
    let before = index.live;
    if (!isFromKey(this.#rangeEnd)) {
      index.seek(this.#rangeEnd);
      before = index.liveRank();
    }
    index.seek(this.#key);
    return before - index.liveRank();
  }

  /**
   * Starts counting the range's keys after the limit has ended the walk. At an old revision, the count may be cached
   * from the previous page. Otherwise the search either continues the walk, or corrects the current count by the keys
   * that later rows created and deleted, whichever visits fewer items.
   */
  #beginCount(): void {
    if (!this.#needsCount) return this.#afterCount();
    const remembered = this.#state.pageCounts.find(this.#revision, this.#key, this.#rangeEnd);
    if (remembered >= 0) {
      this.count = remembered;
      this.#afterCount();
      return;
    }
    const index = this.#state.index;
    const history = this.#state.history;
    let entries = index.entries;
    if (!isFromKey(this.#rangeEnd)) {
      index.seek(this.#rangeEnd);
      entries = index.entryRank();
    }
    this.#seekNext();
    entries -= index.entryRank();
    this.#countRow = history.rowAtOrAfter(this.#revision + 1);
    this.#countEnd = history.nextRow;
    if (entries <= this.#countEnd - this.#countRow) {
      this.#phase = COUNT_INDEX;
      return;
    }
    this.count = this.#headCount();
    this.#phase = COUNT_HISTORY;
  }

  #countInHistory(budget: number): number {
    const history = this.#state.history;
    const end = this.#countEnd;
    let left = budget;
    for (let chunk = history.chunkFrom(this.#countRow); chunk !== undefined;) {
      let position = chunk.seek(Math.max(0, this.#countRow - chunk.firstRow));
      for (; position < chunk.count; position++) {
        const row = chunk.rowAt(position);
        if (row >= end) break;
        const flags = chunk.flagsAt(position);
        if ((flags & (CREATE | TOMBSTONE)) !== 0) {
          left--;
          if (this.#isInRange(row)) this.count += (flags & TOMBSTONE) !== 0 ? 1 : -1;
        }
        left -= 0.05;
        if (left < 0) {
          this.#countRow = row + 1;
          return left;
        }
      }
      this.#countRow = history.chunkEnd(chunk);
      if (this.#countRow >= end) break;
      chunk = history.chunkFrom(this.#countRow);
    }
    this.#afterCount();
    return left;
  }

  #isInRange(row: number): boolean {
    const index = this.#state.index;
    if (index.compareRow(row, this.#key) < 0) return false;
    return isFromKey(this.#rangeEnd) || index.compareRow(row, this.#rangeEnd) < 0;
  }

  #afterCount(): void {
    const { sortTarget, sortOrder } = this.#query;
    const isSorted = sortTarget === SortTarget.KEY && sortOrder !== SortOrder.DESCEND;
    if (isSorted || this.rowCount < 2) this.#finish();
    else this.#phase = SORT;
  }

  // --- sort and cut

  #sortRows(budget: number): number {
    const { sortTarget, sortOrder } = this.#query;
    const rows = this.rows.subarray(0, this.rowCount);
    if (sortTarget === SortTarget.KEY) {
      rows.reverse();
      this.#finish();
      return budget - rows.length / 100;
    }
    const isDescending = sortOrder === SortOrder.DESCEND;
    this.#sort ??= sortTarget === SortTarget.VALUE
      ? new ValueSort(this.#state, rows, isDescending)
      : new RowSort(this.#state, rows, sortTarget, isDescending);
    if (!this.#sort.step(budget) || this.hasFailed) return -1;
    this.rows = this.#sort.sortedRows();
    this.#sort = undefined;
    this.#finish();
    return 0;
  }

  #finish(): void {
    const { sizeMax, sortTarget } = this.#query;
    const state = this.#state;
    const limit = sizeMax > 0 ? this.#limitWithin(sizeMax) : this.#query.limit;
    this.#phase = DONE;
    this.more = limit > 0 && this.rowCount > limit;
    if (!this.more) return;
    this.rowCount = limit;
    // The next page's count can be derived only for rows in the order of their keys, at a revision that is committed.
    if (!this.#withCount || this.#rowsWanted === Infinity || sortTarget !== SortTarget.KEY) return;
    if (this.#revision > state.revision) return;
    const lastKey = state.history.copyKey(this.rows[limit - 1]);
    state.pageCounts.remember(this.#revision, lastKey, this.#rangeEnd, this.count - limit);
  }

  #limitWithin(sizeMax: number): number {
    const { limit } = this.#query;
    const end = limit > 0 ? Math.min(limit, this.rowCount) : this.rowCount;
    for (let count = 0, size = 0; count < end; count++) {
      size += this.#state.recordSize(this.rows[count], this.#form);
      if (size > sizeMax) return Math.max(1, count);
    }
    return limit;
  }
}
