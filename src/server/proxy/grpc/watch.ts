/** etcd's Watch service through the proxy: one session for each client's stream, whose watchers belong to a group. */

import { decodeStreamed } from "../../../api/mod.ts";
import { Reservation, Use } from "../../../transport/admission/mod.ts";
import { PROXY_CALL_COST, PROXY_COPIED_SIZE_MAX, PROXY_WATCHER_COST } from "./limits.ts";
import { clampInt64 } from "../../../base/varint.ts";
import { cancellationOf, EtcdError, isTokenError } from "../../../client/mod.ts";
import { type Init, Watch, type WatchCreateRequest, WatchResponse } from "../../../client/messages/mod.ts";
import { type Method, ownError, type StreamCall } from "../../../transport/rpc/call/mod.ts";
import { Parts } from "../../../transport/wire/mod.ts";
import { AS_IT_IS, type Translation } from "./forward.ts";
import { asUpstreamError, headersKey, passedHeaders, refusalOf } from "./passed_on.ts";
import type { Upstream } from "./upstream.ts";
import {
  type ProgressListener,
  type ProxyWatcher,
  type WatchedRange,
  watchedRange,
  WatchGroup,
} from "./watch_group.ts";
import { eventsFrom, idField, SharedResponse, type WatchMessage, withHeader } from "./watch_message.ts";

/** etcd's texts, and one of ours. */
const COMPACTED = "etcdserver: mvcc: required revision has been compacted";
const DUPLICATE_ID = "mvcc: duplicate watch ID provided on the WatchStream";
const NO_ROOM = ownError("TOO_MANY_WATCHERS", { detail: "of this client; cancel some of them first" }).message;
const RESPONSE_TOO_LARGE = ownError("PROXY_BUFFER_LIMIT_EXCEEDED");

const REAUTHENTICATE = asUpstreamError(ownError("WATCH_CREDENTIALS_EXPIRED"));

/** The id of responses that are for no watcher. */
const NO_WATCHER = -1n;

export class WatchService {
  readonly #upstream: Upstream;
  /** With the number of their sessions. */
  readonly #groups = new Map<WatchGroup, number>();
  /** By the headers of the calls: the group that a new session joins, unless it is stalled. */
  readonly #newest = new Map<string, WatchGroup>();
  #sharedEventCount = 0;

  constructor(upstream: Upstream) {
    this.#upstream = upstream;
  }

  method(translation: Translation = AS_IT_IS): Method {
    return { kind: "bidi_streaming", path: Watch.watch.path, handle: (call) => this.#serve(call, translation) };
  }

  /** Watchers that need no watcher of the cluster for themselves. */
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
    new WatchSession(call, group, () => {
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
  readonly #watchers = new Map<bigint, ClientWatcher>();
  /** Watchers whose events found no space: they continue when there is some. */
  readonly #behind = new Set<ClientWatcher>();
  #nextId = 0n;
  #isBlocked = false;
  /** Requests are not read while the client does not read either, since each gets a response. */
  #isPaused = false;

  constructor(call: StreamCall, group: WatchGroup, onEnd: () => void) {
    this.call = call;
    this.#group = group;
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
    else if (progress_request !== undefined && this.#watchers.size > 0) this.#group.awaitProgress(this);
    if (!this.#isBlocked || this.#isPaused) return;
    this.#isPaused = true;
    this.call.pause();
  }

  #create(request: WatchCreateRequest): void {
    const { start_revision: start } = request;
    if (start < 0n) return this.#refuse(COMPACTED);
    const id = request.watch_id === 0n ? this.#chooseId() : request.watch_id;
    if (this.#watchers.has(id)) return this.#refuse(DUPLICATE_ID);
    const watcher = new ClientWatcher(this, id, request);
    if (!this.call.budget.tryReserve(watcher.cost)) return this.#refuse(NO_ROOM);
    this.#watchers.set(id, watcher);
    this.#group.add(watcher);
  }

  #chooseId(): bigint {
    while (this.#watchers.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  #refuse(reason: string): void {
    this.respond({ watch_id: NO_WATCHER, created: true, canceled: true, cancel_reason: reason });
  }

  /** An unknown id gets no response, as in etcd. */
  #cancel(id: bigint): void {
    const watcher = this.#watchers.get(id);
    if (watcher === undefined) return;
    if (!watcher.isCreated) {
      watcher.isUnwanted = true;
      return;
    }
    this.#group.remove(watcher);
    this.forget(watcher);
    this.respond({ watch_id: id, canceled: true });
  }

  /** The group must not know it any more. */
  forget(watcher: ClientWatcher): void {
    if (this.#watchers.get(watcher.id) !== watcher) return;
    this.#watchers.delete(watcher.id);
    this.#behind.delete(watcher);
    watcher.room?.end();
    this.call.budget.release(watcher.cost);
    if (this.#watchers.size === 0) this.#group.forget(this);
  }

  /** Cancels a watcher that was not wanted any more before the cluster had created it. */
  cancelCreated(watcher: ClientWatcher): void {
    this.#cancel(watcher.id);
  }

  fallBehind(watcher: ClientWatcher): void {
    this.#behind.add(watcher);
    // The client may pause for as long as it likes.
    watcher.room?.end();
    watcher.room = undefined;
  }

  /**
   * Sends events. False: there is no space for them. The stream to the cluster is shared and cannot be paused, so the watcher
   * reads them from the history once there is space. That is not possible within a revision, where `isRest`.
   */
  sendEvents(watcher: ClientWatcher, response: SharedResponse, isRest: boolean): boolean {
    const { budget } = this.call, { body } = response, { room: granted, idField } = watcher;
    watcher.room = undefined;
    if (granted === undefined && body.length <= PROXY_COPIED_SIZE_MAX && !budget.isTight) {
      this.send(response, idField);
      return true;
    }
    // One copy for all clients; each counts it, since it may be the last one to read it.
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
    if (!this.#watchers.values().every((watcher) => this.#group.hasSent(watcher, message.revision))) return false;
    this.send(new SharedResponse(message.body), idField(NO_WATCHER));
    return true;
  }

  /** A response of the proxy itself, with the newest header of the cluster. */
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
    this.call.abort(refusalOf(error));
  }

  #leave(): void {
    this.#group.forget(this);
    for (const watcher of this.#watchers.values()) {
      this.#group.remove(watcher);
      watcher.room?.end();
      this.call.budget.release(watcher.cost);
    }
    this.#watchers.clear();
    this.#behind.clear();
  }
}

class ClientWatcher implements ProxyWatcher {
  readonly id: bigint;
  readonly range: WatchedRange;
  readonly cost: number;
  readonly #session: WatchSession;
  readonly idField: Uint8Array;
  readonly #wantsProgress: boolean;
  next: number;
  /** Its client knows of it. */
  isCreated = false;
  /** Its client has cancelled it before. */
  isUnwanted = false;
  /** Space for its next events, for which it waits or has waited. */
  room: Reservation | undefined;

  constructor(session: WatchSession, id: bigint, request: WatchCreateRequest) {
    this.#session = session;
    this.id = id;
    this.idField = idField(id);
    this.range = watchedRange(request);
    this.cost = PROXY_WATCHER_COST + 2 * this.range.id.length;
    this.#wantsProgress = request.progress_notify;
    this.next = clampInt64(request.start_revision);
  }

  created(message: WatchMessage): void {
    if (this.isCreated) return;
    this.isCreated = true;
    this.#session.send(new SharedResponse(message.body), this.idField);
    if (this.isUnwanted) this.#session.cancelCreated(this);
  }

  ended(message: WatchMessage): void {
    this.#session.forget(this);
    const isRefusal = message.isCreated;
    if (isRefusal && this.isCreated) {
      // The proxy had to create it again, with the token of the original call. Only the client can get a new one.
      if (isTokenError(cancellationOf(message.cancelReason))) return this.#session.fail(REAUTHENTICATE);
      this.#session.respond({ watch_id: this.id, canceled: true, cancel_reason: message.cancelReason });
    } else {
      this.#session.send(new SharedResponse(message.body), isRefusal ? idField(NO_WATCHER) : this.idField);
    }
  }

  deliver(message: WatchMessage, response: SharedResponse, isRest: boolean): boolean {
    const { firstRevision, lastRevision } = message;
    if (lastRevision === 0) {
      // A client resumes after the revision of a notification, so that must not lie before the watcher's start.
      const isWanted = this.#wantsProgress && message.revision + 1 >= this.next;
      if (isWanted && !this.#session.isBlocked) this.#session.send(response, this.idField);
    } else if (this.#session.isBlocked && !isRest) {
      this.#session.fallBehind(this);
      return false;
    } else if (firstRevision >= this.next) {
      return this.#session.sendEvents(this, response, isRest);
    } else {
      const events = eventsFrom(message, this.next);
      if (events !== undefined) return this.#session.sendEvents(this, new SharedResponse(events), isRest);
    }
    return true;
  }

  failed(error: EtcdError): void {
    this.#session.fail(error);
  }
}
