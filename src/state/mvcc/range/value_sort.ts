/**
 * The order of a range's rows by value, found in steps. Equal values stay in the order of their keys.
 *
 * It is a bottom-up merge sort, because a merge goes through both its runs in order: values that are on disk are read a
 * window at a time, once per pass, and two windows are all that is held.
 */

import type { Steps } from "../../../base/steps.ts";
import { RecordView } from "../record.ts";
import type { StoreState } from "../state.ts";
import { VALUE_WINDOW_SIZE, ValueWindow } from "../values/value_window.ts";

export class ValueSort {
  /** Why a value could not be read. The sort has ended then, without an order. */
  error: Error | undefined = undefined;
  /** The pending disk read, if any, to await before the next step. */
  wait: Promise<void> | undefined = undefined;
  readonly #state: StoreState;
  readonly #sign: number;
  readonly #steps: Steps<void>;
  readonly #leftWindow: ValueWindow;
  readonly #rightWindow: ValueWindow;
  readonly #left = new RecordView();
  readonly #right = new RecordView();
  readonly #windowsSize: number;
  #rows: Float64Array;
  /** The units of work that remain for the current step. */
  #budget = 0;

  /** Prepares to sort `rows` by value. The sort overwrites that array. */
  constructor(state: StoreState, rows: Float64Array, isDescending: boolean) {
    this.#state = state;
    this.#rows = rows;
    this.#sign = isDescending ? -1 : 1;
    this.#leftWindow = new ValueWindow(state, "scan");
    this.#rightWindow = new ValueWindow(state, "scan");
    this.#windowsSize = state.hasStubs ? 2 * VALUE_WINDOW_SIZE : 0;
    this.#steps = this.#sort();
  }

  /** Bytes of memory, the sorted rows included. */
  get heldSize(): number {
    return this.#rows.byteLength + Math.max(this.#windowsSize, this.#leftWindow.size + this.#rightWindow.size);
  }

  /** Continues the sort for about `budget` units of work. Returns true once it has finished or failed. */
  step(budget: number): boolean {
    this.#budget = budget;
    const next = this.#steps.next();
    if (next.done === true) this.close();
    else this.wait = next.value;
    return next.done === true;
  }

  /** Returns the sorted rows, once `step` has returned true. */
  sortedRows(): Float64Array {
    return this.#rows;
  }

  close(): void {
    this.wait = undefined;
    this.#leftWindow.close();
    this.#rightWindow.close();
  }

  *#sort(): Steps<void> {
    const count = this.#rows.length;
    let target: Float64Array = new Float64Array(count);
    for (let width = 1; width < count; width *= 2) {
      this.close();
      for (let start = 0; start < count && this.error === undefined; start += 2 * width) {
        yield* this.#merge(target, start, Math.min(start + width, count), Math.min(start + 2 * width, count));
      }
      [this.#rows, target] = [target, this.#rows];
    }
  }

  /**
   * Merges the sorted runs [start, middle) and [middle, end) into `target`. Each side loads a window of values from the
   * disk, which only moves forward during a pass. A window may extend past its run, so one read serves many short runs.
   */
  *#merge(target: Float64Array, start: number, middle: number, end: number): Steps<void> {
    const rows = this.#rows;
    let left = start;
    let right = middle;
    let place = start;
    while (left < middle && right < end) {
      if (this.#state.hasStubs) {
        const leftWindow = this.#leftWindow;
        const rightWindow = this.#rightWindow;
        if (left >= leftWindow.end) leftWindow.loadFrom(rows, left, rows.length);
        if (right >= rightWindow.end) rightWindow.loadFrom(rows, right, rows.length);
        if (leftWindow.wait !== undefined) yield leftWindow.wait;
        if (rightWindow.wait !== undefined) yield rightWindow.wait;
        this.error = leftWindow.error ?? rightWindow.error;
        if (this.error !== undefined) return;
      }
      target[place++] = this.#sign * this.#compare(rows[left], rows[right]) <= 0 ? rows[left++] : rows[right++];
      if (this.#budget < 0) yield;
    }
    while (left < middle) target[place++] = rows[left++];
    while (right < end) target[place++] = rows[right++];
  }

  #compare(a: number, b: number): number {
    const { history } = this.#state;
    const left = this.#left;
    const right = this.#right;
    history.readRecord(a, left);
    history.readRecord(b, right);
    const leftSize = left.valueEnd - left.valueStart;
    const rightSize = right.valueEnd - right.valueStart;
    // Large values count for more: thousands of comparisons of a megabyte each would stop the member for seconds.
    this.#budget -= 1 + ((leftSize + rightSize) >> 8);
    const size = leftSize < rightSize ? leftSize : rightSize;
    for (let i = 0; i < size; i++) {
      const difference = left.bytes[left.valueStart + i] - right.bytes[right.valueStart + i];
      if (difference !== 0) return difference;
    }
    return leftSize - rightSize;
  }
}
