/**
 * One watch stream to the cluster. Its upstream watchers are called feeds, and are recreated after a lost connection.
 */

import { Backoff } from "../../../base/time/backoff.ts";
import { CLIENT_RETRY_MS } from "../../../base/limits.ts";
import { MARKS_METADATA, MARKS_TAG } from "../../../base/history/marks.ts";
import { WireError } from "../../../base/varint.ts";
import { type CallListener, EtcdError, type TransportCall } from "../../../client/mod.ts";
import {
  type Init,
  KeelsonWatchResponse,
  Watch,
  type WatchCreateRequest,
  type WatchRequest,
} from "../../../client/messages/mod.ts";
import type { Timer } from "../../../io/clock.ts";
import type { HttpField } from "../../../io/net.ts";
import type { Translation } from "./forward.ts";
import type { Upstream } from "./upstream.ts";
import { CALL_PATIENCE_MS, type UpstreamMember } from "./upstream_member.ts";
import { readWatchMessage, type WatchMessage } from "./watch_message.ts";

/** The initial and the maximum interval between two progress requests. */
const PROXY_PROGRESS_MS = 100;
const PROXY_PROGRESS_MS_MAX = 10_000;
/**
 * Milliseconds for which an established stream waits for a failing member. The wait is long enough for a process pause
 * or a defragmentation, because moving to another member has a cost. Like a lost connection, it ends the watchers whose
 * next revision is compacted, or whose token has expired.
 */
const WATCH_PATIENCE_MS = 15_000;

/** The watch ID of responses that concern the whole stream. */
const NO_WATCHER = -1;

export interface FeedStreamOptions {
  readonly upstream: Upstream;
  readonly headers: readonly HttpField[];
  readonly translation: Translation;
}

export interface StreamFeed {
  readonly id: number;
  /** Whether the member has confirmed this feed on the current call. The stream sets it. */
  isCreated: boolean;
}

export interface FeedListener<Feed> {
  /** Returns the request that creates the feed. It is called again after a lost connection. */
  request(feed: Feed): WatchCreateRequest;
  created(feed: Feed, message: WatchMessage): void;
  /** Delivers events or a progress notification. All fragments of a response come in one event-loop iteration. */
  received(feed: Feed, message: WatchMessage): void;
  /** The member has refused or cancelled the feed. The listener must remove it. */
  ended(feed: Feed, message: WatchMessage): void;
  /** The feed cannot be resumed. The listener must remove it. */
  failed(feed: Feed, error: EtcdError): void;
  /** Called with the member's response to a watch progress request. */
  progressed(message: WatchMessage): void;
  /** Whether to repeat the progress request. */
  needsProgress(): boolean;
  /**
   * If true, this stream retries after a "no leader" error even if its clients require a leader. Another stream then
   * ends their calls if the member stays without one.
   */
  leavesNoLeaderToOther?(): boolean;
}

export class FeedStream<Feed extends StreamFeed> implements CallListener {
  readonly #options: FeedStreamOptions;
  readonly #listener: FeedListener<Feed>;
  readonly #feeds = new Map<number, Feed>();
  /** Undefined while the stream is not open. */
  #call: TransportCall | undefined;
  /** The feeds that await confirmation, oldest first. A member confirms them in the order of their requests. */
  #unconfirmed: Feed[] = [];
  /**
   * The fragments of the response that is arriving. They are held until the response is complete, because several
   * upstream streams feed one client stream, and Go's client silently drops whatever comes between two fragments.
   */
  #fragments: WatchMessage[] = [];
  #retry: Timer | undefined;
  readonly #backoff = new Backoff(CLIENT_RETRY_MS, 40 * CLIENT_RETRY_MS);
  #progress: Timer | undefined;
  #progressDelayMs = PROXY_PROGRESS_MS;
  /** The member that serves the current call. */
  member: UpstreamMember | undefined;
  hasRequestedProgress = false;
  /** The last header that the member has sent. */
  header: Uint8Array = new Uint8Array(0);
  /** The cluster's marks (base/history/marks.ts), which precede the first confirmation of a call. etcd sends none. */
  marks = "";
  patienceMs: number = CALL_PATIENCE_MS;

  constructor(options: FeedStreamOptions, listener: FeedListener<Feed>) {
    this.#options = options;
    this.#listener = listener;
  }

  get feeds(): ReadonlyMap<number, Feed> {
    return this.#feeds;
  }

  /** Adds a feed. If the stream is not open yet, it is opened at `member`, or by default at the next healthy member. */
  add(feed: Feed, member?: UpstreamMember): void {
    this.#feeds.set(feed.id, feed);
    if (this.#call !== undefined) this.#create(feed);
    else if (this.#retry === undefined) this.#open(member);
  }

  /** Removes a feed, and closes the call if it was the last one. */
  remove(feed: Feed): void {
    if (!this.#feeds.delete(feed.id)) return;
    // Cancel even a feed that a compaction has ended. The member keeps it until then, and ignores progress requests.
    if (this.#call !== undefined) this.#send({ cancel_request: { watch_id: BigInt(feed.id) } });
    if (this.#feeds.size > 0) return;
    this.#call?.cancel();
    this.#retry?.cancel();
    this.#progress?.cancel();
    this.#call =
      this.member =
      this.#retry =
      this.#progress =
        undefined;
  }

  /**
   * Sends a progress request now, unless one is due soon. The request is then repeated, because a member ignores it
   * until all of the stream's feeds are synced.
   */
  seekProgress(delayMs: number = PROXY_PROGRESS_MS): void {
    if (this.#feeds.size === 0 || (this.#progress !== undefined && this.#progressDelayMs <= delayMs)) return;
    this.requestProgress();
    this.seekProgressLater(delayMs);
  }

  requestProgress(): void {
    this.hasRequestedProgress = true;
    this.#send({ progress_request: {} });
  }

  seekProgressLater(delayMs: number = PROXY_PROGRESS_MS): void {
    this.#progress?.cancel();
    this.#progressDelayMs = delayMs;
    this.#progress = this.#options.upstream.clock.after(delayMs, () => {
      this.#progress = undefined;
      if (this.#listener.needsProgress()) this.seekProgress(Math.min(2 * delayMs, PROXY_PROGRESS_MS_MAX));
    });
  }

  #open(member: UpstreamMember = this.#options.upstream.next()): void {
    this.#retry = undefined;
    this.#unconfirmed = [];
    this.#fragments = [];
    this.patienceMs = CALL_PATIENCE_MS;
    this.member = member;
    this.marks = "";
    this.#call = member.open(Watch.watch.path, [...this.#options.headers, [MARKS_METADATA, "true"]], this);
    for (const feed of this.#feeds.values()) this.#create(feed);
    if (this.#progress !== undefined) this.seekProgressLater();
  }

  #create(feed: Feed): void {
    this.#unconfirmed.push(feed);
    this.#send({
      create_request: { ...this.#listener.request(feed), watch_id: BigInt(feed.id), progress_notify: true },
    });
  }

  #send(request: Init<WatchRequest>): void {
    this.#call?.send(this.#options.translation.request(Watch.watch.request.encode(request)));
  }

  onMessage(bytes: Uint8Array): void {
    let message: WatchMessage;
    try {
      if (bytes[0] === MARKS_TAG) return void (this.marks = KeelsonWatchResponse.decode(bytes).marks ?? "");
      message = readWatchMessage(this.#options.translation.response(bytes));
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#call?.cancel();
      return this.onEnd(new EtcdError("INTERNAL", `the member has sent a malformed response: ${error.message}`));
    }
    this.#backoff.reset();
    this.patienceMs = WATCH_PATIENCE_MS;
    this.header = message.header;
    if (!message.isCreated && message.watchId === NO_WATCHER) return this.#listener.progressed(message);
    if (message.isFragment) return void this.#fragments.push(message);
    for (const part of [...this.#fragments.splice(0), message]) this.#dispatch(part);
  }

  #dispatch(message: WatchMessage): void {
    const id = message.isCreated ? this.#unconfirmed.shift()?.id : message.watchId;
    const feed = this.#feeds.get(id ?? NO_WATCHER);
    if (feed === undefined) return;
    if (message.isCanceled) return this.#listener.ended(feed, message);
    if (!message.isCreated) return this.#listener.received(feed, message);
    feed.isCreated = true;
    this.#listener.created(feed, message);
  }

  onEnd(error: EtcdError | undefined): void {
    const { upstream } = this.#options;
    this.#call = this.member = undefined;
    upstream.noteInterruption();
    // The retry timer is set first, so that a feed which the listener adds below waits for it too.
    this.#retry?.cancel();
    this.#retry = this.#feeds.size === 0 ? undefined : upstream.clock.after(this.#backoff.next(), () => this.#open());
    const isFinal = error !== undefined && !this.#canResume(error);
    for (const feed of [...this.#feeds.values()]) {
      feed.isCreated = false;
      if (isFinal) this.#listener.failed(feed, error);
    }
  }

  #canResume({ reason, status }: EtcdError): boolean {
    // Only the clients can get a current token.
    if (reason === "WATCH_TOKEN_ENDED") return false;
    const needsLeader = this.#options.headers.some(([name]) => name === "hasleader") &&
      !this.#listener.leavesNoLeaderToOther?.();
    if (needsLeader && (reason === "NO_LEADER" || this.#options.upstream.isCutOff)) return false;
    return status === "UNAVAILABLE" || status === "INTERNAL";
  }
}
