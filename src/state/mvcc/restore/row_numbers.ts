/**
 * Which rows of a store an index file has. The file numbers its rows from 1, and a start gives them those ids; a running
 * store's ids have gaps. After the file's compaction there are none, so only the rows before that are listed.
 */
export class RowNumbers {
  count = 0;
  /** The ids of the first `#listedCount` rows. The others are consecutive, and end with `#lastRow`. */
  #listed = new Float64Array(0);
  #listedCount = 0;
  #lastRow = 0;

  /** The rows with the ids 1 to `count`. */
  constructor(count = 0) {
    this.count = this.#lastRow = count;
  }

  /** Rows may be added to one copy at a time. */
  copy(): RowNumbers {
    const copy = new RowNumbers(this.count);
    copy.#listed = this.#listed;
    copy.#listedCount = this.#listedCount;
    copy.#lastRow = this.#lastRow;
    return copy;
  }

  /** Adds a row behind all others. */
  add(row: number): void {
    if (row !== this.#lastRow + 1) {
      if (this.count > this.#listed.length) {
        const grown = new Float64Array(Math.ceil(1.5 * this.count));
        grown.set(this.#listed);
        this.#listed = grown;
      }
      for (let i = this.#listedCount; i < this.count; i++) this.#listed[i] = this.#lastRow - (this.count - 1 - i);
      this.#listedCount = this.count;
    }
    this.#lastRow = row;
    this.count++;
  }

  /** 0 if the file does not have the row. */
  numberOf(row: number): number {
    const number = this.count - (this.#lastRow - row);
    if (number > this.#listedCount) return number <= this.count ? number : 0;
    let low = 0;
    for (let high = this.#listedCount; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.#listed[middle] < row) low = middle + 1;
      else high = middle;
    }
    return low < this.#listedCount && this.#listed[low] === row ? low + 1 : 0;
  }
}
