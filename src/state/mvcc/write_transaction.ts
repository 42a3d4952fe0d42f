/**
 * Writing. All changes of a transaction carry one main revision and sub revisions in order; they are in the index at
 * once, and become readable at the head with `commit`. Until then reads at the store's revision stay as they were,
 * because a read at R passes over rows with a later main revision.
 */

import { assert } from "../../base/assert.ts";
import { compareBytes, isFromKey } from "../../base/bytes.ts";
import { EVICTABLE, HAS_LEASE, TOMBSTONE } from "./history_chunk.ts";
import type { Leaf } from "./key_index.ts";
import { RangeJob } from "./range/range_job.ts";
import { framedSize, putSize, tombstoneSize, writePut, writeTombstone } from "./record.ts";
import { FRESH, FRESH_VALUES } from "./slab.ts";
import type { StoreState } from "./state.ts";
import { NO_ROW, type RangeQuery, type RevisionError } from "./types.ts";

/** Each store has one instance, which it reuses for every transaction. */
export class WriteTransaction {
  /** After a put: the live row it replaced, or NO_ROW. */
  previousRow = NO_ROW;
  /** The transaction's rows are [firstRow, endRow): its events in order. */
  firstRow = 1;

  readonly #state: StoreState;
  #isOpen = false;
  #main = 0;
  #operationCount = 0;

  constructor(state: StoreState) {
    this.#state = state;
  }

  /** Only `Store` may call this. */
  begin(): void {
    assert(!this.#isOpen, "one write transaction at a time");
    this.#isOpen = true;
    this.#main = this.#state.revision + 1;
    this.firstRow = this.#state.history.nextRow;
    this.previousRow = NO_ROW;
    this.#operationCount = 0;
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** The main revision of its rows. */
  get main(): number {
    return this.#main;
  }

  get endRow(): number {
    return this.#state.history.nextRow;
  }

  /** The revision for a response's header: the new revision once a key has changed, and until then the previous one. */
  get revision(): number {
    return this.endRow > this.firstRow ? this.#main : this.#main - 1;
  }

  /**
   * Writes a revision of a key and returns its row. Key and value are copied; the value may be a view of a slab.
   * `previousRow` then tells what was replaced.
   */
  put(key: Uint8Array, value: Uint8Array, lease: bigint): number {
    assert(this.#isOpen, "a transaction is open when it writes");
    const state = this.#state;
    const index = state.index;
    const history = state.history;
    const slabs = state.slabs;
    const main = this.#main;
    this.#operationCount++;
    state.operations.puts++;
    state.operations.putSize += key.length + value.length;
    const entry = index.find(key, 0, key.length);
    let create = main;
    let version = 1;
    let replacedSize = 0;
    if (entry > 0) {
      const view = state.view;
      history.readHead(entry, view);
      create = view.createRevision;
      version = view.version + 1;
      replacedSize = view.valueSize;
    } else state.liveKeySize += key.length;
    const size = putSize(key.length, create, main, version, value.length, lease);
    const flags = state.putFlags(version, lease, value.length);
    slabs.reserve(framedSize(size), (flags & EVICTABLE) === 0 ? FRESH : FRESH_VALUES);
    writePut(slabs.buffers[slabs.slab], slabs.offset, size, key, create, main, version, value, lease);
    const before = entry < 0 ? -entry : entry;
    const sub = history.nextRow - this.firstRow;
    const row = history.append(main, sub, flags, before, slabs.slab, slabs.offset);
    if (before === 0) {
      index.insertSearched(key, 0, key.length, row);
    } else {
      history.end(before, main);
      index.replaceFound(row);
    }
    this.previousRow = entry > 0 ? entry : NO_ROW;
    state.observer?.onPut(key, row, value.length, this.previousRow, replacedSize);
    return row;
  }

  /** Deletes the live keys of a range in order. `rangeEnd` as in a RangeQuery. The job belongs to this transaction. */
  deleteRange(key: Uint8Array, rangeEnd: Uint8Array): DeleteJob {
    assert(this.#isOpen, "a transaction is open when it writes");
    this.#operationCount++;
    this.#state.operations.deletes++;
    return new DeleteJob(this.#state, key, rangeEnd, this.#main, this.firstRow);
  }

  /** Returns why `revision` cannot be read, or undefined. The transaction's writes count as the newest revision. */
  checkRevision(revision: number): RevisionError | undefined {
    return this.#state.checkRevision(revision, this.revision);
  }

  /** Returns the key's live row at `revision`, or NO_ROW. Revision 0 sees the transaction's own writes. */
  getRow(key: Uint8Array, revision: number): number {
    return this.#state.liveRow(key, revision <= 0 ? this.revision : revision);
  }

  /**
   * Returns a job that reads a key range, or why its revision cannot be read. Revision 0 sees the transaction's own
   * writes.
   */
  openRange(query: RangeQuery): RangeJob | RevisionError {
    const error = this.checkRevision(query.revision);
    if (error !== undefined) return error;
    const revision = this.revision;
    this.#operationCount++;
    this.#state.operations.ranges++;
    const read = query.revision <= 0 ? revision : query.revision;
    // Pin a revision before this transaction's own. The transaction may still delete or overwrite rows of the result,
    // and a compaction at its own revision would remove those.
    return new RangeJob(this.#state, query, read, revision, true, Math.min(read, this.#main - 1));
  }

  /** Ends the transaction and publishes its changes; false if there were none. */
  commit(): boolean {
    assert(this.#isOpen, "a transaction is committed once");
    this.#isOpen = false;
    const state = this.#state;
    if (this.#operationCount > 1) state.operations.txns++;
    if (state.history.nextRow === this.firstRow) return false;
    state.revision = this.#main;
    state.committedEnd = state.history.nextRow;
    return true;
  }
}

/** The deletion of a range, in steps. */
export class DeleteJob {
  /** Keys deleted so far. */
  deleted = 0;
  /** How many of the deleted records had a lease. */
  leasedCount = 0;
  /** The tombstones written are the rows [firstRow, endRow). Each one's `Store.previousRow` is the deleted record. */
  readonly firstRow: number;
  endRow: number;

  readonly #state: StoreState;
  readonly #main: number;
  readonly #transactionRow: number;
  #rangeEnd: Uint8Array;
  // Where the walk continues: at this key, or after it.
  #key: Uint8Array;
  #isAfter = false;
  #isDone = false;

  constructor(state: StoreState, key: Uint8Array, rangeEnd: Uint8Array, main: number, transactionRow: number) {
    this.#state = state;
    this.#key = key;
    this.#rangeEnd = rangeEnd;
    this.#main = main;
    this.#transactionRow = transactionRow;
    this.firstRow = state.history.nextRow;
    this.endRow = this.firstRow;
  }

  /** Works for about `budget` units: an entry visited is one, a tombstone written two more. True when done. */
  step(budget: number): boolean {
    if (this.#isDone) return true;
    assert(this.#state.history.nextRow === this.endRow, "nothing else is written while a range is deleted");
    this.#isDone = this.#rangeEnd.length === 0 ? this.#deleteOne() : this.#deleteRange(budget);
    this.endRow = this.#state.history.nextRow;
    return this.#isDone;
  }

  #deleteOne(): boolean {
    const index = this.#state.index;
    const entry = index.find(this.#key, 0, this.#key.length);
    if (entry > 0) index.replaceFound(-this.#writeTombstone(entry));
    return true;
  }

  #deleteRange(budget: number): boolean {
    const index = this.#state.index;
    let endLeaf: Leaf | undefined = undefined;
    let endSlot = 0;
    if (!isFromKey(this.#rangeEnd)) {
      if (compareBytes(this.#key, this.#rangeEnd) >= 0) return true;
      index.seek(this.#rangeEnd);
      endLeaf = index.leaf;
      endSlot = index.slot;
    }
    index.seek(this.#key);
    let slot = index.slot;
    if (this.#isAfter && index.found) slot++;
    let left = budget;
    let visited = 0;
    for (;;) {
      const leaf = index.leaf;
      const stop = leaf === endLeaf ? endSlot : leaf.count;
      let deleted = 0;
      // A step visits at least one entry; the next step continues after it.
      for (; slot < stop && (left >= 0 || visited === 0); slot++) {
        left--;
        visited = leaf.rows[slot];
        if (visited < 0) continue;
        leaf.rows[slot] = -this.#writeTombstone(visited);
        deleted++;
        left -= 2;
      }
      if (deleted > 0) index.addLive(-deleted);
      if (slot === stop && leaf === endLeaf) return true;
      if (slot < stop || (left < 0 && visited !== 0)) {
        this.#continueAfter(visited);
        return false;
      }
      if (!index.nextLiveLeaf(this.#rangeEnd)) return true;
      slot = index.slot;
    }
  }

  // Copies the keys at which the walk resumes and ends, because the request's buffer is used again and the index may
  // change before the next step.
  #continueAfter(entry: number): void {
    if (!this.#isAfter) this.#rangeEnd = this.#rangeEnd.slice();
    this.#key = this.#state.history.copyKey(Math.abs(entry));
    this.#isAfter = true;
  }

  #writeTombstone(entry: number): number {
    const { history, slabs } = this.#state;
    if ((history.flagsOf(entry) & HAS_LEASE) !== 0) this.leasedCount++;
    history.end(entry, this.#main);
    history.locateKey(entry);
    const bytes = history.keyBytes;
    const start = history.keyStart;
    const keySize = history.keySize;
    slabs.reserve(framedSize(tombstoneSize(keySize)), FRESH);
    writeTombstone(slabs.buffers[slabs.slab], slabs.offset, bytes, start, keySize);
    this.deleted++;
    this.#state.liveKeySize -= keySize;
    const sub = history.nextRow - this.#transactionRow;
    const row = history.append(this.#main, sub, TOMBSTONE, entry, slabs.slab, slabs.offset);
    this.#state.observer?.onDeleted(bytes, start, start + keySize, row, entry);
    return row;
  }
}
