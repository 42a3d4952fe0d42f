/**
 * Rows in ascending order, packed into a list of numbers. Neighbours are frequent: deleting a range writes its tombstones one
 * after another, and each watcher of a part of it gets a run of them. A run is its first row and, if it has more, minus their
 * number:
 *
 *     7 20 21 22 23 40   is   [7, 20, -3, 40]
 */

/** Adds a row behind `last`, which is the last one of the list. */
export function addRow(items: number[], row: number, last: number): void {
  if (row !== last + 1) items.push(row);
  else if (items[items.length - 1] < 0) items[items.length - 1]--;
  else items.push(-1);
}

/** A place in such a list. */
export class RowReader {
  readonly #items: readonly number[];
  // How many rows of the item are behind.
  #passed = 0;
  /** The item that the row belongs to. */
  item: number;

  constructor(items: readonly number[], item: number) {
    this.#items = items;
    this.item = item;
  }

  /** Undefined behind the last row. */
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
