import { hasFilters, type RangeOptions } from "../../base/range_request.ts";
import type { Handles } from "../../base/handles.ts";
import type { StoreState } from "./state.ts";
import { NO_ROW, type RangeQuery, RECORD_FULL } from "./types.ts";

// This checks at compile time that every range option is handled. Add a new filter to RANGE_FILTERS
// (base/range_request.ts), not to this list.
true satisfies Handles<
  RangeOptions,
  "key" | "rangeEnd" | "revision" | "limit" | "sizeMax" | "sortOrder" | "sortTarget" | "keysOnly" | "countOnly"
>;

/**
 * Whether a query asks for the whole record of one key, without a filter. Limit and order change nothing for one key.
 */
export function isPlainGet(query: RangeQuery): boolean {
  return query.rangeEnd.length === 0 && !query.keysOnly && !query.countOnly && !hasFilters(query);
}

/** The result of a plain get, without a RangeJob's state and pin. It has to be copied before the store changes. */
export class FoundKey {
  readonly headerRevision: number;
  readonly count: number;
  readonly size: number;
  readonly more = false;
  readonly #state: StoreState;
  readonly #row: number;

  constructor(state: StoreState, key: Uint8Array) {
    const row = state.liveRow(key, state.revision);
    this.#state = state;
    this.#row = row;
    this.headerRevision = state.revision;
    this.count = row === NO_ROW ? 0 : 1;
    this.size = row === NO_ROW ? 0 : state.recordSize(row, RECORD_FULL);
  }

  /** Whether the value is in memory, so that `copyAll` does not read the disk. */
  get isInMemory(): boolean {
    return !this.#state.hasStubs || this.#state.isInMemory(this.#row);
  }

  copyAll(target: Uint8Array, offset: number): number {
    return this.#row === NO_ROW ? offset : this.#state.copyRecord(this.#row, RECORD_FULL, target, offset);
  }

  close(): void {}
}
