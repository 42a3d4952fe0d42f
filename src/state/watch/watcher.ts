/** The watchers, and what they refer to: the client that gets the events, and the key or range that is watched. */

import { assert } from "../../base/assert.ts";
import type { Batch } from "./batch.ts";
import type { Outbox } from "./outbox.ts";
import { WatcherIds } from "./watcher_ids.ts";

/**
 * The bytes that a watcher, without its keys, is charged against its client's memory budget. A watcher that would
 * exceed the budget is refused.
 */
export const WATCHER_COST = 512;

export const WatcherState = {
  /** Served as revisions are published. */
  SYNCED: 0,
  /** Behind: waits for a sweep through the history. */
  LATE: 1,
  /** Behind: served by a sweep. */
  SWEPT: 2,
  /** Behind, and its client's outbox is full: waits for space. */
  PARKED: 3,
  /** The watcher's revision was compacted, and its client was told. As in etcd, its ID stays in use until a cancel. */
  COMPACTED: 4,
  /** Cancelled, or its stream is closed. */
  CLOSED: 5,
} as const;
export type WatcherState = typeof WatcherState[keyof typeof WatcherState];

/** The layout of `Watcher.bits`: five flag bits, then 8 bits each for `state`, `level` and `selection`. */
const WANTS_FRAGMENTS = 1;
const WANTS_PROGRESS = 2;
const IS_PROGRESS_DUE = 4;
const IS_ABORTED = 8;
const IS_SUSPENDED = 16;
const STATE_SHIFT = 5;
const LEVEL_SHIFT = 13;
const SELECTION_SHIFT = 21;

/**
 * One watcher. There may be very many, so it keeps nothing per event and allocates no further objects. Two things
 * reduce it from 160 to 80 bytes. Its small fields are packed into `bits`, and all fields use `declare`: JavaScriptCore
 * stores properties that the constructor assigns inline, but puts class fields beyond the sixth into a second
 * allocation.
 */
export class Watcher {
  declare readonly client: Client;
  declare readonly interest: Interest;
  /** The watch ID: a number if it is a non-negative safe integer, and otherwise a bigint. */
  declare readonly id: number | bigint;
  /** The approximate bytes of memory that the watcher takes, including its key. */
  declare readonly cost: number;
  /**
   * The watcher has had, or does not want, all events below this revision. This is only a lower bound: the
   * `Publication` or `Sweep` that serves the watcher tracks its exact progress.
   */
  declare minRevision: number;
  // The links of the doubly linked `WatcherList` that the watcher is in.
  declare next: Watcher | undefined;
  declare previous: Watcher | undefined;
  declare private bits: number;

  constructor(
    client: Client,
    interest: Interest,
    id: number | bigint,
    selection: number,
    wantsFragments: boolean,
    wantsProgress: boolean,
    cost: number,
    minRevision: number,
  ) {
    this.client = client;
    this.interest = interest;
    this.id = id;
    this.cost = cost;
    this.minRevision = minRevision;
    this.next = undefined;
    this.previous = undefined;
    this.bits = (wantsFragments ? WANTS_FRAGMENTS : 0) | (wantsProgress ? WANTS_PROGRESS : 0) | IS_PROGRESS_DUE |
      WatcherState.CLOSED << STATE_SHIFT | selection << SELECTION_SHIFT;
  }

  get selection(): number {
    return this.bits >> SELECTION_SHIFT;
  }

  get wantsFragments(): boolean {
    return (this.bits & WANTS_FRAGMENTS) !== 0;
  }

  get wantsProgress(): boolean {
    return (this.bits & WANTS_PROGRESS) !== 0;
  }

  /** Nothing was sent since the last tick of the progress interval. */
  get isProgressDue(): boolean {
    return (this.bits & IS_PROGRESS_DUE) !== 0;
  }
  set isProgressDue(isDue: boolean) {
    this.bits = this.bits & ~IS_PROGRESS_DUE | (isDue ? IS_PROGRESS_DUE : 0);
  }

  /** Queued responses must not be sent, because a compaction removed one of them or the client has lost access. */
  get isAborted(): boolean {
    return (this.bits & IS_ABORTED) !== 0;
  }
  set isAborted(isAborted: boolean) {
    this.bits = this.bits & ~IS_ABORTED | (isAborted ? IS_ABORTED : 0);
  }

  /** See `Recipient`. A suspended watcher's responses are still queued, but the outbox drops them. */
  get isSuspended(): boolean {
    return (this.bits & IS_SUSPENDED) !== 0;
  }
  set isSuspended(isSuspended: boolean) {
    this.bits = this.bits & ~IS_SUSPENDED | (isSuspended ? IS_SUSPENDED : 0);
  }

  get state(): WatcherState {
    return (this.bits >> STATE_SHIFT & 0xff) as WatcherState;
  }
  set state(state: WatcherState) {
    this.bits = this.bits & ~(0xff << STATE_SHIFT) | state << STATE_SHIFT;
  }

  /** In state LATE or SWEPT, this identifies the watcher's sweep (see CatchUp). */
  get level(): number {
    return this.bits >> LEVEL_SHIFT & 0xff;
  }
  set level(level: number) {
    this.bits = this.bits & ~(0xff << LEVEL_SHIFT) | level << LEVEL_SHIFT;
  }
}

/** Returns the approximate bytes of memory that a watcher takes. */
export function watcherCost(key: Uint8Array, rangeEnd: Uint8Array): number {
  return WATCHER_COST + key.length + rangeEnd.length;
}

/** A list threaded through the watchers themselves. A watcher is in at most one. */
export class WatcherList {
  first: Watcher | undefined = undefined;

  get isEmpty(): boolean {
    return this.first === undefined;
  }

  add(watcher: Watcher): void {
    const first = this.first;
    assert(
      watcher.next === undefined && watcher.previous === undefined && watcher !== first,
      "a watcher is in one list",
    );
    watcher.next = first;
    if (first !== undefined) first.previous = watcher;
    this.first = watcher;
  }

  remove(watcher: Watcher): void {
    const { next, previous } = watcher;
    assert(previous !== undefined || this.first === watcher, "a watcher leaves the list that it is in");
    if (previous === undefined) this.first = next;
    else previous.next = next;
    if (next !== undefined) next.previous = previous;
    watcher.next = undefined;
    watcher.previous = undefined;
  }

  /** Moves all watchers to `list`, which must be empty, in constant time. */
  moveTo(list: WatcherList): void {
    assert(list.isEmpty, "no watcher is lost by a move");
    list.first = this.first;
    this.first = undefined;
  }
}

export interface Suspension {
  /** When the watcher was suspended, in monotonic milliseconds. */
  readonly sinceMs: number;
  /** The first revision whose events were withheld from the suspended watcher, or undefined if none were. */
  missedFrom: number | undefined;
}

/** One stream's watchers and the outbox that they share. */
export class Client {
  readonly outbox: Outbox<Watcher>;
  readonly watchers = new WatcherIds<Watcher>();
  /** The approximate bytes of memory that the watchers take. */
  watchersCost = 0;
  /** Watchers that found the outbox full. */
  readonly parked = new WatcherList();
  /** Watchers that were parked and are going back to a sweep. */
  readonly resuming = new WatcherList();
  /** Watchers that are not synced. */
  behindCount = 0;
  /** Watchers that asked for progress notifications. */
  progressCount = 0;
  readonly progressIntervalMs: number;
  progressDueMs: number;
  /** The suspended watchers. Most streams never have one. */
  suspended: Map<Watcher, Suspension> | undefined = undefined;
  /** Watchers that were created for a revision to come, with that revision. */
  #waiting: Map<Watcher, number> | undefined = undefined;

  constructor(outbox: Outbox<Watcher>, progressIntervalMs: number, now: number) {
    this.outbox = outbox;
    this.progressIntervalMs = progressIntervalMs;
    this.progressDueMs = now + progressIntervalMs;
  }

  addWaiting(watcher: Watcher, startRevision: number): void {
    this.#waiting ??= new Map();
    this.#waiting.set(watcher, startRevision);
  }

  /** The watchers that began in the future, each with its start revision. Some may have reached it since. */
  get waiting(): Iterable<readonly [Watcher, number]> {
    return this.#waiting ?? [];
  }

  remove(watcher: Watcher): void {
    this.watchers.delete(watcher.id);
    this.watchersCost -= watcher.cost;
    this.#waiting?.delete(watcher);
    this.suspended?.delete(watcher);
    if (watcher.wantsProgress) this.progressCount--;
  }

  /** Returns false if the watcher was created with a future start revision that `revision` has not reached yet. */
  hasStarted(watcher: Watcher, revision: number): boolean {
    return (this.#waiting?.get(watcher) ?? 0) <= revision;
  }

  /**
   * Returns whether all watchers' start revisions have been reached. It forgets those that have, to check each once.
   */
  haveAllStarted(revision: number): boolean {
    if (this.#waiting === undefined) return true;
    for (const [watcher, startRevision] of this.#waiting) {
      if (startRevision > revision) return false;
      this.#waiting.delete(watcher);
    }
    return true;
  }
}

/** A watched key or range. All watchers of the same key or range share one Interest, whether synced or not. */
export class Interest {
  /** The watchers that are served as revisions are published. */
  readonly synced = new WatcherList();
  /** Watchers of this interest in any state that still gets events. */
  watcherCount = 0;
  /** The number of watchers that want prev_kv. */
  previousCount = 0;
  /** Events of the revision that is being published. */
  published: Batch | undefined = undefined;
  /** The head of a linked list with one item for each sweep that serves a watcher of this interest. */
  swept: SweptInterest | undefined = undefined;
  /** A single key's entry in the index, or -1 for a range. */
  entry = -1;
  /** The bounds of a range. `end` is undefined for an open-ended range, and both are for a single key. */
  readonly start: Uint8Array | undefined;
  readonly end: Uint8Array | undefined;

  constructor(start: Uint8Array | undefined, end: Uint8Array | undefined) {
    this.start = start;
    this.end = end;
  }
}

/** The state of one watched key or range in one sweep (a pass over the history for unsynced watchers). */
export class SweptInterest {
  readonly interest: Interest;
  /** The level of the sweep (see CatchUp). */
  readonly level: number;
  readonly watchers = new WatcherList();
  /** Events found and not yet given to the watchers. */
  batch: Batch | undefined = undefined;
  /** No watcher wants events below this revision. */
  minRevision: number;
  /** The index in the sweep's list of interests, or -1 after removal. */
  position: number;
  /** The next item in a linked list of the states that different sweeps keep for the same watched key or range. */
  next: SweptInterest | undefined;

  constructor(interest: Interest, level: number, minRevision: number, position: number) {
    this.interest = interest;
    this.level = level;
    this.minRevision = minRevision;
    this.position = position;
    this.next = interest.swept;
    interest.swept = this;
  }
}
