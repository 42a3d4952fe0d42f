/**
 * etcd's Watch service through the proxy. Each client stream has one session. Sessions with the same forwarded headers
 * share their upstream watchers through a `WatchGroup`.
 */

import { decodeStreamed, type Renewal } from "../../../api/mod.ts";
import { Reservation, Use } from "../../../transport/admission/mod.ts";
import { PROXY_CALL_COST, PROXY_COPIED_SIZE_MAX, PROXY_WATCHER_COST } from "./limits.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { compareMarks, MARKS_METADATA } from "../../../base/history/marks.ts";
import { clampInt64 } from "../../../base/varint.ts";
import { cancellationOf, EtcdError, isTokenError } from "../../../client/mod.ts";
import {
  type Init,
  KeelsonWatchResponse,
  Watch,
  type WatchCreateRequest,
  WatchResponse,
} from "../../../client/messages/mod.ts";
import { type Method, ownError, type StreamCall } from "../../../transport/rpc/call/mod.ts";
import { Parts } from "../../../transport/wire/mod.ts";
import { AS_IT_IS, type Translation } from "./forward.ts";
import { asRpcError, asUpstreamError, headersKey, passedHeaders } from "./passed_on.ts";
import type { Upstream } from "./upstream.ts";
import {
  type ProgressListener,
  type ProxyWatcher,
  type WatchedRange,
  watchedRange,
  WatchGroup,
} from "./watch_group.ts";
import { eventsFrom, idField, SharedResponse, type WatchMessage, withHeader } from "./watch_message.ts";

/** The reasons for cancelling a watcher. COMPACTED and DUPLICATE_ID are etcd's texts. */
const COMPACTED = "etcdserver: mvcc: required revision has been compacted";
const DUPLICATE_ID = "mvcc: duplicate watch ID provided on the WatchStream";
const NO_ROOM = ownError("TOO_MANY_WATCHERS", { detail: "of this client; cancel some of them first" }).message;
const RESPONSE_TOO_LARGE = ownError("PROXY_BUFFER_LIMIT_EXCEEDED");

const REAUTHENTICATE = asUpstreamError(ownError("WATCH_CREDENTIALS_EXPIRED"));
const MARKS_CHANGED = new EtcdError("UNAVAILABLE", "the proxy has reconnected to a cluster that may have other data");

/** How long a stream whose token has expired waits for the responses of the cluster that precede its end. */
const PROGRESS_WAIT_MS = 2000;

/** The id of responses that are for no watcher. */
const NO_WATCHER = -1n;

export class WatchService {
  readonly #upstream: Upstream;
  /** Each group, with its number of sessions. */
  readonly #groups = new Map<WatchGroup, number>();
  /** The group that a new session joins unless it is stalled, keyed by the call's forwarded headers. */
  readonly #newest = new Map<string, WatchGroup>();
  #sharedEventCount = 0;

  constructor(upstream: Upstream) {
    this.#upstream = upstream;
  }

  method(translation: Translation = AS_IT_IS): Method {
    return { kind: "bidi_streaming", path: Watch.watch.path, handle: (call) => this.#serve(call, translation) };
  }

  /** The number of upstream watchers that sharing saves. */
  get sharingCount(): number {
    return this.#groups.keys().reduce((sum, group) => sum + group.sharingCount, 0);
  }

  get sharedEventCount(): number {
    return this.#groups.keys().reduce((sum, group) => sum + group.sharedEventCount, this.#sharedEventCount);
  }

  #serve(call: StreamCall, translation: Translation): void {
    const headers = passedHeaders(call);
    const key = headersKey(headers);
    const newest = this.#newest.get(key);
    const group = newest !== undefined && !newest.isStalled
      ? newest
      : new WatchGroup({ upstream: this.#upstream, headers, translation });
    this.#newest.set(key, group);
    this.#groups.set(group, (this.#groups.get(group) ?? 0) + 1);
    new WatchSession(call, group, this.#upstream, () => {
      const sessionCount = this.#groups.get(group)! - 1;
      if (sessionCount > 0) return void this.#groups.set(group, sessionCount);
      this.#groups.delete(group);
      if (this.#newest.get(key) === group) this.#newest.delete(key);
      this.#sharedEventCount += group.sharedEventCount;
    });
  }
}

class WatchSession implements ProgressListener {
  readonly call: StreamCall;
  readonly #group: WatchGroup;
  /** Watchers to whose creation the cluster has not responded yet. */
  readonly #unconfirmed = new Set<ClientWatcher>();
  readonly #watchers = new Map<bigint, ClientWatcher>();
  /** Watchers that a compaction has ended. As on a member, each keeps its id until the client cancels it. */
  readonly #compacted = new Map<bigint, ClientWatcher>();
  /** Watchers that were suspended because the client's stream was full. They resume when it drains. */
  readonly #behind = new Set<ClientWatcher>();
  readonly #upstream: Upstream;
  readonly #renewal: Renewal | undefined;
  /** The cluster's compact revision, while the stream waits for the progress response that precedes its end. */
  #endingCompactRevision: number | undefined = undefined;
  /** Whether the client waits for the response to a progress request. */
  #awaitsProgress = false;
  /** Whether the client compares the cluster's marks. A client of keelson.v1.Watch does not have to ask for them. */
  readonly #wantsMarks: boolean;
  /** The marks that the client was sent, or undefined before its first watcher is created. */
  #marks: string | undefined = undefined;
  #nextId = 0n;
  #isBlocked = false;
  /**
   * Whether reading requests is paused. It pauses while the client does not read, since each request adds a response.
   */
  #isPaused = false;

  constructor(call: StreamCall, group: WatchGroup, upstream: Upstream, onEnd: () => void) {
    this.#upstream = upstream;
    this.#renewal = upstream.renewedTokens.follow(call);
    this.call = call;
    this.#group = group;
    this.#wantsMarks = call.metadata.get(MARKS_METADATA) === "true" || call.path !== Watch.watch.path;
    call.onMessage((bytes) => this.#take(bytes));
    call.onDrain(() => this.#drained());
    // A client that has sent its last request still gets its events: the call ends when the client does.
    call.onHalfClose(() => {});
    call.onCancel(() => {
      this.#leave();
      onEnd();
    });
  }

  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  #take(bytes: Uint8Array): void {
    const { create_request, cancel_request, progress_request } = decodeStreamed(
      (message) => Watch.watch.request.decode(message),
      bytes.slice(),
    );
    if (create_request !== undefined) this.#create(create_request);
    else if (cancel_request !== undefined) this.#cancel(cancel_request.watch_id);
    else if (progress_request !== undefined && this.#hasWatchers) {
      this.#awaitsProgress = true;
      this.#group.awaitProgress(this);
    }
    if (!this.#isBlocked || this.#isPaused) return;
    this.#isPaused = true;
    this.call.pause();
  }

  #create(request: WatchCreateRequest): void {
    const watcher = new ClientWatcher(this, request);
    if (!this.call.budget.tryReserve(watcher.cost)) return this.#refuse(NO_ROOM);
    this.#unconfirmed.add(watcher);
    this.#group.add(watcher);
  }

  /**
   * Passes on the marks by which the client recognizes a wiped cluster. It compares them only when a watcher is created,
   * so the stream ends if the proxy resumes a watcher at a cluster with other marks.
   */
  noteMarks(marks: string): void {
    if (!this.#wantsMarks) return;
    if (this.#marks === undefined) {
      this.#marks = marks;
      if (marks !== "") this.#note(this.call.send(KeelsonWatchResponse.encode({ marks })));
    } else if (compareMarks(this.#marks, marks) !== "same") this.fail(MARKS_CHANGED);
  }

  /**
   * Passes on the cluster's confirmation or refusal of a new watcher. The proxy's own refusals wait for this too, since
   * a client matches these responses to its requests by their order.
   */
  confirm(watcher: ClientWatcher, message: WatchMessage): void {
    const refusal = this.#cancelReasonFor(watcher, message);
    if (refusal !== undefined) {
      this.#release(watcher);
      const hasOldToken = this.#watchers.size > 0 && cancellationOf(refusal).reason === "INVALID_AUTH_TOKEN";
      const token = hasOldToken ? this.#renewal?.(this.#upstream.clock.wallMs()) : undefined;
      return token === undefined ? this.#refuse(refusal) : this.#endForNewToken(token, message);
    }
    this.#unconfirmed.delete(watcher);
    watcher.setId(watcher.id === 0n ? this.#chooseId() : watcher.id);
    this.#watchers.set(watcher.id, watcher);
    this.send(new SharedResponse(message.body), watcher.idField);
    if (watcher.isUnwanted) this.#cancel(watcher.id);
  }

  /**
   * As a member does, ends the stream so that its client resumes with a current JWT, and first sends progress to the
   * watchers that would otherwise resume wrongly. If the cluster does not respond in time, only the new watcher is
   * refused.
   */
  #endForNewToken(token: string, { revision, cancelReason }: WatchMessage): void {
    const watchers = [...this.#watchers.values()];
    const from = watchers.reduce((lowest, { resumeRevision }) => Math.min(lowest, resumeRevision), revision);
    const cancel = this.#group.findCompactRevision(watchers[0].range, from, token, (compactRevision) => {
      this.#endingCompactRevision = compactRevision;
      if (this.#hasWatchers) this.#group.awaitProgress(this);
    });
    this.#upstream.clock.after(PROGRESS_WAIT_MS, () => {
      cancel();
      this.#endingCompactRevision = undefined;
      this.#refuse(cancelReason);
    });
  }

  /** Returns why a new watcher is refused, if it is. The checks are in etcd's order. */
  #cancelReasonFor({ id, hasNegativeStart }: ClientWatcher, message: WatchMessage): string | undefined {
    if (hasNegativeStart) return COMPACTED;
    if (message.isCanceled) return message.cancelReason;
    return id !== 0n && this.#isTaken(id) ? DUPLICATE_ID : undefined;
  }

  #isTaken(id: bigint): boolean {
    return this.#watchers.has(id) || this.#compacted.has(id);
  }

  #chooseId(): bigint {
    while (this.#isTaken(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  #refuse(reason: string): void {
    this.respond({ watch_id: NO_WATCHER, created: true, canceled: true, cancel_reason: reason });
  }

  /** An unknown id gets no response, as in etcd. */
  #cancel(id: bigint): void {
    const watcher = this.#watchers.get(id) ?? this.#compacted.get(id);
    if (watcher === undefined) {
      // Unconfirmed watchers have the placeholder ID 0, which is also the real ID of a stream's first watcher. Go's
      // client cancels twice, and its second cancellation of that first watcher must not hit an unconfirmed one.
      if (id === 0n && this.#nextId > 0n) return;
      const unconfirmed = this.#unconfirmed.values().find((each) => each.id === id && !each.isUnwanted);
      if (unconfirmed !== undefined) unconfirmed.isUnwanted = true;
      return;
    }
    this.#release(watcher);
    this.respond({ watch_id: id, canceled: true });
  }

  /** Ends a client's watcher that the cluster had created and has now cancelled, and tells the client. */
  end(watcher: ClientWatcher, message: WatchMessage): void {
    if (this.#watchers.get(watcher.id) !== watcher) return;
    if (message.compactRevision === 0) this.#release(watcher);
    else {
      this.#watchers.delete(watcher.id);
      this.#compacted.set(watcher.id, watcher);
      if (!this.#hasWatchers) this.#group.forget(this);
    }
    if (!message.isCreated) return this.send(new SharedResponse(message.body), watcher.idField);
    // The proxy has recreated the watcher with the original call's token. If that is refused, end the stream, because
    // only the client can get a new token.
    if (isTokenError(cancellationOf(message.cancelReason))) return this.#endForRefusedToken(watcher);
    this.respond({ watch_id: watcher.id, canceled: true, cancel_reason: message.cancelReason });
  }

  get #hasWatchers(): boolean {
    return this.#watchers.size > 0 || this.#unconfirmed.size > 0;
  }

  #release(watcher: ClientWatcher): void {
    if (!this.#unconfirmed.delete(watcher) && !this.#watchers.delete(watcher.id)) this.#compacted.delete(watcher.id);
    this.#group.remove(watcher);
    this.#behind.delete(watcher);
    watcher.room?.end();
    this.call.budget.release(watcher.cost);
    if (!this.#hasWatchers) this.#group.forget(this);
  }

  fallBehind(watcher: ClientWatcher): void {
    this.#behind.add(watcher);
    // Release the reserved memory, because the client may not read for an unlimited time.
    watcher.room?.end();
    watcher.room = undefined;
  }

  /**
   * Sends events, or returns false if the client's memory budget has no space for them. The upstream stream is shared
   * and cannot be paused, so the watcher rereads them from the history once there is space. That is impossible for the
   * later fragments of a response (`isRest`), which may begin within a revision.
   */
  sendEvents(watcher: ClientWatcher, response: SharedResponse, isRest: boolean): boolean {
    const { budget } = this.call;
    const { body } = response;
    const { room: granted, idField } = watcher;
    watcher.room = undefined;
    if (granted === undefined && body.length <= PROXY_COPIED_SIZE_MAX && !budget.isTight) {
      this.send(response, idField);
      return true;
    }
    // All clients share one buffer. Each counts it in its budget, since any of them may be the last to read it.
    const size = PROXY_CALL_COST + body.length;
    const room = granted ?? new Reservation(budget, Use.REPEAT);
    room.isOwed = isRest;
    const wait = room.tryExpect(size) ? undefined : room.expect(size);
    if (room.isOver || (wait !== undefined && isRest)) {
      room.end();
      this.call.abort(RESPONSE_TOO_LARGE);
    } else if (wait === undefined) {
      this.#note(this.call.sendBody(new Parts([body, idField], room)));
    } else {
      watcher.room = room;
      void wait.then(() => room.isOver || this.#group.add(watcher));
      return false;
    }
    return true;
  }

  progressed(message: WatchMessage): boolean {
    // Before the stream ends, only the watchers that could not resume need this revision. To wait for all could take too
    // long, because they may be on several upstream streams, which seldom report the same revision of a busy cluster.
    const compactRevision = this.#endingCompactRevision;
    const isEnding = compactRevision !== undefined;
    const watchers = [...this.#watchers.values()].filter((each) => !isEnding || each.resumeRevision < compactRevision);
    if (this.#unconfirmed.size > 0) return false;
    if (!watchers.every((watcher) => this.#group.hasSent(watcher, message.revision))) return false;
    if (isEnding) this.#endForToken(REAUTHENTICATE, compactRevision);
    else if (this.#awaitsProgress) this.send(new SharedResponse(message.body), idField(NO_WATCHER));
    this.#awaitsProgress = false;
    return true;
  }

  /** Sends a response that the proxy itself creates, with the newest header of the cluster. */
  respond(response: Init<WatchResponse>): void {
    this.#note(this.call.send(withHeader(this.#group.header, WatchResponse.encode(response))));
  }

  send(response: SharedResponse, id: Uint8Array): void {
    this.#note(this.call.send(response.to(id)));
  }

  #note(hasRoom: boolean): void {
    if (!hasRoom) this.#isBlocked = true;
  }

  #drained(): void {
    this.#isBlocked = false;
    const behind = [...this.#behind];
    this.#behind.clear();
    for (const watcher of behind) this.#group.add(watcher);
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.call.resume();
  }

  fail(error: EtcdError): void {
    // Just before the member has ended the upstream stream for its token, it has advanced the watchers' feeds.
    if (error.reason === "WATCH_TOKEN_ENDED") this.#endForToken(error, Number(error.metadata.compactRevision));
    else this.call.abort(asRpcError(error));
  }

  /** Ends the stream so that its client resumes with another token. `compactRevision` is 0 if it is unknown. */
  #endForToken(error: EtcdError, compactRevision: number): void {
    for (const watcher of this.#watchers.values()) this.#prepareResumption(watcher, compactRevision);
    this.call.abort(asRpcError(error));
  }

  /** Sends progress to a watcher that would otherwise resume before its start, or at a compacted revision. */
  #prepareResumption(watcher: ClientWatcher, compactRevision: number): void {
    const next = this.#group.nextOf(watcher);
    if (!watcher.resumesBeforeStart && watcher.resumeRevision >= Math.min(compactRevision, next)) return;
    const { header } = WatchResponse.decode(withHeader(this.#group.header, EMPTY_BYTES));
    this.call.send(WatchResponse.encode({ header: { ...header, revision: BigInt(next - 1) }, watch_id: watcher.id }));
  }

  /**
   * Ends the stream because the cluster has refused its token for a watcher that the proxy has recreated. If that token
   * may not be outlived, the member is about to end the other watchers' stream, and sends their progress first.
   */
  #endForRefusedToken(refused: ClientWatcher): void {
    // The session has released this watcher, but its client will resume it with the others.
    this.#prepareResumption(refused, 0);
    if (this.#watchers.size === 0 || this.#renewal !== undefined) return this.#endForToken(REAUTHENTICATE, 0);
    this.#upstream.clock.after(PROGRESS_WAIT_MS, () => this.#endForToken(REAUTHENTICATE, 0));
  }

  #leave(): void {
    const watchers = [...this.#unconfirmed, ...this.#watchers.values(), ...this.#compacted.values()];
    for (const watcher of watchers) this.#release(watcher);
  }
}

class ClientWatcher implements ProxyWatcher {
  /** The watch ID. Until the watcher is confirmed, this is the ID that the client has asked for, or 0. */
  id: bigint;
  readonly range: WatchedRange;
  readonly cost: number;
  readonly #session: WatchSession;
  idField: Uint8Array = EMPTY_BYTES;
  readonly hasNegativeStart: boolean;
  readonly #wantsProgress: boolean;
  next: number;
  /** A lower bound of the revision at which Go's client would resume the watcher on another stream. */
  resumeRevision: number;
  /**
   * Until its first event, Go's client resumes a watcher without a start revision at the revision of its confirmation,
   * which precedes its start. Unlike a member, the proxy cannot tell whether that revision has changed a watched key.
   */
  resumesBeforeStart: boolean;
  #isConfirmed = false;
  /** Whether the client has cancelled the watcher before it was confirmed. */
  isUnwanted = false;
  /** The memory reservation for the watcher's next events, if it had to wait for space. */
  room: Reservation | undefined;

  constructor(session: WatchSession, request: WatchCreateRequest) {
    this.#session = session;
    this.id = request.watch_id;
    this.range = watchedRange(request);
    this.cost = PROXY_WATCHER_COST + 2 * this.range.id.length;
    this.#wantsProgress = request.progress_notify;
    this.hasNegativeStart = request.start_revision < 0n;
    this.next = this.resumeRevision = clampInt64(request.start_revision);
    this.resumesBeforeStart = request.start_revision === 0n;
  }

  /** Assigns the final ID, and marks the watcher as confirmed to its client. */
  setId(id: bigint): void {
    this.id = id;
    this.idField = idField(id);
    this.#isConfirmed = true;
  }

  marked(marks: string): void {
    this.#session.noteMarks(marks);
  }

  created(message: WatchMessage): void {
    this.resumeRevision ||= message.revision;
    if (!this.#isConfirmed) this.#session.confirm(this, message);
  }

  ended(message: WatchMessage): void {
    if (this.#isConfirmed) this.#session.end(this, message);
    else this.#session.confirm(this, message);
  }

  deliver(message: WatchMessage, response: SharedResponse, isRest: boolean): boolean {
    const { firstRevision, lastRevision } = message;
    if (lastRevision === 0) {
      // Drop a progress notification from before the watcher's start revision, or the client would resume too early.
      const isWanted = this.#wantsProgress && message.revision + 1 >= this.next;
      if (isWanted && !this.#session.isBlocked) this.#session.send(response, this.idField);
    } else if (this.#session.isBlocked && !isRest) {
      this.#session.fallBehind(this);
      return false;
    } else if (lastRevision >= this.next) {
      const events = firstRevision >= this.next ? response : new SharedResponse(eventsFrom(message, this.next));
      if (!this.#session.sendEvents(this, events, isRest)) return false;
      this.resumeRevision = lastRevision + 1;
      this.resumesBeforeStart = false;
    }
    return true;
  }

  failed(error: EtcdError): void {
    this.#session.fail(error);
  }
}
