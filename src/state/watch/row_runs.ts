/**
 * Rows in ascending order, packed into a list of numbers. Neighbours are frequent: deleting a range writes its
 * tombstones one after another, and each watcher of a part of it gets a run of them. A run is stored as its first row,
 * followed by the negated count of further rows, if any:
 *
 *     7 20 21 22 23 40   is   [7, 20, -3, 40]
 */

/** Appends a row to a packed list whose last row is `last`. */
export function addRow(items: number[], row: number, last: number): void {
  if (row !== last + 1) items.push(row);
  else if (items[items.length - 1] < 0) items[items.length - 1]--;
  else items.push(-1);
}

/** A cursor in a packed list of rows. */
export class RowReader {
  readonly #items: readonly number[];
  // The number of rows of the current item that have been read.
  #passed = 0;
  /** The index of the current row's item in the list. */
  item: number;

  constructor(items: readonly number[], item: number) {
    this.#items = items;
    this.item = item;
  }

  /** The current row, or undefined after the last. */
  get row(): number | undefined {
    const item = this.#items[this.item];
    return item < 0 ? this.#items[this.item - 1] + this.#passed + 1 : item;
  }

  next(): void {
    const item = this.#items[this.item];
    if (item < 0 && ++this.#passed < -item) return;
    this.item++;
    this.#passed = 0;
  }

  copy(): RowReader {
    const copy = new RowReader(this.#items, this.item);
    copy.#passed = this.#passed;
    return copy;
  }
}
