/**
 * Caches the `count` of the next page of a paginated range. A reader that pages through a range at one revision asks
 * for [last key + "\0", end) next, and every response says how many keys are left. The number left after a page is the
 * page's count minus its size, and stays so, because a revision never changes. So only the first page of a reader at an
 * old revision has to be counted (a page of 1,000 keys with 100,000 later creations: 11 ms, the pages after it 0.5 ms).
 */

import { equalBytes } from "../../../base/bytes.ts";

/** The number of cached counts. A new count replaces the oldest. */
const PAGE_COUNTS_MAX = 64;
/** A count is not cached if its range has a longer key than this. */
const PAGE_COUNT_KEY_SIZE_MAX = 4096;

interface PageCount {
  readonly revision: number;
  readonly lastKey: Uint8Array;
  readonly rangeEnd: Uint8Array;
  readonly count: number;
}

export class PageCounts {
  readonly #counts: PageCount[] = [];
  #next = 0;

  /** Records that `count` keys of [lastKey + "\0", rangeEnd) are alive at `revision`. Takes ownership of `lastKey`. */
  remember(revision: number, lastKey: Uint8Array, rangeEnd: Uint8Array, count: number): void {
    if (lastKey.length > PAGE_COUNT_KEY_SIZE_MAX || rangeEnd.length > PAGE_COUNT_KEY_SIZE_MAX) return;
    this.#counts[this.#next] = { revision, lastKey, rangeEnd: rangeEnd.slice(), count };
    this.#next = (this.#next + 1) % PAGE_COUNTS_MAX;
  }

  /** How many keys of [key, rangeEnd) are alive at `revision`, if this range follows a remembered page; else -1. */
  find(revision: number, key: Uint8Array, rangeEnd: Uint8Array): number {
    const size = key.length - 1;
    if (size < 0 || key[size] !== 0) return -1;
    for (const page of this.#counts) {
      if (page.revision !== revision || page.lastKey.length !== size || !equalBytes(page.rangeEnd, rangeEnd)) continue;
      if (equalBytes(page.lastKey, key.subarray(0, size))) return page.count;
    }
    return -1;
  }
}
