/** Reads of rows by key for the member's own bookkeeping. Unlike ranges they pin nothing and count in no metric. */

import { compareRanges, isFromKey, successor } from "../../base/bytes.ts";
import type { StoreState } from "./state.ts";
import { NO_ROW } from "./types.ts";

/** The cost of visiting one row, in units of a step's work budget. */
const ROW_COST = 2;

/**
 * Visits every row of the keys with a prefix, in steps: keys in order, and the rows of each key from the newest to the
 * oldest. The store may change between steps. A row is visited if and only if it exists while `isAhead` is true of it.
 */
export class RowWalk {
  readonly #state: StoreState;
  readonly #prefix: Uint8Array;
  /** The key at which the walk continues. */
  #key: Uint8Array;
  /** The row of `#key` at which the walk continues, or Infinity for its newest row. */
  #row = Infinity;
  #isDone = false;

  constructor(state: StoreState, prefix: Uint8Array) {
    this.#state = state;
    this.#prefix = this.#key = prefix;
  }

  get isDone(): boolean {
    return this.#isDone;
  }

  /** Whether the walk has yet to reach a row of the key `bytes[start, end)`, which has the prefix. */
  isAhead(bytes: Uint8Array, start: number, end: number, row: number): boolean {
    if (this.#isDone) return false;
    const order = compareRanges(bytes, start, end - start, this.#key, 0, this.#key.length);
    return order > 0 || (order === 0 && row <= this.#row);
  }

  /** Works for about `budget` units and returns what is left of them. `visit` must not use the index. */
  step(budget: number, visit: (row: number) => void): number {
    if (this.#isDone) return budget;
    const { index } = this.#state;
    let left = budget - ROW_COST;
    if (this.#row !== Infinity) {
      left = this.#visitFrom(this.#row, left, visit);
      if (this.#row !== Infinity) return left;
      this.#key = successor(this.#key);
    }
    index.seek(this.#key);
    let slot = index.slot;
    do {
      for (const { leaf } = index; slot < leaf.count; slot++) {
        const newest = Math.abs(leaf.rows[slot]);
        if (!this.#hasPrefix(newest)) return this.#finish(left);
        if (left > 0) {
          left = this.#visitFrom(newest, left, visit);
          if (this.#row === Infinity) continue;
        }
        this.#key = this.#state.history.copyKey(newest);
        return left;
      }
      slot = 0;
    } while (index.nextLeaf());
    return this.#finish(left);
  }

  /**
   * Visits one key's rows from `first` back to the oldest, and returns the remaining work budget. It stops at the first
   * missing row, because compaction removes a key's oldest rows first.
   */
  #visitFrom(first: number, budget: number, visit: (row: number) => void): number {
    const { history } = this.#state;
    let left = budget;
    this.#row = Infinity;
    for (let row = first; row !== NO_ROW; left -= ROW_COST) {
      const position = history.find(row);
      if (position < 0) break;
      if (left <= 0 && row !== first) {
        this.#row = row;
        break;
      }
      const previous = history.chunk.previousAt(position);
      visit(row);
      row = previous;
    }
    return left;
  }

  #hasPrefix(row: number): boolean {
    const { history } = this.#state;
    const { length } = this.#prefix;
    history.locateKey(row);
    return history.keySize >= length &&
      compareRanges(history.keyBytes, history.keyStart, length, this.#prefix, 0, length) === 0;
  }

  #finish(left: number): number {
    this.#isDone = true;
    return left;
  }
}

/**
 * Returns the live rows of [key, rangeEnd) in a single step. It stops at `rowsMax` rows, or after `entriesMax` keys
 * including deleted ones.
 */
export function liveRows(
  { index }: StoreState,
  key: Uint8Array,
  rangeEnd: Uint8Array,
  rowsMax: number,
  entriesMax: number,
): number[] {
  const hasEnd = !isFromKey(rangeEnd);
  const rows: number[] = [];
  let entriesLeft = entriesMax;
  index.seek(key);
  let slot = index.slot;
  do {
    for (const { leaf } = index; slot < leaf.count; slot++) {
      const entry = leaf.rows[slot];
      const isPastEnd = hasEnd && index.compareRow(entry, rangeEnd) >= 0;
      if (isPastEnd || rows.length >= rowsMax || entriesLeft-- <= 0) return rows;
      if (entry > 0) rows.push(entry);
    }
    slot = 0;
  } while (index.nextLeaf());
  return rows;
}
