import { BYTES_PER_UNIT, WATCH_FOUND_MAX } from "./limits.ts";
import { RecordView } from "../mvcc/mod.ts";
import { Batch } from "./batch.ts";
import type { Registry } from "./registry.ts";
import { type Interest, SweptInterest, type Watcher, WatcherList, WatcherState } from "./watcher.ts";

/** The most rows, or runs of adjacent rows, that one sweep holds in all its batches. Then it delivers all of them. */
export const WATCH_GATHERED_ROWS_MAX = 1 << 17;

/**
 * One walk through the history for many watchers that are behind, from the earliest revision that one wants to the
 * head. Rows are gathered in a batch for each interest (a watched key or range), and delivered to its watchers some
 * hundred at a time. A watcher that falls behind during a sweep joins it if the sweep has not passed its revision yet,
 * and waits for the next sweep otherwise. At the head a watcher gets the last gathered rows and is synced in the same
 * moment, so it misses no revision.
 *
 * All of it is done in steps. Between two steps revisions may be added, and the sweep simply continues through them;
 * after a compaction, watchers that still needed removed rows are cancelled and told so.
 */
export class Sweep {
  readonly #registry: Registry;
  readonly #level: number;
  /** Reassigns a watcher that has to restart at another revision. */
  readonly #add: (watcher: Watcher) => void;

  /** The watchers that wait for the next sweep, which begins at or before the earliest revision that they want. */
  readonly #late = new WatcherList();
  #lateMinRevision = Infinity;

  #isRunning = false;
  /** Watchers that have yet to be added to an item of `#interests`. The sweep visits no rows until this is empty. */
  readonly #joining = new WatcherList();
  readonly #interests: SweptInterest[] = [];
  /** All revisions below `#position` have been visited. If `#floor` is greater, the visit of `#position` has begun. */
  #position = 0;
  /** A watcher can join the running sweep if its `minRevision` is at least this. */
  #floor = 0;
  /**
   * `#row` is the next row to visit. If its visit was interrupted, `#after` is the last watched key or range for which
   * its event was collected.
   */
  #row = 0;
  #after: Interest | undefined = undefined;
  #compactRevision = -1;
  /**
   * A compaction removed revisions below this one before the sweep visited them. Watchers that still want one are
   * cancelled.
   */
  #lostRevision = 0;

  /** The sum of `heldCount` over all batches. */
  #heldCount = 0;
  /** The interests whose batches must be delivered before the next revision is visited. */
  readonly #full: SweptInterest[] = [];
  /** The batches of this many leading items of `#interests` must be delivered too, to free memory. */
  #flushEnd = 0;
  /** The watched key or range whose batch of events is being delivered, and the next watcher to receive the batch. */
  #flushed: SweptInterest | undefined = undefined;
  #nextWatcher: Watcher | undefined = undefined;
  #flushRevision = 0;

  // A scratch view that is reused for every row.
  readonly #record = new RecordView();

  constructor(registry: Registry, level: number, add: (watcher: Watcher) => void) {
    this.#registry = registry;
    this.#level = level;
    this.#add = add;
  }

  get hasWork(): boolean {
    return this.#isRunning || !this.#late.isEmpty;
  }

  /** The revision below which all watchers of this sweep have had their events; Infinity if it has no watchers. */
  get position(): number {
    return Math.min(this.#lateMinRevision, this.#isRunning ? this.#position : Infinity);
  }

  /** Adds an unsynced watcher, which must be in no list. */
  add(watcher: Watcher): void {
    watcher.level = this.#level;
    if (this.#isRunning && watcher.minRevision >= this.#floor) return this.#admit(watcher);
    watcher.state = WatcherState.LATE;
    this.#late.add(watcher);
    this.#lateMinRevision = Math.min(this.#lateMinRevision, watcher.minRevision);
  }

  /** Removes a watcher from this sweep. */
  remove(watcher: Watcher): void {
    if (watcher.state === WatcherState.SWEPT) this.#leave(watcher);
    else (this.#joining.first === watcher ? this.#joining : this.#late).remove(watcher);
  }

  /**
   * Continues the scan of the history and delivers its events to the sweep's watchers, for about `budget` units of
   * work. Returns the remaining budget.
   */
  step(budget: number): number {
    if (!this.#isRunning) {
      if (this.#late.isEmpty) return budget;
      this.#start();
    }
    this.#checkCompaction();
    // A compaction may have removed this row since the last step, if the same transaction had written over it.
    const row = this.#registry.history.nextRow(this.#row - 1);
    if (row !== this.#row) this.#after = undefined;
    this.#row = row;
    let left = budget;
    for (let watcher = this.#joining.first; watcher !== undefined && left > 0; watcher = this.#joining.first) {
      this.#joining.remove(watcher);
      this.#admit(watcher);
      left--;
    }
    while (left > 0 && this.#isRunning) left = this.#advance(left);
    return left;
  }

  /**
   * Removes and returns one watcher, with `minRevision` set to the first revision that it still needs. Returns
   * undefined when none is left. Use it after the store was replaced, and do not step the sweep again.
   */
  release(): Watcher | undefined {
    for (const list of [this.#late, this.#joining]) {
      const watcher = list.first;
      if (watcher === undefined) continue;
      list.remove(watcher);
      return watcher;
    }
    const swept = this.#interests.at(-1);
    if (swept === undefined) return undefined;
    const watcher = swept.watchers.first!;
    // A watcher that needs a compacted revision keeps its `minRevision`, because it has yet to be cancelled.
    if (watcher.minRevision >= this.#lostRevision) {
      watcher.minRevision = Math.max(watcher.minRevision, swept.batch?.firstMain ?? this.#position);
    }
    this.#leave(watcher);
    return watcher;
  }

  #start(): void {
    this.#late.moveTo(this.#joining);
    this.#isRunning = true;
    this.#full.length = 0;
    this.#flushEnd = 0;
    this.#lostRevision = 0;
    this.#compactRevision = this.#registry.history.compactRevision;
    this.#seek(Math.max(this.#lateMinRevision, this.#compactRevision));
    this.#lateMinRevision = Infinity;
  }

  #seek(position: number): void {
    this.#position = position;
    this.#floor = position;
    this.#row = this.#registry.history.rowAtOrAfter(position);
    this.#after = undefined;
  }

  #admit(watcher: Watcher): void {
    const { history } = this.#registry;
    if (watcher.minRevision < history.compactRevision) return this.#registry.cancelCompacted(watcher);
    // Happens after a restore only: a watcher of a future revision has nothing to catch up on.
    if (watcher.minRevision > history.revision) return this.#registry.sync(watcher);
    let swept = this.#find(watcher.interest);
    if (swept === undefined) {
      swept = new SweptInterest(watcher.interest, this.#level, watcher.minRevision, this.#interests.length);
      this.#interests.push(swept);
    }
    swept.minRevision = Math.min(swept.minRevision, watcher.minRevision);
    // If a watcher wants prev_kv but the current batch does not count its sizes, end the batch so that a new one
    // begins.
    const { batch } = swept;
    if (batch !== undefined && !batch.countsPrevious && watcher.interest.previousCount > 0) this.#full.push(swept);
    watcher.state = WatcherState.SWEPT;
    swept.watchers.add(watcher);
  }

  #find(interest: Interest): SweptInterest | undefined {
    let swept = interest.swept;
    while (swept !== undefined && swept.level !== this.#level) swept = swept.next;
    return swept;
  }

  #leave(watcher: Watcher): void {
    const swept = this.#find(watcher.interest)!;
    if (watcher === this.#nextWatcher) this.#nextWatcher = watcher.next;
    swept.watchers.remove(watcher);
    if (!swept.watchers.isEmpty) return;
    const last = this.#interests.pop()!;
    if (last !== swept) {
      this.#interests[swept.position] = last;
      last.position = swept.position;
    }
    swept.position = -1;
    this.#forgetBatch(swept);
    const { interest } = swept;
    if (interest.swept === swept) interest.swept = swept.next;
    else {
      let before = interest.swept!;
      while (before.next !== swept) before = before.next!;
      before.next = swept.next;
    }
  }

  #forgetBatch(swept: SweptInterest): void {
    this.#heldCount -= swept.batch?.heldCount ?? 0;
    swept.batch = undefined;
  }

  /**
   * Does the sweep's next piece of work: delivers a batch of events that is due, or else visits the next row, or, at
   * the end of the history, marks a watcher as synced. Returns the remaining budget.
   */
  #advance(budget: number): number {
    if (this.#flushed !== undefined) return this.#flush(budget);
    if (this.#interests.length === 0) {
      this.#isRunning = false;
      return budget;
    }
    const { history } = this.#registry;
    const isHead = this.#row >= history.endRow;
    const main = isHead ? this.#floor : history.rowMain(this.#row);
    // Deliver batches only between two revisions, so that no response has just a part of a revision.
    if (main >= this.#floor) {
      const next = this.#nextToFlush();
      if (next !== undefined) {
        this.#beginFlush(next);
        return budget - 1;
      }
    }
    if (!isHead) return budget - this.#visit(main);
    this.#position = this.#floor = history.revision + 1;
    this.#finish(this.#interests[this.#interests.length - 1]);
    return budget - 1;
  }

  #nextToFlush(): SweptInterest | undefined {
    // Do not restart a flush that is in progress. It would begin at the last interest each time, and starve the others.
    if (this.#heldCount >= WATCH_GATHERED_ROWS_MAX && this.#flushEnd === 0) this.#flushEnd = Infinity;
    // Limit the count to the list's length. The list may have shrunk: its last item replaces one that is removed.
    this.#flushEnd = Math.min(this.#flushEnd, this.#interests.length);
    if (this.#flushEnd > 0) return this.#interests[--this.#flushEnd];
    return this.#full.pop();
  }

  /** Adds the next row to the batch of every interest that wants it. Returns the cost. */
  #visit(main: number): number {
    const { history, index } = this.#registry;
    const row = this.#row;
    this.#position = main;
    this.#floor = main + 1;
    history.readHead(row, this.#record);
    const found = index.find(this.#record, this.#after);
    this.#after = found.length < WATCH_FOUND_MAX ? undefined : found[found.length - 1];
    if (this.#after === undefined) this.#row = history.nextRow(row);
    for (const interest of found) {
      const swept = this.#find(interest);
      if (swept !== undefined && main >= swept.minRevision) this.#gather(swept, row, main);
    }
    return 1 + found.length;
  }

  #gather(swept: SweptInterest, row: number, main: number): void {
    const { history } = this.#registry;
    const batch = swept.batch ??= new Batch(history, swept.interest.previousCount > 0);
    const wasFull = batch.isFull;
    this.#heldCount -= batch.heldCount;
    batch.add(history, row, main);
    this.#heldCount += batch.heldCount;
    if (!wasFull && batch.isFull) this.#full.push(swept);
  }

  #beginFlush(swept: SweptInterest): void {
    // Skip the interest if all its watchers have left, or if there is nothing to send to them.
    if (swept.position < 0 || (swept.batch === undefined && swept.minRevision >= this.#lostRevision)) return;
    this.#flushed = swept;
    this.#nextWatcher = swept.watchers.first;
    this.#flushRevision = this.#registry.history.revision;
  }

  /** Delivers the events collected for the key or range `#flushed` to its watchers. Returns the remaining budget. */
  #flush(budget: number): number {
    const swept = this.#flushed!;
    const { batch } = swept;
    let left = budget;
    for (let watcher = this.#nextWatcher; watcher !== undefined; watcher = this.#nextWatcher) {
      if (left <= 0) return left;
      this.#nextWatcher = watcher.next;
      const encodedSize = batch === undefined ? 0 : batch.encodedSize;
      this.#give(watcher, batch);
      left--;
      if (batch !== undefined) left -= (batch.encodedSize - encodedSize) / BYTES_PER_UNIT;
    }
    this.#flushed = undefined;
    this.#forgetBatch(swept);
    return left;
  }

  #give(watcher: Watcher, batch: Batch | undefined): void {
    const { history } = this.#registry;
    if (watcher.minRevision < this.#lostRevision) {
      this.#leave(watcher);
      this.#registry.cancelCompacted(watcher);
    } else if (batch === undefined || watcher.minRevision > batch.lastMain) return;
    else if (batch.isStale(history)) {
      watcher.minRevision = Math.max(watcher.minRevision, batch.firstMain);
      this.#leave(watcher);
      if (watcher.minRevision < history.compactRevision) this.#registry.cancelCompacted(watcher);
      else this.#add(watcher);
    } else if (this.#registry.deliver(watcher, batch, this.#flushRevision, undefined)) {
      watcher.minRevision = batch.lastMain + 1;
    } else {
      watcher.minRevision = Math.max(watcher.minRevision, batch.firstMain);
      this.#leave(watcher);
      this.#registry.park(watcher);
    }
  }

  /**
   * Finishes a watched key or range once the sweep has reached the current revision. It starts the delivery of any
   * remaining events. If none remain, each call marks one watcher as synced.
   */
  #finish(swept: SweptInterest): void {
    if (swept.batch !== undefined) return this.#beginFlush(swept);
    const watcher = swept.watchers.first!;
    this.#leave(watcher);
    watcher.minRevision = Math.max(watcher.minRevision, this.#registry.history.revision + 1);
    this.#registry.sync(watcher);
  }

  /**
   * Handles a compaction since the last step, whose removed rows must be neither visited nor encoded. It schedules a
   * flush of all batches, and skips ahead to the compact revision if the sweep is behind it.
   */
  #checkCompaction(): void {
    const { compactRevision } = this.#registry.history;
    if (compactRevision === this.#compactRevision) return;
    this.#compactRevision = compactRevision;
    this.#flushEnd = Infinity;
    if (this.#position >= compactRevision) return;
    this.#lostRevision = compactRevision;
    this.#seek(compactRevision);
  }
}
