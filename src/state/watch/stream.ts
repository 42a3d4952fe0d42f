import { compareBytes, firstKey, isFromKey } from "../../base/bytes.ts";
import { rangeSpan } from "../../base/key_spans.ts";
import type { Handles } from "../../base/handles.ts";
import type { WatchCancelRequest, WatchCreateRequest } from "../../gen/fields/etcdserverpb.ts";
import { WATCH_CHORE_WATCHERS } from "./limits.ts";
import type { WatchHub } from "./hub.ts";
import type { WatchBody } from "./watch_body.ts";
import type { LentMessage } from "./lent_response.ts";
import type { OutboxOptions } from "./outbox.ts";
import { NO_WATCH_ID } from "./response.ts";
import { SELECT_NO_DELETES, SELECT_NO_PUTS, SELECT_PREVIOUS } from "./selection.ts";
import { type Client, type Watcher, WatcherState } from "./watcher.ts";

true satisfies Handles<
  WatchCreateRequest,
  "key" | "rangeEnd" | "startRevision" | "progressNotify" | "noPut" | "noDelete" | "prevKv" | "watchId" | "fragment"
>;
true satisfies Handles<WatchCancelRequest, "watchId">;

export type { WatchCreateRequest };

export interface WatchStreamOptions extends OutboxOptions {
  /** The interval between automatic progress notifications, including the stream's jitter of up to 10%. */
  readonly progressIntervalMs: number;
  /** The time at which the stream starts, in monotonic milliseconds. */
  readonly now: number;
  /** Whether the stream finds the watchers that need `finalProgress`. Default: false. */
  readonly tracksStarts?: boolean;
}

/** The result of checking a watcher's access: its events are sent, they are withheld for now, or it is cancelled. */
export type Verdict = "allow" | "suspend" | { readonly cancelReason: string };

/**
 * Decides whether a watcher of the given key range may still receive events. `suspendedMs` is how long the watcher has
 * been suspended, or 0 if it is not suspended.
 */
export type Judge = (key: Uint8Array, rangeEnd: Uint8Array, suspendedMs: number) => Verdict;

const EMPTY_RANGE = "mvcc: watcher range is empty";
const DUPLICATE_ID = "mvcc: duplicate watch ID provided on the WatchStream";
const COMPACTED = "etcdserver: mvcc: required revision has been compacted";

type WatchedRange = Pick<WatchCreateRequest, "key" | "rangeEnd">;

/**
 * One client's stream of watchers: its requests, and the responses, which wait in an outbox, in order, until `next`
 * takes them. While the outbox is full its watchers fall behind and catch up later from the history.
 */
export class WatchStream {
  readonly #hub: WatchHub;
  readonly #client: Client;
  readonly #tracksStarts: boolean;
  #nextId = 0;
  #isClosed = false;

  constructor(hub: WatchHub, options: WatchStreamOptions) {
    this.#hub = hub;
    this.#tracksStarts = options.tracksStarts ?? false;
    this.#client = hub.addClient(options, options.progressIntervalMs, options.now);
  }

  get watcherCount(): number {
    return this.#client.watchers.size;
  }

  /** The approximate bytes of memory that the stream's watchers take. */
  get watchersCost(): number {
    return this.#client.watchersCost;
  }

  get revision(): number {
    return this.#hub.revision;
  }

  get compactRevision(): number {
    return this.#hub.compactRevision;
  }

  /** Watchers that are not synced. */
  get behindCount(): number {
    return this.#client.behindCount;
  }

  /** Events given to the transports of all streams so far. */
  get sentEventCount(): number {
    return this.#hub.sentEventCount;
  }

  /** The approximate number of bytes in the outbox. */
  get queuedSize(): number {
    return this.#client.outbox.size;
  }

  /** See `Outbox.nextBlockSize`. */
  get nextBlockSize(): number {
    return this.#client.outbox.nextBlockSize;
  }

  /** Whether the outbox is over its limit. The owner then stops reading requests, since each would queue a response. */
  get isFull(): boolean {
    return this.#client.outbox.isFull;
  }

  /**
   * An event could not be read from the disk. The owner ends the stream, so that the client resumes at another member.
   */
  get hasFailed(): boolean {
    return this.#client.outbox.hasFailed;
  }

  /**
   * Creates a watcher, queues the response, and returns the watch ID unless the request is rejected. `denied` is the
   * reason, if any, why the client may not watch these keys. As in etcd, it is checked after the start revision and
   * before the range.
   */
  create(request: WatchCreateRequest, denied?: string): bigint | undefined {
    if (this.#isClosed) return undefined;
    const { startRevision } = request;
    if (startRevision < 0) return this.#reject(COMPACTED);
    if (denied !== undefined) return this.#reject(denied);
    const key = firstKey(request.key);
    const { rangeEnd } = request;
    const isOpen = isFromKey(rangeEnd);
    if (rangeEnd.length > 0 && !isOpen && compareBytes(key, rangeEnd) >= 0) return this.#reject(EMPTY_RANGE);
    const id = request.watchId === 0n ? this.#chooseId() : watcherId(request.watchId);
    if (this.#client.watchers.has(id)) return this.#reject(DUPLICATE_ID);

    // The creation is confirmed first, because adding the watcher may cancel it at once after a compaction.
    this.#client.outbox.control(id, this.#hub.revision, { created: true });
    this.#hub.addWatcher(
      this.#client,
      key,
      hubRange(rangeEnd),
      id,
      (request.prevKv ? SELECT_PREVIOUS : 0) + (request.noPut ? SELECT_NO_PUTS : 0) +
        (request.noDelete ? SELECT_NO_DELETES : 0),
      request.fragment,
      request.progressNotify,
      startRevision,
    );
    const watcher = this.#client.watchers.get(id)!;
    const { outbox } = this.#client;
    outbox.resumeRevisions?.set(watcher, startRevision || this.#hub.revision);
    if (this.#tracksStarts && startRevision === 0 && this.#hub.mayHaveJustChanged(rangeSpan(key, rangeEnd))) {
      outbox.addEarlyResumer(watcher, this.#hub.revision);
    }
    return BigInt(id);
  }

  has(watchId: bigint): boolean {
    return this.#client.watchers.has(watcherId(watchId));
  }

  /** Yields the ID and the keys of each watcher that gets events. The keys are valid until the next are yielded. */
  *ranges(): Generator<WatchedRange & { readonly id: bigint }, void> {
    for (const watcher of this.#client.watchers.values()) {
      const range = this.#hub.rangeOf(watcher);
      if (range !== undefined) yield { id: BigInt(watcher.id), ...range };
    }
  }

  /** Returns the keys of the watchers at ascending `positions`, without the cost of `ranges` for the others. */
  rangesAt(positions: readonly number[]): WatchedRange[] {
    const ranges: WatchedRange[] = [];
    let position = 0;
    let next = 0;
    for (const watcher of this.#client.watchers.values()) {
      for (; next < positions.length && positions[next] === position; next++) {
        const range = this.#hub.rangeOf(watcher);
        if (range !== undefined) ranges.push(range);
      }
      position++;
    }
    return ranges;
  }

  /** The keys of the watcher whose response is the next, if it has events. They are valid until the hub changes. */
  get nextRange(): WatchedRange | undefined {
    const watcher = this.#client.outbox.nextRecipient;
    return watcher === undefined || watcher.state === WatcherState.CLOSED ? undefined : this.#hub.rangeOf(watcher);
  }

  /** Cancels a watcher. An unknown id gets no response. */
  cancel(watchId: bigint): void {
    const id = watcherId(watchId);
    const watcher = this.#client.watchers.get(id);
    if (watcher === undefined || this.#isClosed) return;
    this.#hub.dropWatcher(watcher);
    this.#client.outbox.control(id, this.#hub.revision, { canceled: true });
  }

  /** See `WatchHub.cancelForeign`. */
  cancelForeign(isForeign: (startRevision: number) => boolean): void {
    this.#hub.cancelForeign(this.#client, isForeign);
  }

  /**
   * Applies a verdict to every watcher, in steps. What is queued for a watcher that is suspended or cancelled is not
   * sent. A suspended watcher that is allowed again gets everything that was withheld, from the history.
   */
  *review(judge: Judge, nowMs: number): Generator<undefined, void> {
    const client = this.#client;
    let count = 0;
    for (const watcher of client.watchers.values()) {
      if (this.#isClosed) return;
      const range = this.#hub.rangeOf(watcher);
      const sinceMs = client.suspended?.get(watcher)?.sinceMs ?? nowMs;
      const verdict = range && judge(range.key, range.rangeEnd, nowMs - sinceMs);
      if (range === undefined) client.suspended?.delete(watcher);
      else if (verdict === "allow") this.#resume(watcher, range.key, range.rangeEnd);
      else if (verdict === "suspend") this.#suspend(watcher, nowMs);
      else {
        watcher.isAborted = true;
        this.#hub.dropWatcher(watcher);
        client.outbox.control(watcher.id, this.#hub.revision, { canceled: true, ...verdict });
      }
      if (++count % WATCH_CHORE_WATCHERS === 0) yield;
    }
  }

  #suspend(watcher: Watcher, sinceMs: number): void {
    if (watcher.isSuspended) return;
    watcher.isSuspended = true;
    (this.#client.suspended ??= new Map()).set(watcher, { sinceMs, missedFrom: undefined });
  }

  #resume(watcher: Watcher, key: Uint8Array, rangeEnd: Uint8Array): void {
    if (!watcher.isSuspended) return;
    const client = this.#client;
    const { missedFrom } = client.suspended!.get(watcher)!;
    client.suspended!.delete(watcher);
    watcher.isSuspended = false;
    if (missedFrom === undefined) return;
    // Replace the watcher by one with the same ID that starts at the first missed revision. `key` and `rangeEnd` point
    // into the hub's index of watched keys, so they are copied before the old watcher is dropped.
    const { id, selection, wantsFragments, wantsProgress } = watcher;
    const start = key.slice();
    const range = hubRange(rangeEnd.slice());
    watcher.isAborted = true;
    this.#hub.dropWatcher(watcher);
    this.#hub.addWatcher(client, start, range, id, selection, wantsFragments, wantsProgress, missedFrom);
    client.outbox.earlyResumers?.replace(watcher, client.watchers.get(id)!);
  }

  /**
   * The revision up to which all watchers have their events queued. It is undefined if there are no watchers; if one is
   * behind or suspended; if the outbox is full; or while the hub publishes or restarts.
   */
  get #syncedRevision(): number | undefined {
    const { watchers, behindCount, outbox, suspended } = this.#client;
    const isSynced = watchers.size > 0 && behindCount === 0 && !outbox.isFull && !suspended?.size;
    return isSynced ? this.#hub.progressRevision : undefined;
  }

  /**
   * Queues a progress response under watch ID -1, if all watchers are synced and have reached their start revision.
   * Returns whether it did.
   */
  requestProgress(): boolean {
    const revision = this.#syncedRevision;
    if (revision === undefined || !this.#client.haveAllStarted(revision)) return false;
    this.#client.outbox.progress(revision);
    return true;
  }

  /**
   * Prepares the end of a stream with `tracksResumption`, or returns false if its watchers are not all synced. It queues
   * a progress notification for each watcher that its client would otherwise resume at a compacted revision. The others
   * get none, because a program that has not asked for progress may expect an event in every response.
   */
  prepareResumption(): boolean {
    const revision = this.#syncedRevision;
    const { watchers, outbox } = this.#client;
    if (revision === undefined) return false;
    for (const watcher of watchers.values()) {
      const wouldBeCompacted = (outbox.resumeRevisions!.get(watcher) ?? 0) < this.#hub.compactRevision;
      if (wouldBeCompacted && watcher.state === WatcherState.SYNCED) {
        outbox.push(outbox.controlMessage(watcher.id, revision, {}), watcher);
      }
    }
    return true;
  }

  /**
   * Yields the progress that keeps the client from resuming a watcher before its start: see `EarlyResumers`. The owner
   * sends it instead of the queued responses, and then ends the stream.
   */
  finalProgress(): Iterable<Uint8Array> {
    return this.#client.outbox.finalProgress(this.#client.watchers.values());
  }

  /**
   * Takes the oldest response: a message, valid until the next call on any stream, or the body of a large one;
   * undefined when there is none. To be called while the transport accepts more. Watchers that found the outbox full
   * continue once half of it was taken; `hub.hasWork` says that a step is to be made for them.
   */
  next(): Uint8Array | WatchBody | undefined {
    return this.#client.outbox.next();
  }

  /** Like `next`, for a transport that has no memory for copies. See `Outbox.lend`. */
  lend(onReturned: () => void): LentMessage | WatchBody | undefined {
    return this.#client.outbox.lend(onReturned);
  }

  /** Closes the stream after its client has gone. Nothing more is queued or sent. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#hub.removeClient(this.#client);
  }

  #reject(reason: string): undefined {
    this.#client.outbox.control(NO_WATCH_ID, this.#hub.revision, {
      created: true,
      canceled: true,
      cancelReason: reason,
    });
  }

  #chooseId(): number {
    while (this.#client.watchers.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }
}

function hubRange(rangeEnd: Uint8Array): "key" | "from_key" | Uint8Array {
  return rangeEnd.length === 0 ? "key" : isFromKey(rangeEnd) ? "from_key" : rangeEnd;
}

/** Watch ids in the form in which they are map keys. */
function watcherId(id: bigint): number | bigint {
  return id >= 0n && id <= BigInt(Number.MAX_SAFE_INTEGER) ? Number(id) : id;
}
