/**
 * Reproduces the order in which Go's sort.Sort (since Go 1.19) leaves equal elements. That sort is not stable, and etcd
 * stores its result: permissions with the same key are saved in whatever order the algorithm gives them. So this file
 * makes exactly the same swaps: a pattern-defeating quicksort (Peters, arXiv 2106.05123) with Go's pivots, thresholds
 * and pseudo-random swaps. This behavior must not change.
 */

/** Up to this many elements are sorted by insertion. */
const INSERTION_MAX = 12;
/** With at least this many elements, the pivot is a median of medians, and a nearly sorted list is fixed in place. */
const LONG_MIN = 50;
/** The number of out-of-order pairs that are fixed in place before a list is treated as unsorted. */
const FIXES_MAX = 5;
/** Choosing a pivot takes this many swaps only if all samples are in descending order. */
const EXCHANGES_MAX = 12;

type Less<T> = (a: T, b: T) => boolean;

/** Sorts `items` in place and returns them. */
export function goSort<T>(items: T[], less: Less<T>): T[] {
  new GoSort(items, less).sort(0, items.length, bitLength(items.length));
  return items;
}

class GoSort<T> {
  readonly #items: T[];
  readonly #lessThan: Less<T>;
  /** Exchanges made while the last pivot was chosen. */
  #exchanges = 0;

  constructor(items: T[], less: Less<T>) {
    this.#items = items;
    this.#lessThan = less;
  }

  /** Sorts [start, end). `badPivotsMax`: unbalanced partitions after which it continues as a heap sort. */
  sort(start: number, end: number, badPivotsMax: number): void {
    let isBalanced = true;
    let isPartitioned = true;
    for (;;) {
      const length = end - start;
      if (length <= INSERTION_MAX) return this.#insertionSort(start, end);
      if (badPivotsMax === 0) return this.#heapSort(start, end);
      if (!isBalanced) {
        this.#breakPatterns(start, length);
        badPivotsMax--;
      }
      let pivot = this.#choosePivot(start, length);
      const isBackwards = this.#exchanges === EXCHANGES_MAX;
      if (isBackwards) {
        this.#reverse(start, end);
        pivot = end - 1 - (pivot - start);
      }
      const isLikelySorted = isBackwards || this.#exchanges === 0;
      if (isBalanced && isPartitioned && isLikelySorted && this.#partialInsertionSort(start, end)) return;
      // The element before `start` is a lower bound of this range. If the pivot equals it, duplicates are likely.
      if (start > 0 && !this.#less(start - 1, pivot)) {
        start = this.#partitionEqual(start, end, pivot);
        continue;
      }
      const { middle, wasPartitioned } = this.#partition(start, end, pivot);
      isPartitioned = wasPartitioned;
      const before = middle - start;
      const after = end - middle;
      isBalanced = Math.min(before, after) >= Math.floor(length / 8);
      if (before < after) {
        this.sort(start, middle, badPivotsMax);
        start = middle + 1;
      } else {
        this.sort(middle + 1, end, badPivotsMax);
        end = middle;
      }
    }
  }

  #less(a: number, b: number): boolean {
    return this.#lessThan(this.#items[a], this.#items[b]);
  }

  #swap(a: number, b: number): void {
    const items = this.#items;
    const item = items[a];
    items[a] = items[b];
    items[b] = item;
  }

  #insertionSort(start: number, end: number): void {
    for (let i = start + 1; i < end; i++) {
      for (let j = i; j > start && this.#less(j, j - 1); j--) this.#swap(j, j - 1);
    }
  }

  #heapSort(start: number, end: number): void {
    const length = end - start;
    for (let i = (length - 1) >> 1; i >= 0; i--) this.#siftDown(start, i, length);
    for (let i = length - 1; i >= 0; i--) {
      this.#swap(start, start + i);
      this.#siftDown(start, 0, i);
    }
  }

  #siftDown(start: number, root: number, length: number): void {
    for (let child = 2 * root + 1; child < length; child = 2 * root + 1) {
      if (child + 1 < length && this.#less(start + child, start + child + 1)) child++;
      if (!this.#less(start + root, start + child)) return;
      this.#swap(start + root, start + child);
      root = child;
    }
  }

  /** Exchanges the three middle elements with pseudo-random ones. */
  #breakPatterns(start: number, length: number): void {
    const mask = BigInt(2 ** bitLength(length) - 1);
    const middle = start + Math.floor(length / 4) * 2;
    let random = BigInt(length);
    for (let i = middle - 1; i <= middle + 1; i++) {
      random = xorshift(random);
      let other = Number(random & mask);
      if (other >= length) other -= length;
      this.#swap(i, start + other);
    }
  }

  #choosePivot(start: number, length: number): number {
    this.#exchanges = 0;
    const quarter = Math.floor(length / 4);
    let first = start + quarter;
    let second = start + quarter * 2;
    let third = start + quarter * 3;
    if (length >= LONG_MIN) {
      first = this.#median(first - 1, first, first + 1);
      second = this.#median(second - 1, second, second + 1);
      third = this.#median(third - 1, third, third + 1);
    }
    return this.#median(first, second, third);
  }

  /** Returns the index of the median of three elements, and counts the swaps that sorting them would take. */
  #median(a: number, b: number, c: number): number {
    if (this.#less(b, a)) {
      [a, b] = [b, a];
      this.#exchanges++;
    }
    if (this.#less(c, b)) {
      b = c;
      this.#exchanges++;
    }
    if (this.#less(b, a)) {
      b = a;
      this.#exchanges++;
    }
    return b;
  }

  #reverse(start: number, end: number): void {
    for (let i = start, j = end - 1; i < j; i++, j--) this.#swap(i, j);
  }

  /** Fixes a few places that are out of order; true if the list is sorted then. */
  #partialInsertionSort(start: number, end: number): boolean {
    let i = start + 1;
    for (let fixCount = 0; fixCount < FIXES_MAX; fixCount++) {
      while (i < end && !this.#less(i, i - 1)) i++;
      if (i === end) return true;
      if (end - start < LONG_MIN) return false;
      this.#swap(i, i - 1);
      if (i - start >= 2) {
        // As in Go, the loop's bound is 1, not `start`. Earlier elements are never greater, so it stops at `start`.
        for (let j = i - 1; j >= 1 && this.#less(j, j - 1); j--) this.#swap(j, j - 1);
      }
      if (end - i >= 2) {
        for (let j = i + 1; j < end && this.#less(j, j - 1); j++) this.#swap(j, j - 1);
      }
    }
    return false;
  }

  /** Moves the elements that are less than the pivot before it, and the others after it. */
  #partition(start: number, end: number, pivot: number): { middle: number; wasPartitioned: boolean } {
    this.#swap(start, pivot);
    let i = start + 1;
    let j = end - 1;
    let exchanges = 0;
    for (;; exchanges++) {
      while (i <= j && this.#less(i, start)) i++;
      while (i <= j && !this.#less(j, start)) j--;
      if (i > j) break;
      this.#swap(i++, j--);
    }
    this.#swap(j, start);
    return { middle: j, wasPartitioned: exchanges === 0 };
  }

  /** Moves the elements that equal the pivot, which is the minimum, to the front. Returns where the rest begins. */
  #partitionEqual(start: number, end: number, pivot: number): number {
    this.#swap(start, pivot);
    let i = start + 1;
    let j = end - 1;
    for (;;) {
      while (i <= j && !this.#less(start, i)) i++;
      while (i <= j && this.#less(start, j)) j--;
      if (i > j) return i;
      this.#swap(i++, j--);
    }
  }
}

function bitLength(value: number): number {
  return 32 - Math.clz32(value);
}

/** Marsaglia's generator, with the shifts that Go uses. */
function xorshift(state: bigint): bigint {
  state ^= BigInt.asUintN(64, state << 13n);
  state ^= state >> 7n;
  state ^= BigInt.asUintN(64, state << 17n);
  return state;
}
