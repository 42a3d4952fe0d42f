import { assert } from "../../base/assert.ts";
import { BYTES_PER_UNIT, WATCH_FOUND_MAX } from "./limits.ts";
import { NO_ROW, RecordView } from "../mvcc/mod.ts";
import { Batch, EventCache } from "./batch.ts";
import type { HistoryPin } from "./watched_store.ts";
import type { Output } from "./outbox.ts";
import type { Registry } from "./registry.ts";
import type { Interest, Watcher } from "./watcher.ts";

/**
 * Gives each revision to the synced watchers, one after another: first its rows are gathered by interest (a watched key
 * or range), then the interests' watchers are served. Mostly that is done in the event-loop iteration in which the
 * revision is committed. A transaction of very many rows, or a key with very many watchers, takes several steps;
 * revisions committed meanwhile are published afterwards.
 */
export class Publication {
  /** The revision up to which all events are queued for the synced watchers. */
  revision: number;
  readonly #registry: Registry;
  readonly #output: Output;
  /** The rows [#row, #endRow) are committed, but have not been matched against the watched keys yet. */
  #row = NO_ROW;
  #endRow = NO_ROW;
  /** The last interest for which `#row` was gathered, or undefined if that row has not been started. */
  #after: Interest | undefined = undefined;
  // The revision being published (0 for none), its first row, and the compact revision when publishing it began.
  #main = 0;
  #firstRow = NO_ROW;
  #compactRevision = -1;
  /** The interests that have events in this revision, and the next interest and watcher to serve. */
  readonly #touched: Interest[] = [];
  #isServing = false;
  #nextTouched = 0;
  #nextWatcher: Watcher | undefined = undefined;
  /** Keeps compactions from removing rows that are not published yet, once the work takes more than one step. */
  #pin: HistoryPin | undefined = undefined;

  // A scratch view that is reused for every row.
  readonly #record = new RecordView();
  readonly #cache = new EventCache();

  constructor(registry: Registry, output: Output) {
    this.#output = output;
    this.#registry = registry;
    this.revision = registry.history.revision;
  }

  get hasWork(): boolean {
    return this.#main !== 0 || this.#row < this.#endRow;
  }

  /** Queues the rows [firstRow, endRow) of one transaction, which have just been committed. */
  add(firstRow: number, endRow: number): void {
    if (!this.hasWork) {
      const { watcherCount, slowCount, history } = this.#registry;
      if (watcherCount === slowCount) {
        this.revision = history.rowMain(firstRow);
        return;
      }
      this.#row = firstRow;
    }
    this.#endRow = endRow;
  }

  /** Queues committed events for synced watchers, for about `budget` units of work. Returns the remaining budget. */
  step(budget: number): number {
    let left = budget;
    if (this.#pin !== undefined) this.#checkCompaction();
    while (left > 0 && this.hasWork) left = this.#isServing ? this.#serve(left) : this.#gather(left);
    if (this.hasWork) this.#movePin();
    else if (this.#pin !== undefined) {
      this.#pin.release();
      this.#pin = undefined;
    }
    return left;
  }

  /** Call this before a synced watcher leaves its list, so that an interrupted publication can continue. */
  leave(watcher: Watcher): void {
    if (watcher === this.#nextWatcher) this.#nextWatcher = watcher.next;
  }

  /**
   * Continues from the head of the history, after it was replaced. Pending revisions are not published; the watchers
   * catch up instead.
   */
  reset(): void {
    this.#forgetGathered();
    this.#main = 0;
    this.#row = this.#endRow;
    this.revision = this.#registry.history.revision;
    // The pin belongs to the old store.
    this.#pin?.release();
    this.#pin = undefined;
  }

  #gather(budget: number): number {
    const { history, index } = this.#registry;
    let left = budget;
    let row = this.#row;
    if (this.#main === 0) {
      // Once all outboxes are empty, nothing refers to the events of earlier revisions, so their buffer can be reused.
      if (this.#output.queuedSize === 0) this.#cache.recycle();
      this.#main = history.rowMain(row);
      this.#firstRow = row;
      this.#compactRevision = history.compactRevision;
    }
    const main = this.#main;
    assert(main >= this.revision, "revisions are published in order");
    while (left > 0) {
      history.readHead(row, this.#record);
      const found = index.find(this.#record, this.#after);
      for (let i = 0; i < found.length; i++) {
        const interest = found[i];
        if (interest.synced.isEmpty) continue;
        if (interest.published === undefined) {
          interest.published = new Batch(history, interest.previousCount > 0);
          this.#touched.push(interest);
        }
        interest.published.add(history, row, main);
      }
      left -= 1 + found.length;
      this.#after = found.length < WATCH_FOUND_MAX ? undefined : found[found.length - 1];
      if (this.#after !== undefined) continue;
      // Unpublished rows have consecutive IDs, because `#pin` keeps compactions from removing any of them.
      row++;
      if (row === this.#endRow || history.rowMain(row) !== main) {
        this.#isServing = true;
        this.#nextWatcher = this.#touched[0]?.synced.first;
        break;
      }
    }
    this.#row = row;
    return left;
  }

  #serve(budget: number): number {
    const registry = this.#registry;
    const touched = this.#touched;
    const main = this.#main;
    let left = budget;
    while (this.#nextTouched < touched.length) {
      const batch = touched[this.#nextTouched].published!;
      for (let watcher = this.#nextWatcher, next; watcher !== undefined; watcher = next) {
        if (left <= 0) {
          this.#nextWatcher = watcher;
          return left;
        }
        next = watcher.next;
        left--;
        const isDelivered = registry.deliver(watcher, batch, main, this.#cache);
        // Advance the watcher past this revision, so that it gets no duplicates if `#checkCompaction` restarts it.
        if (isDelivered) watcher.minRevision = Math.max(watcher.minRevision, main + 1);
        else {
          registry.unsync(watcher);
          watcher.minRevision = Math.max(watcher.minRevision, main);
          registry.park(watcher);
        }
      }
      left -= batch.encodedSize / BYTES_PER_UNIT;
      touched[this.#nextTouched++].published = undefined;
      this.#nextWatcher = touched[this.#nextTouched]?.synced.first;
    }
    this.#forgetGathered();
    this.#main = 0;
    this.revision = main;
    return left;
  }

  #forgetGathered(): void {
    for (let i = this.#nextTouched; i < this.#touched.length; i++) this.#touched[i].published = undefined;
    this.#touched.length = 0;
    this.#nextTouched = 0;
    this.#isServing = false;
    this.#after = undefined;
    this.#nextWatcher = undefined;
    this.#cache.clear();
  }

  /**
   * After a compaction at or beyond the revision being published, its events have no prev_kv any more and are smaller
   * than was counted. The revision is started again.
   */
  #checkCompaction(): void {
    const { compactRevision } = this.#registry.history;
    if (this.#main === 0 || compactRevision === this.#compactRevision || compactRevision < this.#main) return;
    this.#forgetGathered();
    this.#row = this.#firstRow;
    this.#main = 0;
  }

  /** Advances the pin to the last published revision, so that compactions may remove earlier ones. */
  #movePin(): void {
    const { history } = this.#registry;
    const keptRevision = (this.#main === 0 ? history.rowMain(this.#row) : this.#main) - 1;
    if (keptRevision < history.compactRevision || this.#pin?.revision === keptRevision) return;
    const pin = history.pin(keptRevision);
    this.#pin?.release();
    this.#pin = pin;
  }
}
