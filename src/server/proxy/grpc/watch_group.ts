/**
 * All watchers whose calls carry the same headers share one stream to the cluster, and on it equal watchers share one
 * watcher of the cluster, a feed. Each begins with a feed of its own, so that the cluster itself judges and responds to it; once
 * it has been sent as much as an equal one, the two become one. A watcher of old revisions thus never holds up the others.
 */

import { Backoff } from "../../../base/backoff.ts";
import { latin1 } from "../../../base/bytes.ts";
import { CLIENT_RETRY_MS } from "../../../base/limits.ts";
import { WireError } from "../../../base/varint.ts";
import { type CallListener, EtcdError, type TransportCall } from "../../../client/mod.ts";
import { type Init, Watch, WatchCreateRequest, type WatchRequest } from "../../../client/messages/mod.ts";
import type { Timer } from "../../../io/clock.ts";
import type { HttpField } from "../../../io/net.ts";
import type { Translation } from "./forward.ts";
import { type Creation, ProgressRequests } from "./progress_requests.ts";
import type { Upstream } from "./upstream.ts";
import { CALL_PATIENCE_MS, type UpstreamMember } from "./upstream_member.ts";
import { readWatchMessage, SharedResponse, type WatchMessage } from "./watch_message.ts";

/** Milliseconds between two requests whether all watches have been sent everything: at first, and at most. */
const PROXY_PROGRESS_MS = 100, PROXY_PROGRESS_MS_MAX = 10_000;
/**
 * Milliseconds for which an established stream waits for a failing member. It outlasts a pause or a defragmentation, since a
 * move ends the watchers whose position is compacted, or whose token has expired, as a lost connection does.
 */
const WATCH_PATIENCE_MS = 15_000;

/** What is watched, and how: equal for watchers that are sent the same events. */
export interface WatchedRange {
  readonly id: string;
  readonly request: WatchCreateRequest;
}

export function watchedRange(created: WatchCreateRequest): WatchedRange {
  const request = { ...created, start_revision: 0n, watch_id: 0n, progress_notify: false };
  return { id: latin1(WatchCreateRequest.encode(request)), request };
}

/** A watcher of a client. Its methods may remove it, and others, from the group. */
export interface ProxyWatcher {
  readonly range: WatchedRange;
  /** The first revision that it may be sent; 0: not known before the cluster has created it. */
  next: number;
  /** The cluster has created it, perhaps again after a lost connection. */
  created(message: WatchMessage): void;
  /** The cluster refuses it, or ends it. The group has forgotten it. */
  ended(message: WatchMessage): void;
  /**
   * Events, or none: a sign of progress. False: its client has no space now. The group then forgets it, and it is to be added
   * again. That is not possible within a revision, where `isRest`.
   */
  deliver(message: WatchMessage, response: SharedResponse, isRest: boolean): boolean;
  /** Nothing more can be had from the cluster. The group has forgotten it. */
  failed(error: EtcdError): void;
}

/** Waits for a revision up to which everything was sent. */
export interface ProgressListener {
  /** False: not everything was sent to its watchers; it keeps waiting. */
  progressed(message: WatchMessage): boolean;
}

/** One watcher of the cluster. */
interface Feed {
  readonly id: number;
  readonly range: WatchedRange;
  readonly watchers: Set<ProxyWatcher>;
  /** The first revision that the member has not sent all of. */
  next: number;
  /** Undefined until the member has responded to its creation. */
  creation: Creation | undefined;
  /** The member has sent everything that there was. */
  isSynced: boolean;
  /** The rest of a revision is still to come. */
  isCut: boolean;
}

/** The id of messages that are for no watcher alone. */
const NO_WATCHER = -1;

export interface WatchGroupOptions {
  readonly upstream: Upstream;
  readonly headers: readonly HttpField[];
  readonly translation: Translation;
}

export class WatchGroup implements CallListener {
  readonly #options: WatchGroupOptions;
  readonly #feeds = new Map<number, Feed>();
  readonly #feedOf = new Map<ProxyWatcher, Feed>();
  /** By range: the feed that others join. */
  readonly #heads = new Map<string, Feed>();
  readonly #waiting = new Set<ProgressListener>();
  #nextId = 1;
  /** Undefined: there is no stream now. */
  #call: TransportCall | undefined;
  #member: UpstreamMember | undefined;
  /** A member confirms creations in their order. */
  #pendingFeeds: { readonly feed: Feed; readonly earlierCount: number }[] = [];
  #progressRequests = new ProgressRequests();
  #retry: Timer | undefined;
  readonly #backoff = new Backoff(CLIENT_RETRY_MS, 40 * CLIENT_RETRY_MS);
  #progress: Timer | undefined;
  #progressDelayMs = PROXY_PROGRESS_MS;
  /** The newest header that the cluster has sent. */
  header: Uint8Array = new Uint8Array(0);
  /** Events that were not asked for once more, since a feed had several watchers. */
  sharedEventCount = 0;
  patienceMs: number = CALL_PATIENCE_MS;

  constructor(options: WatchGroupOptions) {
    this.#options = options;
  }

  /** Watchers that need no watcher of the cluster for themselves. */
  get sharingCount(): number {
    return Math.max(0, this.#feedOf.size - this.#feeds.size);
  }

  /** Its stream waits for a member that fails, so a new watcher would wait too. */
  get isStalled(): boolean {
    return this.#call !== undefined && this.#options.upstream.avoids(this.#member!);
  }

  add(watcher: ProxyWatcher): void {
    const { range, next } = watcher;
    // The member would end the stream that others share.
    const tooLarge = this.#options.upstream.sizeError(range.id.length);
    if (tooLarge !== undefined) return watcher.failed(tooLarge);
    const id = this.#nextId++;
    const feed = { id, range, next, watchers: new Set([watcher]), creation: undefined, isSynced: false, isCut: false };
    this.#feeds.set(id, feed);
    this.#feedOf.set(watcher, feed);
    if (this.#call !== undefined) this.#create(feed);
    else if (this.#retry === undefined) this.#open();
  }

  remove(watcher: ProxyWatcher): void {
    const feed = this.#feedOf.get(watcher);
    if (feed === undefined) return;
    this.#feedOf.delete(watcher);
    feed.watchers.delete(watcher);
    // The response to a creation must find its feed.
    if (feed.watchers.size === 0 && (feed.creation !== undefined || this.#call === undefined)) this.#drop(feed);
  }

  /** Whether the watcher has been sent all its events up to `revision`, and may resume from there. */
  hasSent(watcher: ProxyWatcher, revision: number): boolean {
    const feed = this.#feedOf.get(watcher);
    return feed?.creation !== undefined && feed.next > revision && watcher.next <= revision + 1;
  }

  awaitProgress(listener: ProgressListener): void {
    this.#waiting.add(listener);
    this.#seekProgress();
  }

  forget(listener: ProgressListener): void {
    this.#waiting.delete(listener);
  }

  // --- The stream.

  #open(): void {
    this.#retry = undefined;
    const { upstream, headers } = this.#options;
    this.#pendingFeeds = [];
    this.patienceMs = CALL_PATIENCE_MS;
    this.#progressRequests = new ProgressRequests();
    this.#member = upstream.next();
    this.#call = this.#member.open(Watch.watch.path, headers, this);
    for (const feed of this.#feeds.values()) this.#create(feed);
  }

  #create(feed: Feed): void {
    this.#pendingFeeds.push({ feed, earlierCount: this.#progressRequests.sentCount });
    this.#send({
      create_request: {
        ...feed.range.request,
        start_revision: BigInt(feed.next),
        watch_id: BigInt(feed.id),
        progress_notify: true,
      },
    });
  }

  #send(request: Init<WatchRequest>): void {
    this.#call?.send(this.#options.translation.request(Watch.watch.request.encode(request)));
  }

  onEnd(error: EtcdError | undefined): void {
    const { upstream } = this.#options;
    this.#call = undefined;
    this.#heads.clear();
    upstream.noteInterruption();
    for (const feed of [...this.#feeds.values()]) {
      // Who has half of a revision cannot be sent the rest of it alone.
      if (feed.isCut || (error !== undefined && !this.#canResume(error))) {
        this.#fail(feed, error ?? new EtcdError("UNAVAILABLE", "the connection to the member was lost"));
      } else if (feed.watchers.size === 0) this.#drop(feed);
      feed.creation = undefined;
      feed.isSynced = false;
    }
    if (this.#feeds.size === 0) return;
    this.#retry = upstream.clock.after(this.#backoff.next(), () => this.#open());
  }

  #canResume({ reason, status }: EtcdError): boolean {
    const needsLeader = this.#options.headers.some(([name]) => name === "hasleader");
    if (needsLeader && (reason === "NO_LEADER" || this.#options.upstream.isCutOff)) return false;
    return status === "UNAVAILABLE" || status === "INTERNAL";
  }

  #fail(feed: Feed, error: EtcdError): void {
    const watchers = [...feed.watchers];
    this.#forgetWatchers(feed);
    this.#drop(feed);
    for (const watcher of watchers) watcher.failed(error);
  }

  #forgetWatchers(feed: Feed): void {
    for (const watcher of feed.watchers) this.#feedOf.delete(watcher);
    feed.watchers.clear();
  }

  /** Takes leave of a feed without watchers. */
  #drop(feed: Feed): void {
    if (!this.#feeds.delete(feed.id)) return;
    if (this.#heads.get(feed.range.id) === feed) this.#heads.delete(feed.range.id);
    if (feed.creation !== undefined) this.#send({ cancel_request: { watch_id: BigInt(feed.id) } });
    if (this.#feeds.size > 0) return;
    this.#call?.cancel();
    this.#call = undefined;
    this.#retry?.cancel();
    this.#retry = undefined;
    this.#progress?.cancel();
    this.#progress = undefined;
  }

  // --- What the cluster sends.

  onMessage(bytes: Uint8Array): void {
    let message: WatchMessage;
    try {
      message = readWatchMessage(this.#options.translation.response(bytes));
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#call?.cancel();
      return this.onEnd(new EtcdError("INTERNAL", `the member has sent a malformed response: ${error.message}`));
    }
    this.#backoff.reset();
    this.patienceMs = WATCH_PATIENCE_MS;
    this.header = message.header;
    if (message.isCreated) return this.#created(message);
    if (message.watchId === NO_WATCHER) return this.#progressed(message);
    const feed = this.#feeds.get(message.watchId);
    if (feed === undefined) return;
    if (message.isCanceled) this.#ended(feed, message);
    else this.#deliver(feed, message);
  }

  #created(message: WatchMessage): void {
    const pending = this.#pendingFeeds.shift();
    if (pending === undefined) return;
    const { feed, earlierCount } = pending;
    if (message.isCanceled) return this.#ended(feed, message);
    feed.creation = { earlierCount, revision: message.revision };
    if (feed.watchers.size === 0) return this.#drop(feed);
    if (feed.next === 0) feed.next = message.revision + 1;
    feed.isSynced = feed.next > message.revision;
    for (const watcher of [...feed.watchers]) {
      if (watcher.next === 0) watcher.next = feed.next;
      watcher.created(message);
    }
    if (feed.isSynced) this.#join(feed);
    else this.#seekProgress();
  }

  #ended(feed: Feed, message: WatchMessage): void {
    const watchers = [...feed.watchers];
    this.#forgetWatchers(feed);
    feed.creation = undefined;
    // The feed's position may be compacted, and not that of a watcher which has joined it later.
    const { ended = [], ahead = [] } = Object.groupBy(watchers, ({ next }) => next > feed.next ? "ahead" : "ended");
    for (const watcher of ahead) this.add(watcher);
    this.#drop(feed);
    for (const watcher of ended) watcher.ended(message);
  }

  #deliver(feed: Feed, message: WatchMessage): void {
    const { next, isCut } = feed;
    const { revision, lastRevision, isFragment } = message;
    feed.isCut = isFragment;
    if (lastRevision === 0) feed.next = Math.max(next, revision + 1);
    else feed.next = isFragment ? lastRevision : lastRevision + 1;
    if (feed.next > revision) feed.isSynced = true;
    if (lastRevision > 0) this.sharedEventCount += feed.watchers.size - 1;
    const response = new SharedResponse(message.body);
    for (const watcher of feed.watchers) {
      if (watcher.deliver(message, response, isCut)) continue;
      feed.watchers.delete(watcher);
      this.#feedOf.delete(watcher);
      // The feed's earlier position may be compacted, although the watcher has missed nothing before this message.
      watcher.next = Math.max(watcher.next, message.firstRevision);
    }
    if (feed.watchers.size === 0) this.#drop(feed);
    else this.#join(feed);
  }

  /** Makes one feed of two that watch the same, if the other one has not sent more than this one. */
  #join(feed: Feed): void {
    // Its watchers may have left just now.
    if (feed.watchers.size === 0) return;
    const head = this.#heads.get(feed.range.id);
    if (head === undefined) {
      if (feed.isSynced) this.#heads.set(feed.range.id, feed);
      return;
    }
    if (head === feed || head.next > feed.next || head.isCut || feed.isCut) return;
    for (const watcher of feed.watchers) {
      watcher.next = Math.max(watcher.next, feed.next);
      head.watchers.add(watcher);
      this.#feedOf.set(watcher, head);
    }
    feed.watchers.clear();
    this.#drop(feed);
  }

  // --- Progress: the only way to learn that a quiet range has caught up.

  /**
   * Repeats the request with backoff while a client waits or feeds could merge. A member ignores it until all feeds are synced,
   * and while one starts at a future revision. After a reconnection that can last until the next write.
   */
  #seekProgress(delayMs: number = PROXY_PROGRESS_MS): void {
    if (this.#feeds.size === 0 || (this.#progress !== undefined && this.#progressDelayMs <= delayMs)) return;
    this.#progress?.cancel();
    this.#progressDelayMs = delayMs;
    this.#requestProgress();
    this.#progress = this.#options.upstream.clock.after(delayMs, () => {
      this.#progress = undefined;
      if (this.#waiting.size > 0 || this.#couldMerge) this.#seekProgress(Math.min(2 * delayMs, PROXY_PROGRESS_MS_MAX));
    });
  }

  #requestProgress(): void {
    this.#progressRequests.sentCount++;
    this.#send({ progress_request: {} });
  }

  get #couldMerge(): boolean {
    return Map.groupBy(this.#feeds.values(), ({ range }) => range.id).values()
      .some((equal) => equal.length > 1 && equal.some(({ isSynced }) => !isSynced));
  }

  #progressed(message: WatchMessage): void {
    const requests = this.#progressRequests;
    const created = [...this.#feeds.values()].filter(({ creation }) => creation !== undefined);
    requests.settle(message.revision, created.map(({ creation }) => creation!));
    const feeds = created.filter(({ creation }) => requests.covers(creation!));
    for (const feed of feeds) {
      feed.next = Math.max(feed.next, message.revision + 1);
      feed.isSynced = true;
    }
    // The member responds now, and each response raises the bound, so no backoff is needed.
    if (created.some(({ next }) => next <= message.revision)) this.#requestProgress();
    for (const feed of feeds) this.#join(feed);
    for (const listener of this.#waiting) if (listener.progressed(message)) this.#waiting.delete(listener);
  }
}
