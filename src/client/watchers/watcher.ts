import { compareMarks } from "../../base/history/marks.ts";
import { abortError, cancellationOf, EtcdError } from "../error.ts";
import type { Event, Init, ResponseHeader, WatchCreateRequest, WatchResponse } from "../messages/mod.ts";
import { listen, unlisten } from "../waiting.ts";

/** With more unread bytes than this, a watcher leaves its stream, and later resumes from the server's history. */
const CLIENT_WATCH_QUEUE_SIZE = 4 * 1024 * 1024;

/** The retry delay for a watcher that could not resume because of a limit on watchers. */
const RESUME_MS = 1000;

/** Whether a watcher is refused at the limit of its namespace or its client. */
export function isAtWatcherLimit({ cancel_reason }: WatchResponse): boolean {
  return ["NAMESPACE_QUOTA_EXCEEDED", "TOO_MANY_WATCHERS"].includes(cancellationOf(cancel_reason).reason);
}

/** Puts watchers on a stream, and takes them off it. */
export interface WatcherOwner {
  follow(watcher: Watcher): void;
  leave(watcher: Watcher): void;
}

export interface WatcherOptions {
  /** Ends the watcher with an EtcdError. */
  readonly signal?: AbortSignal;
  /** Ends with "etcdserver: no leader" instead of looking for a member that has one. */
  readonly requiresLeader?: boolean;
  /** Waits for unreachable servers from the start, as every watcher does once it has begun. */
  readonly waitsForReady?: boolean;
  /**
   * If set, the watcher detects that the cluster's data was replaced, as by a restore, and then ends as if its history
   * were compacted.
   */
  readonly premise?: Premise;
  /** Called with true whenever a server has created the watcher, and with false when its stream has failed. */
  readonly onLink?: (isLinked: boolean) => void;
}

export interface Premise {
  /** The header of the read from which the watcher continues. */
  readonly since?: ResponseHeader;
  /** Reads the cluster's revision linearizably, to distinguish a store that was rolled back from a member that lags. */
  revisionNow(): Promise<bigint>;
  /**
   * Whether the watcher also ends if the cluster's marks neither prove nor rule out a replacement. That suits a reader
   * of the state, but a reader of events would lose some whenever it moves between etcd and Keelson in a mixed cluster.
   */
  readonly endsInDoubt?: boolean;
}

/**
 * A watcher as its reader sees it: one sequence of responses, whatever streams they have come over. It knows the first
 * revision that has not arrived, from which any server can continue.
 *
 * A reader that is slower than the server does not hold up the others on the stream: its watcher leaves the stream
 * until the reader has caught up with what has arrived, and then continues from the server's history.
 */
export class Watcher {
  readonly create: Init<WatchCreateRequest>;
  readonly requiresLeader: boolean;
  readonly #owner: WatcherOwner;
  readonly #signal: AbortSignal | undefined;
  readonly #onAbort = () => this.close(abortError(this.#signal!));
  /** The first revision that has not arrived yet. 0 means that the watch starts whenever a server creates it. */
  next: bigint;
  /** Resolves to `next` once a server has created the watcher. Rejects with the error that ended it before. */
  readonly begun: Promise<bigint>;
  #settle!: { resolve(next: bigint): void; reject(error: Error): void };
  waitsForReady: boolean;
  readonly #premise: Premise | undefined;
  readonly #onLink: WatcherOptions["onLink"];
  /** The ID of the watched cluster, and the highest revision seen there. Each is 0 while it is unknown. */
  #clusterId: bigint;
  #reached: bigint;
  /** The marks of the watched cluster (base/history/marks.ts), or undefined before the first stream. */
  #marks: string | undefined;
  readonly openedMs: number = performance.now();
  /** The watcher's current stream. Late responses from other streams are ignored. */
  #source: object | undefined;
  #arrived: { readonly response: WatchResponse; readonly size: number }[] = [];
  /** The index in `#arrived` of the next response to read. */
  #position = 0;
  #unreadSize = 0;
  /** The events of a fragmented revision that is not complete yet. */
  #parts: Event[] = [];
  #isAway = false;
  #hasBegun = false;
  #resumeTimer: ReturnType<typeof setTimeout> | undefined;
  #end: { readonly error: Error | undefined } | undefined;
  #wake: (() => void) | undefined;

  constructor(owner: WatcherOwner, create: Init<WatchCreateRequest>, options: WatcherOptions) {
    this.#owner = owner;
    this.create = create;
    this.requiresLeader = options.requiresLeader ?? false;
    this.waitsForReady = options.waitsForReady ?? false;
    this.#premise = options.premise;
    this.#onLink = options.onLink;
    this.#clusterId = options.premise?.since?.cluster_id ?? 0n;
    this.#reached = options.premise?.since?.revision ?? 0n;
    this.next = create.start_revision ?? 0n;
    this.begun = new Promise((resolve, reject) => this.#settle = { resolve, reject });
    // Avoid an unhandled rejection. Most readers never await `begun`, and get the error from `read`.
    this.begun.catch(() => {});
    this.#signal = options.signal;
    if (this.#signal?.aborted) this.#onAbort();
    else listen(this.#signal, this.#onAbort);
  }

  get hasEnded(): boolean {
    return this.#end !== undefined;
  }

  /** Whether its handle has begun: a server has created the watcher, or it continues from a read. */
  get isEstablished(): boolean {
    return this.#hasBegun || this.#premise?.since !== undefined;
  }

  /** Called when a server has created the watcher on the stream `source`, whose cluster has `marks`. */
  onCreated(source: object, response: WatchResponse, marks: string): void {
    if (this.#isAway || this.#end !== undefined) return;
    this.#source = source;
    // Drop any incomplete revision, because the new stream starts at `next` and sends it again.
    this.#parts = [];
    if (this.next === 0n) this.next = response.header!.revision + 1n;
    this.#hasBegun = this.waitsForReady = true;
    clearTimeout(this.#resumeTimer);
    this.#settle.resolve(this.next);
    if (this.#premise !== undefined) this.#check(this.#premise, response, marks);
    if (!this.hasEnded) this.#onLink?.(true);
  }

  onInterrupted(): void {
    this.#onLink?.(false);
  }

  #check(premise: Premise, response: WatchResponse, marks: string): void {
    const { cluster_id: clusterId, revision } = response.header!;
    const reached = this.#reached;
    const end = () => this.hasEnded || this.onCanceled({ ...response, canceled: true, compact_revision: this.next });
    if (clusterId !== 0n && this.#clusterId !== 0n && clusterId !== this.#clusterId) return void end();
    const relation = compareMarks(this.#marks ?? marks, marks);
    if (relation === "different" || (relation === "unknown" && premise.endsInDoubt)) return void end();
    if (marks !== "" || this.#marks === undefined) this.#marks = marks;
    // If the read fails, assume that the store was replaced. The reader then reads all keys again, which is safe.
    if (revision < reached) premise.revisionNow().then((now) => now < reached && end(), end);
    // A gRPC proxy synthesizes a header without a cluster ID, and its revision may not exist yet.
    if (clusterId === 0n) return;
    this.#clusterId = clusterId;
    if (revision > reached) this.#reached = revision;
  }

  /** Records that all events up to `revision` have arrived, so that the watcher would resume after it. */
  #advance(revision: bigint): void {
    this.next = revision + 1n;
    if (revision > this.#reached) this.#reached = revision;
  }

  /** Records that the stream `source` has delivered all events up to `revision`, unless the watcher has left it. */
  onProgress(source: object, revision: bigint): void {
    if (source === this.#source && revision >= this.next) this.#advance(revision);
  }

  /**
   * Queues a response of `size` bytes from the stream `source` for the reader. Drops repeated events, and holds back
   * the events of a fragmented revision until it is complete.
   */
  onResponse(source: object, response: WatchResponse, size: number): void {
    if (source !== this.#source) return;
    if (response.events.length === 0) {
      this.onProgress(source, response.header!.revision);
      this.#push(response, size);
      return;
    }
    let events = response.events;
    // Drop events that have already arrived, since a new stream may repeat those of the previous one.
    if (events[0].kv!.mod_revision < this.next) events = events.filter(({ kv }) => kv!.mod_revision >= this.next);
    if (this.#parts.length > 0) events = this.#parts.splice(0).concat(events);
    if (response.fragment && events.length > 0) {
      const last = events[events.length - 1].kv!.mod_revision;
      const end = events.findIndex(({ kv }) => kv!.mod_revision === last);
      this.#parts = events.slice(end);
      events = events.slice(0, end);
    }
    if (events.length === 0) return;
    this.#advance(events[events.length - 1].kv!.mod_revision);
    this.#push(events === response.events ? response : { ...response, events, fragment: false }, size);
  }

  /**
   * Handles a cancellation by the server, which normally ends the watcher with `response`. A resuming watcher that hits
   * a watcher limit retries instead, because the server counts a lost stream's watchers until it notices the loss.
   */
  onCanceled(response: WatchResponse): void {
    if (!this.#hasBegun || !isAtWatcherLimit(response)) {
      this.#push(response, 0);
      if (!this.#hasBegun && response.compact_revision === 0n) {
        this.#settle.reject(cancellationOf(response.cancel_reason));
      }
      return this.fail(undefined);
    }
    this.onInterrupted();
    clearTimeout(this.#resumeTimer);
    this.#resumeTimer = setTimeout(() => this.#owner.follow(this), RESUME_MS);
  }

  #push(response: WatchResponse, size: number): void {
    this.#arrived.push({ response, size });
    this.#unreadSize += size;
    if (this.#unreadSize > CLIENT_WATCH_QUEUE_SIZE && !this.#isAway) {
      this.#isAway = true;
      this.#source = undefined;
      this.#owner.leave(this);
    }
    this.#wake?.();
  }

  /** Ends the watcher. Its reader first gets the buffered responses, and then `error`, if any. */
  fail(error: Error | undefined): void {
    if (this.#end !== undefined) return;
    this.#end = { error };
    this.#source = undefined;
    clearTimeout(this.#resumeTimer);
    unlisten(this.#signal, this.#onAbort);
    this.#owner.leave(this);
    this.#settle.reject(error ?? new EtcdError("CANCELED", "the watch has ended"));
    this.#wake?.();
  }

  /** Ends the watcher and drops the buffered responses. Its reader gets only `error`, if any. */
  close(error?: Error): void {
    this.#arrived = [];
    this.#position = 0;
    this.fail(error);
  }

  /**
   * Resolves to the next response, or to undefined at the end. If the server has canceled the watcher, the last
   * response has `canceled` set.
   */
  async read(): Promise<WatchResponse | undefined> {
    while (this.#position === this.#arrived.length) {
      if (this.#end?.error !== undefined) throw this.#end.error;
      if (this.#end !== undefined) return undefined;
      await new Promise<void>((resolve) => this.#wake = resolve);
    }
    const { response, size } = this.#arrived[this.#position++];
    this.#unreadSize -= size;
    if (this.#position < this.#arrived.length) return response;
    this.#arrived = [];
    this.#position = 0;
    if (this.#isAway && this.#end === undefined) {
      this.#isAway = false;
      this.#owner.follow(this);
    }
    return response;
  }
}
