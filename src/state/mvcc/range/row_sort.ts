/**
 * The order of a range's rows by version, create revision or mod revision, found in steps. Equal elements stay
 * in the order of their keys. (etcd's sort is not stable, so clients cannot rely on an order of equal elements.)
 */

import { MergeSort } from "../../../base/merge_sort.ts";
import { SortTarget } from "../../../base/range_request.ts";
import type { Handles } from "../../../base/handles.ts";
import { RecordView } from "../record.ts";
import type { StoreState } from "../state.ts";

true satisfies Handles<typeof SortTarget, "KEY" | "VERSION" | "CREATE" | "MOD" | "VALUE">;

export class RowSort {
  readonly #state: StoreState;
  readonly #rows: Float64Array;
  readonly #target: number;
  // The sort key of each row: its version, create revision or mod revision.
  readonly #numbers: Float64Array;
  readonly #sort: MergeSort;
  readonly #view = new RecordView();
  #prepared = 0;

  constructor(state: StoreState, rows: Float64Array, target: number, isDescending: boolean) {
    this.#state = state;
    this.#rows = rows;
    this.#target = target;
    const numbers = new Float64Array(rows.length);
    this.#numbers = numbers;
    const positions = new Int32Array(rows.length);
    for (let i = 0; i < positions.length; i++) positions[i] = i;
    this.#sort = new MergeSort(
      positions,
      isDescending ? (a, b) => numbers[b] - numbers[a] : (a, b) => numbers[a] - numbers[b],
    );
  }

  /** The bytes of memory that the sort needs, including the array for its result. */
  get heldSize(): number {
    // Each row also has a position, a slot in the merge sort's scratch array, and a slot in the result.
    return this.#numbers.byteLength +
      this.#rows.length * (2 * Int32Array.BYTES_PER_ELEMENT + Float64Array.BYTES_PER_ELEMENT);
  }

  /** Continues the sort for about `budget` units of work. Returns true once the rows are sorted. */
  step(budget: number): boolean {
    let left = budget;
    for (; this.#prepared < this.#numbers.length; this.#prepared++) {
      if (left-- <= 0) return false;
      this.#numbers[this.#prepared] = this.#numberOf(this.#rows[this.#prepared]);
    }
    // One unit of the budget pays for 16 comparisons of numbers.
    return this.#sort.step(Math.max(left, 1) * 16);
  }

  /** Returns the sorted rows, once `step` has returned true. */
  sortedRows(): Float64Array {
    const positions = this.#sort.sorted;
    const rows = new Float64Array(positions.length);
    for (let i = 0; i < rows.length; i++) rows[i] = this.#rows[positions[i]];
    return rows;
  }

  #numberOf(row: number): number {
    const history = this.#state.history;
    if (this.#target === SortTarget.MOD) return history.mainOf(row);
    history.readHead(row, this.#view);
    return this.#target === SortTarget.CREATE ? this.#view.createRevision : this.#view.version;
  }
}
