/**
 * All watchers whose calls carry the same headers share one stream to the cluster, and on it equal watchers share one
 * upstream watcher, called a feed. Each watcher begins with a feed of its own, so that the cluster itself validates and
 * confirms it.
 *
 * A member ignores the progress requests of a stream while one of its watchers is unsynced, compacted or not yet
 * started. So a new shared feed starts at the member's current revision:
 *
 * - A watcher of a future revision skips the events before it. If that revision may be of another history, the member
 *   must judge it, so the watcher gets a catch-up feed on a stream of such feeds.
 * - A watcher of a past revision gives that feed up for a catch-up feed on another stream. Once that is synced, it
 *   joins a shared feed of its range, which is created if there is none. The member may refuse that for good, for
 *   example because the token has expired since. The watcher then stays on its catch-up feed, and that stream's
 *   progress responses serve it.
 *
 * Members limit the number of watchers, so only a few watchers have both a catch-up feed and a shared feed at a time.
 * For the same reason, after a lost connection a shared feed resumes at its own next revision, without a catch-up feed.
 */

import { latin1 } from "../../../base/bytes.ts";
import { cancellationOf, type EtcdError } from "../../../client/mod.ts";
import { WatchCreateRequest } from "../../../client/messages/mod.ts";
import { isOfAnotherHistory } from "../../../base/history/raised_revisions.ts";
import { FeedStream, type FeedStreamOptions, type StreamFeed } from "./feed_stream.ts";
import { SharedResponse, type WatchMessage } from "./watch_message.ts";

/** The maximum number of catch-up feeds that wait to join a shared feed which was created for them. */
const JOINING_MAX = 8;
/** The delay and the maximum number of retries for a catch-up feed that a member refuses because of a limit. */
const CATCH_UP_RETRY_MS = 200;
const CATCH_UP_REFUSALS_MAX = 150;
const WATCHER_LIMITS: readonly EtcdError["reason"][] = [
  "TOO_MANY_WATCHERS",
  "TOO_MANY_STREAMS",
  "NAMESPACE_QUOTA_EXCEEDED",
];

/** The filters NOPUT and NODELETE (frozen: on the wire). */
const NO_EVENTS: number[] = [0, 1];

/** The keys and options of a watch. Watchers that get the same events have the same `id`. */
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
  /** The first revision that the watcher may be sent, or 0 if that is unknown until the cluster has created it. */
  next: number;
  /** Reports the marks (base/history/marks.ts) of the cluster that has created the watcher's feed, before any of its responses. */
  marked(marks: string): void;
  /** The cluster has created the watcher, perhaps again after a lost connection. */
  created(message: WatchMessage): void;
  /** The cluster has refused or cancelled the watcher, and the group has removed it. */
  ended(message: WatchMessage): void;
  /**
   * Delivers events or a progress notification. Returns false if the client's stream or memory budget is full. The
   * group then removes the watcher, which must be added again later. It must not refuse the later fragments of a
   * response (`isRest`).
   */
  deliver(message: WatchMessage, response: SharedResponse, isRest: boolean): boolean;
  /** The upstream watch has failed permanently, and the group has removed the watcher. */
  failed(error: EtcdError): void;
}

/** A client stream that waits for the response to a progress request. */
export interface ProgressListener {
  /** Returns false to keep waiting, if its watchers have not been sent all events up to the message's revision. */
  progressed(message: WatchMessage): boolean;
}

/** One upstream watcher, which serves any number of clients' watchers. */
interface Feed extends StreamFeed {
  readonly stream: FeedStream<Feed>;
  readonly range: WatchedRange;
  readonly watchers: Set<ProxyWatcher>;
  /** The catch-up feeds that will join this shared feed. */
  readonly catchUps: Set<Feed>;
  /** The shared feed that was created for this catch-up feed to join. */
  target: Feed | undefined;
  /** The first revision whose events the member has not sent completely. */
  next: number;
  /** Whether further fragments of the current response are about to be delivered. */
  isMidResponse: boolean;
  /** How often the member has refused to create this catch-up feed. */
  refusalCount: number;
  /** This catch-up feed may be of another history. It joins no shared feed until the member has reached its start. */
  isForeign: boolean;
}

type CatchUpStart = Pick<Feed, "next" | "refusalCount" | "isForeign">;

export class WatchGroup {
  readonly #options: FeedStreamOptions;
  readonly #shared: FeedStream<Feed>;
  /** The newest stream of catch-up feeds, by `isForeign`. Foreign feeds would hold up the progress of the others. */
  readonly #catchUpStreams = new Map<boolean, FeedStream<Feed>>();
  readonly #feedOf = new Map<ProxyWatcher, Feed>();
  /** The shared feed that other feeds join, by range ID. */
  readonly #heads = new Map<string, Feed>();
  readonly #waiting = new Set<ProgressListener>();
  /** The catch-up feeds that are synced and await a `target`. */
  readonly #synced = new Set<Feed>();
  /** The catch-up feeds that have a `target`. */
  readonly #joining = new Set<Feed>();
  /** Catch-up feeds whose `target` the member has refused or ended. They may never join a shared feed. */
  readonly #stranded = new Set<Feed>();
  #nextId = 1;
  /** The number of event responses that the cluster did not have to send, because watchers shared a feed. */
  sharedEventCount = 0;

  constructor(options: FeedStreamOptions) {
    this.#options = options;
    this.#shared = new FeedStream<Feed>(options, {
      // Start one revision early, which the member has already reached: it ignores progress requests while a watcher's
      // start is in the future.
      request: ({ range, next }) => ({ ...range.request, start_revision: BigInt(next > 1 ? next - 1 : next) }),
      created: (feed, message) => this.#created(feed, message),
      received: (feed, message) => this.#deliver(feed, message),
      ended: (feed, message) => this.#ended(feed, message),
      failed: (feed, error) => this.#fail(feed, error),
      progressed: (message) => {
        this.#advance(this.#shared, message);
        this.#notifyWaiting(message);
      },
      needsProgress: () => this.#waiting.size > 0,
    });
  }

  /** The newest header that the cluster has sent. */
  get header(): Uint8Array {
    return this.#shared.header;
  }

  /** The number of upstream watchers that sharing saves. */
  get sharingCount(): number {
    return this.#feedOf.size - new Set(this.#feedOf.values()).size;
  }

  /** Whether the shared stream waits for a failing member, so that a new watcher would wait too. */
  get isStalled(): boolean {
    const { member } = this.#shared;
    return member !== undefined && this.#options.upstream.avoids(member);
  }

  add(watcher: ProxyWatcher): void {
    // An oversized request would make the member end the stream, which other watchers share.
    const tooLarge = this.#options.upstream.sizeError(watcher.range.id.length);
    if (tooLarge !== undefined) return watcher.failed(tooLarge);
    const feed = this.#newFeed(this.#shared, watcher.range);
    this.#move(watcher, feed);
    this.#shared.add(feed);
  }

  remove(watcher: ProxyWatcher): void {
    const feed = this.#feedOf.get(watcher);
    if (feed === undefined) return;
    this.#forget(watcher);
    this.#dropIfUnused(feed);
  }

  /** Whether the watcher has been sent all its events up to `revision` and none after it, and may resume from there. */
  hasSent(watcher: ProxyWatcher, revision: number): boolean {
    const feed = this.#feedOf.get(watcher);
    return feed !== undefined && feed.isCreated && feed.next === revision + 1 && watcher.next <= revision + 1;
  }

  /** The first revision whose events the watcher has not been sent, or 0 if the cluster has not created it yet. */
  nextOf(watcher: ProxyWatcher): number {
    return Math.max(watcher.next, this.#feedOf.get(watcher)?.next ?? 0);
  }

  awaitProgress(listener: ProgressListener): void {
    this.#waiting.add(listener);
    // Request progress on these streams together, since a listener needs all its feeds at the same revision.
    this.#shared.seekProgress();
    for (const { stream } of this.#stranded) stream.seekProgress();
  }

  forget(listener: ProgressListener): void {
    this.#waiting.delete(listener);
  }

  /**
   * Asks the cluster whether the revision `from` is compacted, by a watcher of `range` that gets no events. It needs a
   * current `token`, since the group's has expired. `onFound` gets the compact revision, 0 if `from` is not compacted,
   * or Infinity if the cluster refuses the watcher. Returns a function that cancels the query.
   */
  findCompactRevision(range: WatchedRange, from: number, token: string, onFound: (found: number) => void): () => void {
    const finish = (found: number): void => {
      stream.remove(feed);
      onFound(found);
    };
    const stream: FeedStream<Feed> = new FeedStream<Feed>({ ...this.#options, headers: [["token", token]] }, {
      request: () => ({ ...range.request, start_revision: BigInt(from), filters: NO_EVENTS }),
      created: () => stream.seekProgress(),
      received: () => {},
      ended: (_, { compactRevision }) => finish(compactRevision || Infinity),
      failed: () => finish(Infinity),
      progressed: () => stream.member?.hasReliableProgress ? finish(0) : stream.member?.askVersion(),
      needsProgress: () => true,
    });
    const feed = this.#newFeed(stream, range);
    stream.add(feed, this.#shared.member);
    return () => stream.remove(feed);
  }

  // --- Feeds and their watchers.

  #newFeed(stream: FeedStream<Feed>, range: WatchedRange): Feed {
    const state = {
      target: undefined,
      next: 0,
      isCreated: false,
      isMidResponse: false,
      refusalCount: 0,
      isForeign: false,
    };
    return { id: this.#nextId++, stream, range, watchers: new Set(), catchUps: new Set(), ...state };
  }

  #move(watcher: ProxyWatcher, feed: Feed): void {
    this.#feedOf.get(watcher)?.watchers.delete(watcher);
    this.#feedOf.set(watcher, feed);
    feed.watchers.add(watcher);
  }

  #forget(watcher: ProxyWatcher): void {
    this.#feedOf.get(watcher)?.watchers.delete(watcher);
    this.#feedOf.delete(watcher);
  }

  /** Detaches the feed's watchers and returns them, each with `next` advanced to the feed's next revision. */
  #takeWatchers(feed: Feed): ProxyWatcher[] {
    const watchers = [...feed.watchers];
    for (const watcher of watchers) {
      watcher.next = Math.max(watcher.next, feed.next);
      this.#forget(watcher);
    }
    return watchers;
  }

  #dropIfUnused(feed: Feed): void {
    if (feed.watchers.size > 0 || feed.catchUps.size > 0) return;
    if (this.#heads.get(feed.range.id) === feed) this.#heads.delete(feed.range.id);
    feed.stream.remove(feed);
    this.#synced.delete(feed);
    this.#joining.delete(feed);
    this.#stranded.delete(feed);
    if (feed.target?.catchUps.delete(feed)) this.#dropIfUnused(feed.target);
  }

  /**
   * Drops a feed (a watch on the cluster) that has ended, and returns its client watchers. The catch-up feeds that were
   * to merge into it keep running, and try to merge again later.
   */
  #dissolve(feed: Feed): ProxyWatcher[] {
    for (const catchUp of feed.catchUps) {
      catchUp.target = undefined;
      this.#joining.delete(catchUp);
      this.#stranded.add(catchUp);
    }
    feed.catchUps.clear();
    const watchers = this.#takeWatchers(feed);
    this.#dropIfUnused(feed);
    return watchers;
  }

  #fail(feed: Feed, error: EtcdError): void {
    for (const watcher of this.#dissolve(feed)) watcher.failed(error);
  }

  // --- Catching up.

  /** Moves watchers of `from` to a new catch-up feed, on which they all continue at the revision `next`. */
  #catchUp(from: Feed, watchers: readonly ProxyWatcher[], { next, refusalCount, isForeign }: CatchUpStart): void {
    // Use the shared stream's member. Another member could lag behind the shared feed as long as the range is written.
    const { member } = this.#shared;
    for (const watcher of watchers) this.#forget(watcher);
    this.#dropIfUnused(from);
    const feed = { ...this.#newFeed(this.#openCatchUpStream(isForeign), from.range), next, refusalCount, isForeign };
    for (const watcher of watchers) this.#move(watcher, feed);
    feed.stream.add(feed, member);
    feed.stream.member?.askVersion();
  }

  /**
   * Schedules a retry if a watcher limit has refused a catch-up feed, and returns whether it did. The member may not
   * have released the watcher's earlier feed yet, and a confirmed watcher must not end because of that.
   */
  #retriesLater(feed: Feed, { cancelReason }: WatchMessage): boolean {
    if (feed.stream === this.#shared || feed.refusalCount >= CATCH_UP_REFUSALS_MAX) return false;
    if (!WATCHER_LIMITS.includes(cancellationOf(cancelReason).reason)) return false;
    this.#options.upstream.clock.after(CATCH_UP_RETRY_MS, () => {
      // The feed's watchers may have left meanwhile, or a new connection may have created the feed.
      if (feed.watchers.size === 0 || feed.isCreated) return;
      this.#catchUp(feed, [...feed.watchers], { ...feed, refusalCount: feed.refusalCount + 1 });
    });
    return true;
  }

  /** For feeds that have caught up on past events, finds or creates the shared feeds that their watchers move to. */
  #createTargets(): void {
    for (const catchUp of this.#synced) {
      if (this.#joining.size >= JOINING_MAX) return;
      this.#synced.delete(catchUp);
      if (this.#heads.has(catchUp.range.id)) {
        this.#join(catchUp);
        continue;
      }
      const target = catchUp.target = this.#newFeed(this.#shared, catchUp.range);
      target.catchUps.add(catchUp);
      this.#joining.add(catchUp);
      this.#shared.add(target, catchUp.stream.member);
    }
  }

  /**
   * Returns the stream for a new catch-up feed. A progress response is the only sign that a quiet range has caught up.
   * In etcd, the confirmation of a new feed can overtake a progress response that was generated before that feed
   * existed. Trusting that response would skip all the feed's old events. So a stream takes new feeds only until its
   * first progress request. That request is delayed, so that a burst of watchers needs few streams.
   */
  #openCatchUpStream(isForeign: boolean): FeedStream<Feed> {
    const newest = this.#catchUpStreams.get(isForeign);
    if (newest !== undefined && newest.feeds.size > 0 && !newest.hasRequestedProgress) return newest;
    const stream: FeedStream<Feed> = new FeedStream<Feed>(this.#options, {
      request: ({ range, next }) => ({ ...range.request, start_revision: BigInt(next) }),
      created: (feed, { revision }) => {
        for (const watcher of feed.watchers) watcher.marked(stream.marks);
        feed.isForeign = this.#isForeign(feed.next, revision);
        if (feed.isForeign) return;
        // A resumed feed may start after the member's revision. It has missed no events, but would get no progress
        // response, so it is marked as synced here.
        if (feed.next <= revision || feed.target || feed.watchers.size === 0) return;
        this.#synced.add(feed);
        this.#createTargets();
      },
      received: (feed, message) => this.#deliver(feed, message),
      ended: (feed, message) => this.#ended(feed, message),
      failed: (feed, error) => this.#fail(feed, error),
      progressed: (message) => {
        if (!stream.member?.hasReliableProgress) return stream.member?.askVersion();
        this.#advance(stream, message);
        this.#notifyWaiting(message);
        for (const feed of stream.feeds.values()) if (feed.isCreated && !feed.target) this.#synced.add(feed);
        this.#createTargets();
      },
      needsProgress: () => true,
      // Let the shared stream decide when a missing leader ends the calls. A member refuses a new stream during any
      // election, whereas an established stream outlasts a short one.
      leavesNoLeaderToOther: () => this.#shared.feeds.size > 0,
    });
    stream.seekProgressLater();
    this.#catchUpStreams.set(isForeign, stream);
    return stream;
  }

  #isForeign(next: number, revision: number): boolean {
    return isOfAnotherHistory(next, revision, this.#options.upstream.clock.wallMs());
  }

  // --- What the cluster sends.

  /**
   * Handles a member's confirmation that a shared feed's watch is created, which recurs after a lost connection.
   * Notifies the feed's watchers, and moves those that need earlier events to catch-up feeds.
   */
  #created(feed: Feed, message: WatchMessage): void {
    // A resumed feed continues at its next revision. A new one starts after the member's current revision.
    const start = feed.next || message.revision + 1;
    for (const watcher of feed.watchers) watcher.next = watcher.next === 0 ? start : Math.max(watcher.next, feed.next);
    feed.next = start;
    for (const watcher of feed.watchers) watcher.marked(feed.stream.marks);
    for (const watcher of feed.watchers) watcher.created(message);
    const apart = feed.watchers.values().filter(({ next }) => next < start || this.#isForeign(next, message.revision));
    for (const [next, watchers] of Map.groupBy(apart, ({ next }) => next)) {
      this.#catchUp(feed, watchers, { next, refusalCount: 0, isForeign: this.#isForeign(next, message.revision) });
    }
    const catchUps = [...feed.catchUps];
    for (const each of [feed, ...catchUps]) this.#join(each);
    this.#createTargets();
    // The catch-up feeds that could not join have fallen behind new writes. A progress response advances them.
    if (catchUps.length === 0 || this.#joining.values().some(({ target }) => !target!.isCreated)) return;
    for (const stream of new Set(this.#joining.values().map(({ stream }) => stream))) stream.requestProgress();
  }

  #ended(feed: Feed, message: WatchMessage): void {
    if (this.#retriesLater(feed, message)) return;
    // The feed's next revision may be compacted while a watcher's later start revision is not. Such a watcher is added
    // again instead of ended.
    const isAhead = ({ next }: ProxyWatcher) =>
      !feed.isForeign && message.compactRevision > 0 && next >= message.compactRevision;
    const { ended = [], ahead = [] } = Object.groupBy(
      this.#dissolve(feed),
      (each) => isAhead(each) ? "ahead" : "ended",
    );
    for (const watcher of ahead) this.add(watcher);
    for (const watcher of ended) watcher.ended(message);
  }

  #deliver(feed: Feed, message: WatchMessage): void {
    const { next, isMidResponse } = feed;
    const { revision, lastRevision, isFragment } = message;
    feed.isMidResponse = isFragment;
    if (lastRevision === 0) feed.next = Math.max(next, revision + 1);
    else feed.next = Math.max(next, isFragment ? lastRevision : lastRevision + 1);
    if (lastRevision > 0) this.sharedEventCount += Math.max(0, feed.watchers.size - 1);
    const response = new SharedResponse(message.body);
    for (const watcher of feed.watchers) {
      if (watcher.deliver(message, response, isMidResponse)) continue;
      this.#forget(watcher);
      // Resume at this message's first event. The watcher has missed nothing before it, and an earlier revision may be
      // compacted.
      watcher.next = Math.max(watcher.next, message.firstRevision);
    }
    this.#dropIfUnused(feed);
    this.#join(feed);
  }

  /**
   * Advances the stream's feeds to the revision of a progress response. It is harmless if a shared feed's confirmation
   * has overtaken that response: a new feed starts after that revision, and a resumed feed is created before any
   * progress request of its call.
   */
  #advance(stream: FeedStream<Feed>, { revision }: WatchMessage): void {
    const feeds = [...stream.feeds.values()].filter(({ isCreated }) => isCreated);
    for (const feed of feeds) {
      feed.next = Math.max(feed.next, revision + 1);
      feed.isForeign &&= this.#isForeign(feed.next, revision);
    }
    for (const feed of feeds) this.#join(feed);
  }

  #notifyWaiting(message: WatchMessage): void {
    for (const listener of this.#waiting) if (listener.progressed(message)) this.#waiting.delete(listener);
  }

  /** Merges `feed` into the shared feed of the same range, unless the shared feed is ahead of it. */
  #join(feed: Feed): void {
    // The feed may just have been dropped, because its watchers have left.
    if (!feed.stream.feeds.has(feed.id) || feed.isForeign) return;
    const head = feed.target ?? this.#heads.get(feed.range.id);
    if (head === undefined && feed.stream === this.#shared) this.#heads.set(feed.range.id, feed);
    if (
      head === undefined || head === feed || !head.isCreated || head.next > feed.next || head.isMidResponse ||
      feed.isMidResponse
    ) {
      return;
    }
    for (const watcher of this.#takeWatchers(feed)) this.#move(watcher, head);
    for (const catchUp of feed.catchUps) {
      catchUp.target = head;
      head.catchUps.add(catchUp);
    }
    feed.catchUps.clear();
    this.#dropIfUnused(feed);
    if (this.#waiting.size > 0) this.#shared.seekProgress();
  }
}
