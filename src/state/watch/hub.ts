import { EMPTY_BYTES } from "../../base/bytes.ts";
import { includes, type KeySpan } from "../../base/key_spans.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import { RecordView } from "../mvcc/mod.ts";
import { WATCH_CHORE_WATCHERS } from "./limits.ts";
import { CatchUp } from "./catch_up.ts";
import type { WatchedStore } from "./watched_store.ts";
import type { InterestIndex } from "./interest_index.ts";
import { Outbox, type OutboxOptions, Output } from "./outbox.ts";
import { Publication } from "./publication.ts";
import { Registry } from "./registry.ts";
import { Client, Watcher, watcherCost, WatcherState } from "./watcher.ts";

/** The most rows that `mayHaveJustChanged` compares. That is the default limit of operations in a transaction. */
const COMPARED_ROWS_MAX = 128;

/** All watchers of one store. See mod.ts. */
export class WatchHub {
  readonly #registry: Registry;
  readonly #publication: Publication;
  #catchUp: CatchUp;
  readonly #output = new Output();
  readonly #clients = new Set<Client>();
  /** Work that visits all watchers of a client, some in each step. */
  readonly #chores: Generator<undefined, void>[] = [];
  /** After a restore, this job moves all watchers to the new CatchUp. Nothing is published until it is done. */
  #restart: Generator<undefined, void> | undefined = undefined;
  #former: CatchUp | undefined = undefined;
  /** The clients that have ever asked for progress notifications. A tick visits no others. */
  readonly #notified = new Set<Client>();
  #tickMs = 0;

  /** `hashSeed` can be any number. It keeps clients from choosing keys that collide in the hash table. */
  constructor(history: WatchedStore, hashSeed = 0) {
    this.#registry = new Registry(history, hashSeed);
    this.#publication = new Publication(this.#registry, this.#output);
    this.#catchUp = new CatchUp(this.#registry);
  }

  // --- for the metrics

  get streamCount(): number {
    return this.#clients.size;
  }

  /** Watchers that still get events. */
  get watcherCount(): number {
    return this.#registry.watcherCount;
  }

  /** The number of unsynced watchers. */
  get slowWatcherCount(): number {
    return this.#registry.slowCount;
  }

  /** The approximate number of revisions by which the slowest watcher is behind. */
  get lag(): number {
    if (this.slowWatcherCount === 0) return 0;
    let position = this.#catchUp.position;
    for (const { parked } of this.#clients) position = Math.min(position, parked.first?.minRevision ?? Infinity);
    return position === Infinity ? 0 : Math.max(0, this.revision + 1 - position);
  }

  /** Bytes queued in all outboxes. */
  get queuedSize(): number {
    return this.#output.queuedSize;
  }

  /** Events given to transports so far. */
  get sentEventCount(): number {
    return this.#output.sentEventCount;
  }

  get queuedEventCount(): number {
    return this.#output.queuedEventCount;
  }

  // --- for the member's loop

  /**
   * Queues the events of one committed transaction, the rows [firstRow, endRow), for the synced watchers of their keys.
   * Work that exceeds `budget` is left to `step`.
   */
  publish(firstRow: number, endRow: number, budget = JOB_STEP_BUDGET): void {
    this.#publication.add(firstRow, endRow);
    if (this.#publication.hasWork) this.#publication.step(this.#restart === undefined ? budget : 0);
  }

  /** Whether the hub has pending work, for which the caller must call `step`. */
  get hasWork(): boolean {
    return this.#publication.hasWork || this.#restart !== undefined || this.#chores.length > 0 ||
      this.#catchUp.hasWork || this.#registry.openMessages.hasWork;
  }

  /**
   * Does pending work for about `budget` units of 0.2 to 1 microseconds. It publishes events to synced watchers first,
   * and then lets unsynced ones catch up. Returns whether there is more to do before the next `flush`.
   */
  step(budget: number): boolean {
    this.#registry.openMessages.step();
    if (this.#restart !== undefined) {
      this.#restart.next();
      return this.hasWork;
    }
    const left = this.#publication.hasWork ? budget / 2 + this.#publication.step(budget / 2) : budget;
    const chore = this.#chores.shift();
    if (chore !== undefined) this.#run(chore);
    // Catching up waits until the outboxes are flushed. A sweep would find them full, park their watchers, and have to
    // visit the same rows for them again.
    if (left > 0 && !this.#output.hasReady) this.#catchUp.step(left);
    return this.hasWork && (!this.#output.hasReady || this.#publication.hasWork);
  }

  /**
   * Lets the owners of streams with queued responses take them. To be called after `publish`, `step` and `tick`.
   * Returns whether some of them are left for a later event-loop iteration.
   */
  flush(): boolean {
    return this.#output.flush();
  }

  /** Queues the automatic progress notifications that are due. To be called about every 100 ms. */
  tick(now: number): void {
    this.#tickMs = now;
    // Send none while a revision is being published. Only some watchers have its events, so no revision is right for
    // all.
    if (this.progressRevision === undefined) return;
    for (const client of this.#notified) {
      if (client.progressDueMs > now) continue;
      client.progressDueMs += client.progressIntervalMs;
      if (client.progressDueMs <= now) client.progressDueMs = now + client.progressIntervalMs;
      if (client.progressCount > 0) this.#run(this.#notifyProgress(client));
    }
  }

  /**
   * A snapshot has replaced the store: every watcher catches up from the last revision it was sent. Large responses
   * that are queued or being sent continue with the old store's rows.
   */
  restore(history: WatchedStore): void {
    while (this.#restart?.next().done === false);
    const owedFrom = this.#publication.revision + 1;
    this.#registry.history = history;
    this.#registry.openMessages.onStoreReplaced();
    this.#publication.reset();
    this.#former = this.#catchUp;
    this.#catchUp = new CatchUp(this.#registry, this.#former);
    this.#restart = this.#restartAll(this.#former, owedFrom);
    this.#restart.next();
  }

  // --- for streams

  get revision(): number {
    return this.#registry.history.revision;
  }

  get compactRevision(): number {
    return this.#registry.history.compactRevision;
  }

  /**
   * The revision that progress notifications report: all synced watchers have every event up to it queued, and none
   * after it. Undefined while a revision is being published.
   */
  get progressRevision(): number | undefined {
    return this.#publication.hasWork || this.#restart !== undefined ? undefined : this.#publication.revision;
  }

  addClient(options: OutboxOptions, progressIntervalMs: number, now: number): Client {
    const outbox = new Outbox<Watcher>(this.#output, options, {
      onRoom: () => this.#catchUp.resume(client),
      onCompacted: (watcher) => this.#compactWatcher(watcher),
      onWithheld: (watcher, revision) => {
        const suspension = client.suspended?.get(watcher);
        if (suspension !== undefined) suspension.missedFrom ??= revision;
      },
    });
    const client: Client = new Client(outbox, progressIntervalMs, now);
    this.#clients.add(client);
    return client;
  }

  /** The client is gone. Its watchers get nothing from now on; they are removed in steps. */
  removeClient(client: Client): void {
    client.outbox.close();
    this.#clients.delete(client);
    this.#notified.delete(client);
    this.#run(this.#dropAll(client));
  }

  /** Adds a watcher. Depending on `range`, it watches `key` alone, all keys from `key` on, or [key, range). */
  addWatcher(
    client: Client,
    key: Uint8Array,
    range: "key" | "from_key" | Uint8Array,
    id: number | bigint,
    selection: number,
    wantsFragments: boolean,
    wantsProgress: boolean,
    startRevision: number,
  ): void {
    const { index, history } = this.#registry;
    const interest = range === "key"
      ? index.takeKey(key)
      : index.takeRange(key, range === "from_key" ? undefined : range);
    const { revision } = history;
    // Revisions committed before the first watcher need no publishing.
    if (this.#registry.watcherCount === 0 && !this.#publication.hasWork) this.#publication.revision = revision;
    const isSynced = startRevision === 0 || startRevision > revision;
    const minRevision = isSynced ? Math.max(startRevision, revision + 1) : startRevision;
    const cost = watcherCost(key, typeof range === "string" ? EMPTY_BYTES : range);
    const watcher = new Watcher(client, interest, id, selection, wantsFragments, wantsProgress, cost, minRevision);
    client.watchers.add(watcher);
    client.watchersCost += cost;
    if (wantsProgress) this.#addProgress(client);
    if (startRevision > revision) client.addWaiting(watcher, startRevision);
    this.#registry.add(watcher);
    if (isSynced) this.#registry.sync(watcher);
    else this.#catchUp.add(watcher);
  }

  /** Returns a watcher's range as in a WatchCreateRequest, or undefined if a compaction has ended the watcher. */
  rangeOf({ state, interest }: Watcher): ReturnType<InterestIndex["rangeOf"]> | undefined {
    return state === WatcherState.COMPACTED ? undefined : this.#registry.index.rangeOf(interest);
  }

  /** Whether the newest revision has changed a key in `span`. A large revision is assumed to have. */
  mayHaveJustChanged(span: KeySpan): boolean {
    const { history } = this.#registry;
    const view = new RecordView();
    let row = history.rowAtOrAfter(history.revision);
    for (let count = 0; row < history.endRow && count < COMPARED_ROWS_MAX; row = history.nextRow(row), count++) {
      history.readHead(row, view);
      if (includes([span], view.bytes.subarray(view.keyStart, view.keyEnd))) return true;
    }
    return row < history.endRow;
  }

  /** Removes a cancelled watcher. */
  dropWatcher(watcher: Watcher): void {
    if (watcher.state !== WatcherState.COMPACTED) this.#retire(watcher);
    watcher.client.behindCount--;
    watcher.state = WatcherState.CLOSED;
    watcher.client.remove(watcher);
  }

  /** Cancels as compacted, in steps, the client's watchers of a future revision that `isForeign` selects. */
  cancelForeign(client: Client, isForeign: (startRevision: number) => boolean): void {
    this.#run(this.#cancelForeign(client, isForeign));
  }

  *#cancelForeign(client: Client, isForeign: (startRevision: number) => boolean): Generator<undefined, void> {
    let count = 0;
    for (const [watcher, startRevision] of client.waiting) {
      if (!this.#clients.has(client)) return;
      if (watcher.state !== WatcherState.COMPACTED && isForeign(startRevision)) {
        this.#retire(watcher);
        watcher.state = WatcherState.COMPACTED;
        // Clients recognize a compaction by a revision above 0.
        client.outbox.control(watcher.id, 0, { canceled: true, compactRevision: Math.max(1, this.compactRevision) });
      }
      if (++count % WATCH_CHORE_WATCHERS === 0) yield;
    }
  }

  /**
   * Ends a watcher whose queued response lost its rows to a compaction. Returns the cancel message, or undefined if the
   * watcher has already ended.
   */
  #compactWatcher(watcher: Watcher): Uint8Array | undefined {
    if (watcher.state === WatcherState.COMPACTED || watcher.state === WatcherState.CLOSED) return undefined;
    this.#retire(watcher);
    watcher.state = WatcherState.COMPACTED;
    const { compactRevision } = this.#registry.history;
    return watcher.client.outbox.controlMessage(watcher.id, 0, { canceled: true, compactRevision });
  }

  /**
   * Counts one more watcher that wants progress notifications. As in etcd, their intervals count from the start of the
   * stream.
   */
  #addProgress(client: Client): void {
    client.progressCount++;
    if (this.#notified.has(client)) return;
    const passedCount = Math.ceil((this.#tickMs - client.progressDueMs) / client.progressIntervalMs);
    if (passedCount > 0) client.progressDueMs += passedCount * client.progressIntervalMs;
    this.#notified.add(client);
  }

  /** Takes a watcher out of whatever list it is in, and out of the index. */
  #retire(watcher: Watcher): void {
    if (watcher.state === WatcherState.SYNCED) {
      this.#publication.leave(watcher);
      this.#registry.unsync(watcher);
    } else if (watcher.state === WatcherState.PARKED) this.#registry.unpark(watcher);
    else (this.#former?.has(watcher) === true ? this.#former : this.#catchUp).remove(watcher);
    this.#registry.forget(watcher);
  }

  #run(chore: Generator<undefined, void>): void {
    if (chore.next().done !== true) this.#chores.push(chore);
  }

  *#restartAll(former: CatchUp, owedFrom: number): Generator<undefined, void> {
    let count = 0;
    for (let watcher = former.release(); watcher !== undefined; watcher = former.release()) {
      this.#catchUp.add(watcher);
      if (++count % WATCH_CHORE_WATCHERS === 0) yield;
    }
    for (const client of this.#clients) {
      for (const watcher of client.watchers.values()) {
        if (++count % WATCH_CHORE_WATCHERS === 0) yield;
        if (watcher.state !== WatcherState.SYNCED) continue;
        this.#registry.unsync(watcher);
        watcher.minRevision = Math.max(watcher.minRevision, owedFrom);
        this.#catchUp.add(watcher);
      }
    }
    this.#former = undefined;
    this.#restart = undefined;
  }

  *#dropAll(client: Client): Generator<undefined, void> {
    let count = 0;
    for (const watcher of client.watchers.values()) {
      this.dropWatcher(watcher);
      if (++count % WATCH_CHORE_WATCHERS === 0) yield;
    }
  }

  /** Queues a progress notification for each synced watcher that wants one and had no event in the last interval. */
  *#notifyProgress(client: Client): Generator<undefined, void> {
    let count = 0;
    for (const watcher of client.watchers.values()) {
      if (++count % WATCH_CHORE_WATCHERS === 0) yield;
      if (!watcher.wantsProgress) continue;
      while (this.progressRevision === undefined) yield;
      const revision = this.progressRevision;
      const isSynced = watcher.state === WatcherState.SYNCED && client.hasStarted(watcher, revision);
      if (watcher.isProgressDue && isSynced && client.outbox.hasRoom) {
        client.outbox.push(client.outbox.controlMessage(watcher.id, revision, {}), watcher);
      }
      watcher.isProgressDue = true;
    }
  }
}
