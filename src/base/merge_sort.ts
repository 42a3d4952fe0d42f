/**
 * A stable merge sort of numbers (usually indexes) that pauses after a budget of comparisons. Input that is already in order
 * costs one comparison per element.
 *
 * Two runs are merged as soon as both are sorted, while the data that they refer to is still in the CPU's cache.
 */

export type NumberOrder = (a: number, b: number) => number;

export class MergeSort {
  /** The elements, which are in order once the sort is done. */
  readonly sorted: Int32Array;
  readonly #order: NumberOrder;
  /** A copy of the first of the two runs that are being merged. */
  readonly #first: Int32Array;
  // The two runs have `#width` elements each, and the second begins at `#middle`. The array's end may cut the second short.
  #width = 1;
  #middle = 1;
  // The numbers of elements that the merge has taken from each run.
  #firstCount = 0;
  #secondCount = 0;
  #isMerging = false;

  /** Sorts `items` in place. */
  constructor(items: Int32Array, order: NumberOrder) {
    this.#order = order;
    this.sorted = items;
    this.#first = new Int32Array(items.length);
  }

  get isDone(): boolean {
    return this.#width >= this.sorted.length;
  }

  /** Works for about `budget` comparisons; returns whether the sort is done. */
  step(budget: number): boolean {
    for (let left = budget; left > 0 && !this.isDone;) {
      left -= this.#isMerging ? this.#merge(left) : this.#beginMerge();
      if (!this.#isMerging) this.#chooseNextRuns();
    }
    return this.isDone;
  }

  /** Begins to merge the two runs, unless they are in order already. Returns the number of comparisons. */
  #beginMerge(): number {
    const items = this.sorted;
    const first = this.#first;
    const middle = this.#middle;
    const width = this.#width;
    if (middle >= items.length) return 0;
    this.#isMerging = this.#order(items[middle - 1], items[middle]) > 0;
    if (this.#isMerging) { for (let i = 0; i < width; i++) first[i] = items[middle - width + i]; }
    this.#firstCount = this.#secondCount = 0;
    return 1;
  }

  /** Continues the merge, and returns the number of comparisons. */
  #merge(budget: number): number {
    const items = this.sorted;
    const first = this.#first;
    const order = this.#order;
    const middle = this.#middle;
    const width = this.#width;
    const end = Math.min(middle + width, items.length);
    let left = this.#firstCount;
    let right = middle + this.#secondCount;
    let place = right - width + left;
    let count = 0;
    for (; left < width && right < end && count < budget; count++) {
      items[place++] = order(first[left], items[right]) <= 0 ? first[left++] : items[right++];
    }
    // If the first run ends sooner, the rest of the second is already in its place.
    while (right === end && left < width) items[place++] = first[left++];
    this.#firstCount = left;
    this.#secondCount = right - middle;
    this.#isMerging = left < width;
    return count;
  }

  #chooseNextRuns(): void {
    const width = 2 * this.#width;
    const start = this.#middle - this.#width;
    const end = start + width;
    // If the merged run is the second of a wider pair, that pair is merged next. The array's last run also moves up a
    // level, even without a partner. Otherwise the run's partner is still unsorted, and is begun at width 1.
    const isSecond = (start & width) !== 0;
    const isLast = end >= this.sorted.length;
    this.#width = isSecond || isLast ? width : 1;
    this.#middle = isSecond ? start : isLast ? end : end + 1;
  }
}
