import { assert } from "../../base/assert.ts";
import { WATCH_BLOCK_SIZE_MAX } from "./limits.ts";
import type { Batch, EventCache } from "./batch.ts";
import type { WatchedStore } from "./watched_store.ts";
import { InterestIndex } from "./interest_index.ts";
import { LargeResponse } from "./large_response.ts";
import { OpenMessages } from "./open_messages.ts";
import { SELECT_PREVIOUS } from "./selection.ts";
import { type Watcher, WatcherState } from "./watcher.ts";

/**
 * The memory limit for values loaded from the disk. Above it, an event's value is not read when its response is queued,
 * but only when it is sent.
 */
const WATCH_LOADED_SIZE_MAX = 64 << 20;

/** All watchers, counted and indexed by key, and the changes from one of their states to another. */
export class Registry {
  history: WatchedStore;
  readonly index: InterestIndex;
  readonly openMessages: OpenMessages = new OpenMessages(this);
  /** Watchers that still get events. */
  watcherCount = 0;
  /** The number of unsynced watchers. */
  slowCount = 0;

  constructor(history: WatchedStore, hashSeed: number) {
    this.history = history;
    this.index = new InterestIndex(hashSeed);
  }

  /** Registers a new watcher, which is in no list yet. It counts as slow until it is synced. */
  add(watcher: Watcher): void {
    if ((watcher.selection & SELECT_PREVIOUS) !== 0) watcher.interest.previousCount++;
    this.watcherCount++;
    this.slowCount++;
    watcher.client.behindCount++;
  }

  /** Unregisters a watcher, which must be in no list. It gets no more events. */
  forget(watcher: Watcher): void {
    if ((watcher.selection & SELECT_PREVIOUS) !== 0) watcher.interest.previousCount--;
    this.index.release(watcher.interest);
    this.watcherCount--;
    this.slowCount--;
    assert(this.slowCount >= 0, "a watcher is forgotten once");
  }

  /** Marks a watcher as synced. It must be in no list, and have all events up to the current revision. */
  sync(watcher: Watcher): void {
    watcher.state = WatcherState.SYNCED;
    watcher.interest.synced.add(watcher);
    watcher.client.behindCount--;
    this.slowCount--;
  }

  /** Removes a watcher from the synced watchers of its key or range, and counts it as unsynced. */
  unsync(watcher: Watcher): void {
    assert(watcher.state === WatcherState.SYNCED, "only a synced watcher falls behind");
    watcher.interest.synced.remove(watcher);
    watcher.client.behindCount++;
    this.slowCount++;
  }

  /**
   * Pauses a watcher whose client's outbox (its response queue) is full, until half of the outbox is free again. The
   * watcher must not be in any WatcherList.
   */
  park(watcher: Watcher): void {
    watcher.state = WatcherState.PARKED;
    watcher.client.parked.add(watcher);
    watcher.client.outbox.isWaitedFor = true;
  }

  unpark(watcher: Watcher): void {
    assert(watcher.state === WatcherState.PARKED, "only a parked watcher is resumed");
    const { parked, resuming } = watcher.client;
    (resuming.first === watcher ? resuming : parked).remove(watcher);
  }

  /** Cancels a watcher whose next revision was compacted, and tells its client. The watcher must be in no list. */
  cancelCompacted(watcher: Watcher): void {
    const { compactRevision } = this.history;
    watcher.client.outbox.control(watcher.id, 0, { canceled: true, compactRevision });
    this.forget(watcher);
    watcher.state = WatcherState.COMPACTED;
  }

  /**
   * Queues the events of a batch that a watcher wants, if any. Returns false, and queues nothing, if the outbox is
   * full. `cache` holds the events of the revision being published.
   */
  deliver(watcher: Watcher, batch: Batch, revision: number, cache: EventCache | undefined): boolean {
    assert(watcher.state < WatcherState.COMPACTED, "a watcher that has ended gets no event");
    const { selection, client } = watcher;
    if (watcher.minRevision > batch.lastMain) return true;
    const mark = batch.markAt(this.history, watcher.minRevision);
    if (batch.eventCount(selection, mark) === 0) return true;
    if (!client.outbox.hasRoom) return false;
    watcher.isProgressDue = false;
    const isLarge = batch.size(selection, mark) > WATCH_BLOCK_SIZE_MAX ||
      (this.history.loadedSize > WATCH_LOADED_SIZE_MAX && !batch.isInMemory(this.history, selection));
    const response = isLarge
      ? new LargeResponse(this.history, this.openMessages, watcher, batch, mark, revision, cache)
      : batch.block(this.history, selection, mark, revision, cache);
    client.outbox.push(response, watcher);
    return true;
  }
}
