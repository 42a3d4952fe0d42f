import { assert } from "../../base/assert.ts";
import { entrySize } from "./entry.ts";
import type { RaftLog } from "./log.ts";
import { type Entry, NO_ENTRIES } from "./types.ts";

/**
 * Tracks which committed entries were handed out to Raft's caller, and which of them it has applied. They are handed
 * out in batches of limited size, called pages.
 */
export class ApplyProgress {
  readonly #sizeMax: number;
  /** The last entry executed. */
  applied: number;
  /** The last entry handed out to be executed. */
  #handedOut: number;
  /** Bytes handed out and not yet executed. */
  #size = 0;
  /** Whether further committed entries are held back until more of those already handed out have been applied. */
  #isPaused = false;

  constructor(applied: number, sizeMax: number) {
    this.applied = applied;
    this.#handedOut = applied;
    this.#sizeMax = sizeMax;
  }

  /** Whether a batch of committed entries can be handed out now. `limit` is the last index that may be applied. */
  hasPage(limit: number): boolean {
    return !this.#isPaused && limit > this.#handedOut;
  }

  takePage(log: RaftLog, limit: number): readonly Entry[] {
    if (!this.hasPage(limit)) return NO_ENTRIES;
    const room = this.#sizeMax - this.#size;
    assert(room > 0, "the limit of what is handed out has room");
    const entries = log.sliceUpToSize(this.#handedOut, limit, room);
    for (let i = 0; i < entries.length; i++) this.#size += entrySize(entries[i]);
    this.#handedOut += entries.length;
    // Pause until more entries are applied if the size limit is reached, or if the next entry would exceed it.
    this.#isPaused = this.#size >= this.#sizeMax || this.#handedOut < limit;
    return entries;
  }

  /** Records that the entries up to `index` were applied, and returns the total size of their data. */
  advance(log: RaftLog, index: number): number {
    assert(index <= this.#handedOut, "what is applied was handed out");
    let dataSize = 0;
    // Skip entries that a snapshot has replaced meanwhile. `forgetPages` has already taken them out of `#size`.
    for (let i = Math.max(this.applied, log.offset) + 1; i <= index; i++) {
      const entry = log.entry(i);
      this.#size -= entrySize(entry);
      dataSize += entry.data.length;
    }
    if (index > this.applied) this.applied = index;
    this.#isPaused = this.#size >= this.#sizeMax;
    return dataSize;
  }

  /** Stops counting the entries that were handed out, because a snapshot replaces the log. */
  forgetPages(): void {
    this.#size = 0;
    this.#isPaused = false;
  }

  /** Advances the applied and handed-out indexes to `index`, after a snapshot at that index has been installed. */
  restore(index: number): void {
    if (this.applied < index) this.applied = index;
    if (this.#handedOut < index) this.#handedOut = index;
  }
}
