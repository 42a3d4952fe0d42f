/** The rows that a long read is about to copy. It holds one window of them at a time, so its memory is limited. */

import type { Load, LoadKind } from "./loads.ts";
import { PREFETCH_ROWS, RECORD_FULL } from "../types.ts";
import type { ValueSource } from "./value_source.ts";

/**
 * Bytes of a window, unless its first record alone is larger. The reads of one window overlap. Together with the gaps
 * between its records in the file, a window usually fits into a pooled buffer of 512 KiB.
 */
export const VALUE_WINDOW_SIZE = 448 * 1024;
/** The maximum number of rows in a window, so that planning its disk reads takes only part of a job's time slice. */
export const VALUE_WINDOW_ROWS = 1024;

export class ValueWindow {
  /** The index after the window's last row, in the list that was passed to `loadFrom`. */
  end = 0;
  /** The bytes of the records that `loadFrom` has put in the window. */
  size = 0;
  readonly #source: ValueSource;
  readonly #kind: LoadKind;
  #load: Load | undefined = undefined;
  #loading: PromiseWithResolvers<void> | undefined = undefined;
  #error: Error | undefined = undefined;

  constructor(source: ValueSource, kind: LoadKind) {
    this.#source = source;
    this.#kind = kind;
  }

  /**
   * While reads are in flight, this is a promise that resolves when they have ended or the window is closed. Copying a
   * row before then would block.
   */
  get wait(): Promise<void> | undefined {
    return this.#loading?.promise;
  }

  /** Why a row of the window could not be read. */
  get error(): Error | undefined {
    return this.#error;
  }

  /** Releases the previous rows, starts loading the values of `rows`, and keeps those in memory. */
  load(rows: ArrayLike<number>): void {
    this.close();
    this.#load = this.#source.load(rows, this.#kind, () => this.#onDone());
    if (this.#load.isDone) this.#onDone();
    else this.#loading = Promise.withResolvers();
  }

  /** Loads as many of `rows[start, limit)` as fit in `sizeMax` bytes, and at least one. */
  loadFrom(rows: Float64Array, start: number, limit: number, sizeMax: number = VALUE_WINDOW_SIZE): void {
    let end = start;
    let size = 0;
    for (const stop = Math.min(limit, start + VALUE_WINDOW_ROWS); end < stop; end++) {
      if ((end - start) % PREFETCH_ROWS === 0) this.#source.prefetch(rows, end, stop);
      const grown = size + this.#source.recordSize(rows[end], RECORD_FULL);
      if (grown > sizeMax && end > start) break;
      size = grown;
    }
    this.load(rows.subarray(start, end));
    this.end = end;
    this.size = size;
  }

  /** Releases the rows. The window may be used again. */
  close(): void {
    this.#load?.release();
    this.#load = undefined;
    this.end = this.size = 0;
    this.#onDone();
  }

  #onDone(): void {
    this.#error = this.#load?.error;
    this.#loading?.resolve();
    this.#loading = undefined;
  }
}
