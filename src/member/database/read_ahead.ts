import type { Load, RevisionCursor, Store } from "../../state/mvcc/mod.ts";

/** Bytes of rows in one load, and bytes that are loaded ahead of the writer. One value may exceed either. */
const WINDOW_SIZE = 1024 * 1024;
export const READ_AHEAD_SIZE = 4 * WINDOW_SIZE;

/** Successive rows. Offsets count as `RevisionCursor.passedSize` does. */
interface Window {
  readonly start: number;
  readonly end: number;
  /** Those that may have left memory. */
  readonly rows: readonly number[];
  load: Load | undefined;
}

/** Loads the values that a writer is about to copy, as a scan: the cache stays as it is, and no read blocks. */
export class ReadAhead {
  readonly #store: Store;
  readonly #scout: RevisionCursor;
  readonly #windows: Window[] = [];
  #isAtEnd = false;
  #wake: (() => void) | undefined;

  /** `scout` gives the same rows as the writer's cursor. */
  constructor(store: Store, scout: RevisionCursor) {
    this.#store = store;
    this.#scout = scout;
  }

  /** See BucketSource.prepare. The writer's present row ends at `offset`. */
  prepare(offset: number, size: number): Promise<void> | undefined {
    const windows = this.#windows;
    while (windows.length > 0 && windows[0].end < offset) windows.shift()!.load?.release();
    while (!this.#isAtEnd && this.#scout.passedSize < offset + READ_AHEAD_SIZE) windows.push(this.#nextWindow());
    if (!this.#store.hasStubs) return undefined;
    for (const window of windows) window.load ??= this.#store.load(window.rows, "scan", () => this.#wake?.());
    if (windows.every(({ start, load }) => start >= offset + size || load!.isDone)) return undefined;
    return new Promise((resolve) => this.#wake = resolve);
  }

  release(): void {
    for (const { load } of this.#windows.splice(0)) load?.release();
  }

  #nextWindow(): Window {
    const scout = this.#scout;
    const start = scout.passedSize;
    const rows: number[] = [];
    while (!this.#isAtEnd && scout.passedSize < start + WINDOW_SIZE) {
      if (!scout.next()) this.#isAtEnd = true;
      else if (scout.needsPlace) rows.push(scout.row);
    }
    return { start, end: scout.passedSize, rows, load: undefined };
  }
}
