import { assert, AssertionError } from "../../base/assert.ts";
import { entrySize } from "./entry.ts";
import { type Entry, EntryType, NO_ENTRIES } from "./types.ts";

/**
 * The part of the log held in memory: the entries after `offset`, and the term at `offset` itself. Other files keep how
 * far they are durable, committed and applied.
 *
 *     offset                applied      commit          durable        last
 *       | entries kept for    |  committed,  |  replicated or  | being     |
 *       | slow followers      |  to apply    |  waiting        | written   |
 *
 * If this member's disk is slower than a quorum's, `durable` may lie anywhere from `offset` on.
 */
export class RaftLog {
  /** Called before the entries up to `index` are dropped from memory. */
  onCompacting: (index: number) => void = () => {};
  #entries: Entry[] = [];
  /** The array position of the first entry in `#entries`. The slots before it belong to dropped entries. */
  #head = 0;
  #offset: number;
  #offsetTerm: number;
  #size = 0;

  constructor(offset = 0, offsetTerm = 0) {
    this.#offset = offset;
    this.#offsetTerm = offsetTerm;
  }

  /** The index of the last entry that is no longer in memory. */
  get offset(): number {
    return this.#offset;
  }

  /** Bytes of data of the entries held. */
  get size(): number {
    return this.#size;
  }

  get lastIndex(): number {
    return this.#offset + this.#entries.length - this.#head;
  }

  /**
   * The last of the membership changes with which a new cluster's log begins, one for each founder; 0 if they are not in
   * memory. No other change can be among them, since every leader begins with an empty entry.
   */
  get foundingIndex(): number {
    if (this.#offset > 0) return 0;
    let index = 0;
    while (index < this.lastIndex && this.entry(index + 1).type !== EntryType.NORMAL) index++;
    return index;
  }

  get lastTerm(): number {
    return this.term(this.lastIndex);
  }

  /** The term at `index`, which must lie in [offset, lastIndex]. */
  term(index: number): number {
    if (index < this.#offset || index > this.lastIndex) throw new AssertionError(`term of index ${index} is in memory`);
    return index === this.#offset ? this.#offsetTerm : this.#entries[this.#head + index - this.#offset - 1].term;
  }

  /** The term at `index`, or -1 where it is not known: no longer held, or not there yet. */
  termOrNone(index: number): number {
    return index < this.#offset || index > this.lastIndex ? -1 : this.term(index);
  }

  /** True if the entry at `index` is here and has this term: then all entries before it are equal too. */
  matches(index: number, term: number): boolean {
    return this.termOrNone(index) === term;
  }

  /** Whether a log with this last index and term is at least as up to date as this log (Raft, section 5.4.1). */
  isUpToDate(lastIndex: number, lastTerm: number): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex);
  }

  /** The entry at `index`, which must lie in (offset, lastIndex]. */
  entry(index: number): Entry {
    if (index <= this.#offset || index > this.lastIndex) throw new AssertionError(`entry ${index} is in memory`);
    return this.#entries[this.#head + index - this.#offset - 1];
  }

  append(entry: Entry): void {
    // This is a hot path. The message is built only on failure, because building it takes a fifth of an append's time.
    if (entry.index !== this.lastIndex + 1) {
      throw new AssertionError(`entry ${entry.index} follows ${this.lastIndex}`);
    }
    this.#entries.push(entry);
    this.#size += entry.data.length;
  }

  /** Returns how many leading elements of `entries` are already in the log, with the same index and term. */
  countMatching(entries: readonly Entry[]): number {
    let count = 0;
    while (count < entries.length && this.matches(entries[count].index, entries[count].term)) count++;
    return count;
  }

  /**
   * Returns the largest index up to `index` whose term is at most `term`, or 0. No later entry can match a log that has
   * `term` at `index`. The search stops at an index that is not in memory.
   */
  lastIndexWithTermUpTo(index: number, term: number): number {
    while (index > 0 && this.termOrNone(index) > term) index--;
    return index;
  }

  /** Entries in (after, through]. */
  slice(after: number, through: number): Entry[] {
    assert(after >= this.#offset, "entries after the offset are in memory");
    const start = this.#head - this.#offset;
    return this.#entries.slice(start + after, start + through);
  }

  /** As many entries in (after, through] as fit into `sizeMax` bytes, and at least one. */
  sliceUpToSize(after: number, through: number, sizeMax: number): readonly Entry[] {
    assert(after >= this.#offset, "entries after the offset are in memory");
    if (after >= through) return NO_ENTRIES;
    if (sizeMax === Infinity) return this.slice(after, through);
    const start = this.#head - this.#offset;
    let size = entrySize(this.#entries[start + after]);
    let end = after + 1;
    while (end < through) {
      size += entrySize(this.#entries[start + end]);
      if (size > sizeMax) break;
      end++;
    }
    return this.#entries.slice(start + after, start + end);
  }

  /** Takes back the entries after `index`, which another leader has overwritten. */
  truncate(index: number): void {
    assert(index >= this.#offset && index <= this.lastIndex, `entries after ${index} are in memory`);
    const length = this.#head + index - this.#offset;
    for (let i = length; i < this.#entries.length; i++) this.#size -= this.#entries[i].data.length;
    this.#entries.length = length;
  }

  /** Empties the log, which then continues after the snapshot at `index`. */
  restore(index: number, term: number): void {
    this.#entries = [];
    this.#head = 0;
    this.#offset = index;
    this.#offsetTerm = term;
    this.#size = 0;
  }

  /** Forgets the entries up to and including `index`. */
  compact(index: number): void {
    if (index <= this.#offset) return;
    this.onCompacting(index);
    this.#offsetTerm = this.term(index);
    // Dropped references are released at once; the array is shifted only when half of it is dropped, so that the cost
    // per entry is constant.
    const dropped = this.#head + index - this.#offset;
    for (let i = this.#head; i < dropped; i++) this.#size -= this.#entries[i].data.length;
    this.#offset = index;
    if (dropped * 2 >= this.#entries.length) {
      this.#entries = this.#entries.slice(dropped);
      this.#head = 0;
      return;
    }
    this.#entries.fill(undefined as unknown as Entry, this.#head, dropped);
    this.#head = dropped;
  }
}
