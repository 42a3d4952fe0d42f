/**
 * Maps a store's row ids to the row numbers of an index file. The file numbers its rows consecutively from 1, and a
 * restart uses those numbers as ids. A running store's ids have gaps, but only up to the file's compact revision, so
 * only those early rows need to be listed.
 */
export class RowNumbers {
  count = 0;
  /** The ids of the first `#listedCount` rows. The others are consecutive, and end with `#lastRow`. */
  #listed = new Float64Array(0);
  #listedCount = 0;
  #lastRow = 0;

  /** Starts with the rows whose ids are 1 to `count`. */
  constructor(count = 0) {
    this.count = this.#lastRow = count;
  }

  /** Copies share their list, so rows may be added to only one of them at a time. */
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

  /** Returns the row's number in the file, or 0 if the file does not have the row. */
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
