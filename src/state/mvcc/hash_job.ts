/**
 * HashKV at revision R, in steps: one pass over the history. The job pins the compact revision of its start, so no
 * later compaction removes rows before they are hashed. A compaction at that very revision may be half done; the pass
 * leaves out the rows that it has yet to remove.
 */

import { assert } from "../../base/assert.ts";
import type { SharedBatches } from "../../base/memory/crc32c_stream.ts";
import { survivesCompaction, TOMBSTONE } from "./history_chunk.ts";
import type { Pin } from "./pin.ts";
import { RevisionHash } from "./revision_hash.ts";
import type { StoreState } from "./state.ts";
import type { KeyValueHash } from "./types.ts";
import { VALUE_WINDOW_ROWS, VALUE_WINDOW_SIZE, ValueWindow } from "./values/value_window.ts";

/** "unreadable": a value could not be read, so there is no hash. */
export type HashState = "running" | "done" | "unreadable";

/**
 * What a hash job computes: etcd's HashKV ("hashKv"), a hash of all readable rows ("hashRows"), or the latter from the
 * checksums that values were written with ("hashWritten"). Store has a method of each name.
 */
export type HashKind = "hashKv" | "hashRows" | "hashWritten";

export class HashJob {
  readonly #kind: HashKind;
  readonly #state: StoreState;
  readonly #revision: number;
  readonly #compactRevision: number;
  readonly #hash: RevisionHash;
  readonly #pin: Pin;
  #result: KeyValueHash | undefined;
  #row = 1;
  /** Loads the values of the rows [#row, #windowEnd) from the disk, and keeps them in memory for hashing. */
  readonly #window: ValueWindow;
  #windowEnd = 0;
  // Whether any key is alive at the revision. If none is, etcd hashes other rows (see #isHashed).
  #hasLiveKeys = false;
  #isHashing: boolean;
  /** Whether all rows have been added to the hash. Another thread may still be summing them. */
  #isAtEnd = false;
  /** The sum of a batch, if the last step could not continue without it. */
  #awaitedSum: Promise<void> | undefined;

  /** `result` is the hash that a compaction has cached, if any. The job then has nothing to do. */
  constructor(state: StoreState, revision: number, kind: HashKind, result?: KeyValueHash) {
    this.#kind = kind;
    this.#state = state;
    this.#revision = revision;
    this.#compactRevision = state.compactRevision;
    this.#hash = new RevisionHash(state.history);
    this.#window = new ValueWindow(state, "scan");
    this.#result = result;
    this.#pin = state.pins.add(state.compactRevision);
    // Only HashKV depends on whether any key is alive, so the other kinds skip the search for one.
    this.#isHashing = kind !== "hashKv";
  }

  /** The result, once `step` has returned "done". */
  get result(): KeyValueHash {
    assert(this.#result !== undefined, "a hash is read when it is done");
    return this.#result;
  }

  /**
   * What the job waits for, if anything, after `step` returned "running": a disk read, or another thread. Stepping before
   * a read resolves blocks the thread.
   */
  get wait(): Promise<void> | undefined {
    return this.#awaitedSum ?? this.#window.wait;
  }

  /**
   * Works for about `budget` units of 256 hashed bytes. With `batches` it only copies the rows, for another thread to
   * sum. The caller must then await `wait` between steps.
   */
  step(budget: number, batches?: SharedBatches): HashState {
    if (this.#result !== undefined) {
      this.close();
      return "done";
    }
    let left = budget;
    if (!this.#isHashing) left = this.#findLiveKey(left);
    this.#awaitedSum = undefined;
    if (this.#isHashing && !this.#isAtEnd && left >= 0) this.#hashBatch(left, batches);
    if (this.#window.error !== undefined) return "unreadable";
    if (!this.#isAtEnd) return "running";
    this.#awaitedSum = this.#hash.stream.wait;
    if (this.#awaitedSum !== undefined) return "running";
    this.#finish();
    this.close();
    return "done";
  }

  /** Releases the pin; for a job that is given up before it is done. Closing twice is the same as once. */
  close(): void {
    this.#pin.release();
    this.#window.close();
  }

  #findLiveKey(budget: number): number {
    const history = this.#state.history;
    let left = budget;
    for (let chunk = history.chunkFrom(this.#row); chunk !== undefined; chunk = history.chunkFrom(this.#row)) {
      for (let position = chunk.seek(Math.max(0, this.#row - chunk.firstRow)); position < chunk.count; position++) {
        if (chunk.isRemoved(position)) continue;
        if (chunk.mainAt(position) > this.#revision) return this.#beginHash(left);
        if (this.#isLive(chunk.endsAt(position), chunk.flagsAt(position))) {
          this.#hasLiveKeys = true;
          return this.#beginHash(left);
        }
        left -= 0.05;
        if (left < 0) {
          this.#row = chunk.rowAt(position) + 1;
          return left;
        }
      }
      this.#row = history.chunkEnd(chunk);
    }
    return this.#beginHash(left);
  }

  #beginHash(left: number): number {
    this.#isHashing = true;
    this.#row = 1;
    return left;
  }

  /** If other hashes have all the batches, this thread sums the rows itself. */
  #hashBatch(budget: number, batches: SharedBatches | undefined): void {
    const { stream } = this.#hash;
    if (batches !== undefined && !stream.tryToShare(batches)) this.#awaitedSum = stream.wait;
    if (this.#awaitedSum !== undefined) return;
    this.#hashRows(budget);
    stream.flush();
  }

  #hashRows(budget: number): void {
    const history = this.#state.history;
    let left = budget;
    for (let chunk = history.chunkFrom(this.#row); chunk !== undefined; chunk = history.chunkFrom(this.#row)) {
      for (let position = chunk.seek(Math.max(0, this.#row - chunk.firstRow)); position < chunk.count; position++) {
        if (chunk.isRemoved(position)) continue;
        const main = chunk.mainAt(position);
        if (main > this.#revision) {
          this.#isAtEnd = true;
          return;
        }
        left -= 0.05;
        if (this.#isHashed(main, chunk.endsAt(position), chunk.flagsAt(position))) {
          const reads = this.#kind !== "hashWritten";
          if (reads && !chunk.isInMemory(position) && !this.#tryToLoad(chunk.rowAt(position))) return;
          left -= 0.2 + (reads ? this.#hash.add(chunk, position) : this.#hash.addAsWritten(chunk, position)) / 256;
        }
        if (left < 0) {
          this.#row = chunk.rowAt(position) + 1;
          return;
        }
      }
      this.#row = history.chunkEnd(chunk);
    }
    this.#isAtEnd = true;
  }

  /**
   * Loads the value of the row `first` from the disk, and returns whether it can be hashed in this step. If not, the
   * next step begins with this row.
   */
  #tryToLoad(first: number): boolean {
    const window = this.#window;
    const isOutside = first >= this.#windowEnd;
    if (isOutside) window.load(this.#rowsFrom(first));
    if (window.error === undefined && !(isOutside && window.wait !== undefined)) return true;
    this.#row = first;
    return false;
  }

  /** Returns the rows to load next. Rows in memory are included, since they might be evicted before they are hashed. */
  #rowsFrom(first: number): number[] {
    const { history } = this.#state;
    const rows: number[] = [];
    let row = first;
    for (let count = 0, size = 0; row < history.nextRow && count < VALUE_WINDOW_ROWS && size < VALUE_WINDOW_SIZE;) {
      const position = history.get(row);
      const { chunk } = history;
      const main = chunk.mainAt(position);
      if (main > this.#revision) break;
      if (this.#isHashed(main, chunk.endsAt(position), chunk.flagsAt(position))) {
        rows.push(row);
        size += history.recordSize(chunk, position);
      }
      count++;
      row = history.rowFrom(row + 1);
    }
    this.#windowEnd = row;
    return rows;
  }

  #isLive(ends: number, flags: number): boolean {
    return ends > this.#revision && (flags & TOMBSTONE) === 0;
  }

  #isHashed(main: number, ends: number, flags: number): boolean {
    const compactRevision = this.#compactRevision;
    if (main > compactRevision) return true;
    if (this.#kind === "hashWritten") return survivesCompaction(compactRevision, main, ends, flags);
    // This row is at or before the compact revision. etcd hashes it if it is live at the requested revision. If no key
    // at all is live then, etcd hashes every row that the compaction keeps, except tombstones, which its older versions
    // did not keep.
    if (this.#hasLiveKeys) return this.#isLive(ends, flags);
    return ends > compactRevision && (flags & TOMBSTONE) === 0;
  }

  #finish(): void {
    this.#result = {
      hash: this.#hash.stream.sum(),
      hashRevision: this.#revision,
      compactRevision: this.#compactRevision,
      hasNoLiveKeys: this.#hasLiveKeys ? undefined : true,
    };
  }
}
