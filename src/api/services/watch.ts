import { create, toBinary } from "@bufbuild/protobuf";
import { Watch, WatchRequestSchema } from "../../gen/etcdserverpb/watch_pb.ts";
import { Watch as BrowserWatch, WatchResponseSchema as BrowserResponseSchema } from "../../gen/keelson/v1/watch_pb.ts";
import { WATCH_FRAGMENT_OVERHEAD } from "../../base/limits.ts";
import { MARKS_METADATA, marksText } from "../../base/history/marks.ts";
import { type MemoryBudget, type MemoryLimit, Reservation, Use } from "../../transport/admission/mod.ts";
import {
  Code,
  type MessageBody,
  ownError,
  pathOf,
  PROXY_METADATA,
  type RpcError,
  type StreamCall,
  TOKEN_RENEWED,
  tokenEnded,
  tryLater,
} from "../../transport/rpc/call/mod.ts";
import {
  type Caller,
  type CredentialUse,
  LentMessage,
  type LoadMeter,
  type LoadWindow,
  type MeteredStream,
  NamespaceRefusal,
  noFigures,
  type StateFacade,
  subjectOfKeys,
  type TenantWatchers,
  tokenOf,
  type WatchCreateRequest,
  watcherCost,
  type WatchOwner,
  type WatchStream,
} from "../../member/mod.ts";
import { decodeWatchRequest, Parts, type WatchRequest } from "../../transport/wire/mod.ts";
import { AFTER_LOGOUT, denialText, fromApply, fromRefusal } from "../errors.ts";
import { clientOf } from "../client_name.ts";
import type { MemberHost } from "../host.ts";
import { implement } from "../implement.ts";
import { encoded } from "../implementation.ts";
import { isOfGoClient, type Renewal } from "../renewed_tokens.ts";
import { ForeignWatchers } from "../foreign_watchers.ts";

/** How long a stream whose token has ended may take to catch up, before it is ended regardless. */
const ENDING_MS_MAX = 3000;

const WATCH_PATH = pathOf(Watch.method.watch);
const OBSERVE_PATH = pathOf(BrowserWatch.method.observe);
/**
 * The size at which Observe splits its events into several messages. Whatever `--max-request-bytes` is, this size stays
 * below the 4 MiB that gRPC clients accept by default, even as JSON.
 */
const OBSERVED_FRAGMENT_SIZE = 256 * 1024;

const tooMany = (flag: string): RpcError =>
  ownError("TOO_MANY_WATCHERS", {
    detail: `of this client; cancel some of them first, or have the operator raise ${flag}`,
  });
const NO_ROOM: Record<MemoryLimit, RpcError> = {
  server: tryLater("TOO_MANY_STREAMS", { detail: "--max-buffered-bytes" }),
  share: tooMany("--max-buffered-bytes"),
  client: tooMany("--max-client-buffered-bytes"),
};

/**
 * The next two errors have the code UNAVAILABLE, after which clients resume their watchers. Any other code, or a cancel
 * response, would make clients give the watchers up.
 */
const REAUTHENTICATE = ownError("WATCH_CREDENTIALS_EXPIRED");
const NOT_RESUMED = tryLater("WATCH_NOT_RESUMED");
/** For this long after a stream opens, a watcher with a start revision is assumed to be resuming from a lost stream. */
const RESUMING_MS = 5000;
/**
 * Go's client silently retries after NOT_RESUMED. If one connection keeps retrying for this long, its client is assumed
 * to have no other member to fail over to.
 */
const RETRYING_MS = 3000;
/** When each connection's latest series of NOT_RESUMED refusals began and ended. The key is the connection's budget. */
const retries = new WeakMap<object, { readonly firstMs: number; readonly lastMs: number }>();

export const watchService = implement(Watch, (host: MemberHost) => ({ host }), {
  // An event is encoded once, from the stored record, for all of its watchers.
  watch: encoded(decodeWatchRequest, {
    access: "request",
    servesGuests: true,
    effect: "read",
    audit: (request) => request.kind === "create" ? { keys: [{ use: "watch", ...request.create }] } : {},
    lastsAs: "watch",
    handle(onRequest, { host, call, caller }) {
      const session = new WatchSession(host, caller, call);
      sendMarks(host, call);
      onRequest((request, bytes) => session.take(request, bytes));
    },
  }),
});

/** Sends the cluster's marks if the client has asked for them. keelson.v1.Watch, which runs on this, sends its own. */
function sendMarks({ member }: MemberHost, call: StreamCall): void {
  if (call.metadata.get(MARKS_METADATA) !== "true" || call.path !== WATCH_PATH) return;
  const marks = marksText(member.marks);
  if (marks !== "") call.send(toBinary(BrowserResponseSchema, create(BrowserResponseSchema, { marks })));
}

/** One client's stream: requests go to the hub, responses are taken from the stream's outbox while the client reads. */
class WatchSession implements WatchOwner {
  readonly #facade: StateFacade;
  readonly #caller: Caller;
  readonly #host: MemberHost;
  readonly #call: StreamCall;
  /** The call's budget is read for each event, and would be reached through all of the call's interceptors. */
  readonly #budget: MemoryBudget;
  readonly #stream: WatchStream;
  readonly #tenantWatchers: TenantWatchers;
  readonly #foreignWatchers: ForeignWatchers;
  readonly #sharedSizeMin: number;
  readonly #meter: LoadMeter;
  readonly #metered: MeteredStream;
  readonly #renewal: Renewal | undefined;
  /** Whether the client is Keelson's proxy or uses keelson.v1.Watch, and so expects progress for the whole stream. */
  readonly #expectsProgress: boolean;
  readonly #credentialUse: CredentialUse = { endsAtExpiry: true, requires: "nothing", end: () => this.#endWithToken() };
  /** When the stream first tried to end because its token had ended. */
  #endingSinceMs: number | undefined = undefined;
  /** True while the call applies backpressure. */
  #isBlocked = false;
  /** Requests are not read while the outbox is full, since each gets a response. */
  #isPaused = false;
  /** The memory that the watchers hold in the call's budget. */
  readonly #watchers: Reservation;
  #counted = 0;
  #resumesUntilMs: number;

  constructor(host: MemberHost, caller: Caller, call: StreamCall) {
    const { facade } = host.member;
    this.#facade = facade;
    this.#caller = caller;
    this.#host = host;
    this.#call = call;
    this.#budget = call.budget;
    this.#sharedSizeMin = call.sharedSizeMin ?? Infinity;
    this.#resumesUntilMs = host.clock.monotonicMs() + RESUMING_MS;
    this.#watchers = new Reservation(call.budget, Use.LASTING);
    this.#renewal = host.renewedTokens.follow(call);
    this.#expectsProgress = call.path !== WATCH_PATH || call.metadata.get(PROXY_METADATA) !== undefined;
    const hasSignedToken = caller.proof === "oidc" || caller.proof === "jwt";
    const tracksStarts = (hasSignedToken || isOfGoClient(call)) && !this.#expectsProgress;
    this.#stream = facade.watch({
      owner: this,
      tracksStarts,
      tracksResumption: this.#renewal !== undefined || (hasSignedToken && !this.#expectsProgress),
      isGuest: caller.proof === "guest",
      responseSizeMax: call.path === OBSERVE_PATH
        ? OBSERVED_FRAGMENT_SIZE
        : host.requestSizeMax + WATCH_FRAGMENT_OVERHEAD,
      progressIntervalMs: host.watchProgressIntervalMs,
      denialText: (denied, key, rangeEnd) => {
        call.refused?.(encodeCreate(key, rangeEnd), fromApply(denied));
        return denialText(denied);
      },
      reauthenticate: () => this.#endForCredential(REAUTHENTICATE),
    });
    this.#tenantWatchers = facade.namespaces.watchersOf(this.#stream, caller);
    this.#foreignWatchers = new ForeignWatchers(host, call, this.#stream, () => this.drain());
    facade.openCredentials.add(call, caller, this.#credentialUse);
    if (tracksStarts) {
      facade.logins.addUse(call, {
        token: tokenOf(call),
        end: (certainty) => this.#endForCredential(AFTER_LOGOUT[certainty]),
      });
    }
    this.#meter = host.member.loadMeter;
    this.#meter.streams.add(this.#metered = { stream: this.#stream, client: () => clientOf(call, caller) });
    call.onDrain(() => {
      this.#isBlocked = false;
      this.drain();
    });
    // As in etcd, a client that half-closes its stream still gets its events.
    call.onHalfClose(() => {});
    call.onCancel((cause) => {
      host.metrics.streamCancelled("watch", cause);
      facade.endWatch(this.#stream);
      this.#meter.streams.delete(this.#metered);
      this.#tenantWatchers.close();
      this.#watchers.end();
    });
  }

  drain(): void {
    this.#tenantWatchers.prune();
    if (!this.#facade.authorizeOrHold(this.#stream)) return;
    const { clock, metrics } = this.#host;
    const startMs = clock.monotonicMs();
    const eventCount = this.#send();
    if (this.#stream.hasFailed) return this.#call.abort(fromApply("unreadable"));
    if (eventCount > 0) {
      const seconds = (clock.monotonicMs() - startMs) / 1000;
      metrics.watchSendSeconds.observe(seconds);
      metrics.watchSendSecondsPerEvent.observe(seconds / eventCount);
    }
    if (this.#isPaused && !this.#stream.isFull) {
      this.#isPaused = false;
      this.#call.resume();
    }
    this.#facade.serveWatchers();
  }

  /** Sends queued responses until the call applies backpressure. Returns the number of events sent. */
  #send(): number {
    const call = this.#call;
    const stream = this.#stream;
    const { window } = this.#meter;
    const before = stream.sentEventCount;
    while (!this.#isBlocked) {
      this.#isBlocked = call.deferIfCrowded?.() ?? false;
      if (this.#isBlocked) break;
      const message = window === undefined ? this.#next() : this.#nextCounted(window);
      if (message === undefined) break;
      const hasRoom = message instanceof Uint8Array ? call.send(message) : call.sendBody(message);
      if (!hasRoom) this.#isBlocked = true;
    }
    return stream.sentEventCount - before;
  }

  #next(): Uint8Array | MessageBody | undefined {
    const isShared = this.#sharedSizeMin < Infinity && this.#stream.nextBlockSize >= this.#sharedSizeMin;
    return isShared || this.#budget.isTight ? this.#borrow() : this.#stream.next();
  }

  /** Takes the next response, and counts it for `keelson top` if it is in the sample. */
  #nextCounted(window: LoadWindow): Uint8Array | MessageBody | undefined {
    const weight = this.#stream.queuedSize === 0 ? 0 : window.responses.next();
    if (weight === 0) return this.#next();
    const { nextRange: range, sentEventCount } = this.#stream;
    const keys = range === undefined ? [] : [subjectOfKeys(range.key, range.rangeEnd)];
    const message = this.#next();
    const bytes = message instanceof Uint8Array ? message.length : message?.size ?? 0;
    const events = this.#stream.sentEventCount - sentEventCount;
    window.count(this.#metered.client(), keys, { ...noFigures(), bytes, events }, weight);
    return message;
  }

  #countRequest(window: LoadWindow, request: WatchRequest, bytes: Uint8Array): void {
    const weight = window.smallCalls.next();
    if (weight === 0) return;
    const keys = request.kind === "create" ? [subjectOfKeys(request.create.key, request.create.rangeEnd)] : [];
    window.count(this.#metered.client(), keys, { ...noFigures(), reads: 1, bytes: bytes.length }, weight);
  }

  /**
   * Takes a response that is not copied. It stays in the memory of the outbox until it is sent, so a watcher near its
   * memory limit neither waits for the budget nor holds any of it while its client pauses.
   */
  #borrow(): MessageBody | undefined {
    const response = this.#stream.lend(() => this.#onReturned());
    return response instanceof LentMessage ? new Parts([response.bytes], response) : response;
  }

  /** The transport calls this while it writes, so no response may be sent from here. */
  #onReturned(): void {
    this.#facade.serveWatchers();
    if (this.#isPaused && !this.#stream.isFull) this.#host.clock.defer(() => this.#call.isClosed || this.drain());
  }

  take(request: WatchRequest, bytes: Uint8Array): void {
    const { clock, metrics } = this.#host;
    const startMs = clock.monotonicMs();
    if (this.#meter.window !== undefined) this.#countRequest(this.#meter.window, request, bytes);
    switch (request.kind) {
      case "create":
        this.#create(request.create, bytes);
        break;
      case "cancel":
        this.#tenantWatchers.delete(request.watchId);
        this.#stream.cancel(request.watchId);
        break;
      case "progress":
        this.#stream.requestProgress();
    }
    if (this.#call.isClosed) return;
    this.#releaseUnused();
    this.drain();
    if (this.#stream.isFull && !this.#isPaused) {
      this.#isPaused = true;
      this.#call.pause();
    }
    const seconds = request.kind === "progress" ? metrics.watchProgressSeconds : metrics.watchControlSeconds;
    seconds.observe((clock.monotonicMs() - startMs) / 1000);
  }

  /** A watcher holds memory until its client cancels it, so it must fit into the client's share of the budget. */
  #create(request: WatchCreateRequest, bytes: Uint8Array): void {
    const { openCredentials } = this.#facade;
    // The caller of a page's stream is replaced when a Change request brings a newer token.
    openCredentials.add(this.#call, this.#caller, this.#credentialUse);
    const cost = watcherCost(request.key, request.rangeEnd);
    if (this.#caller.proof === "guest" && !this.#admitGuest(request, bytes, cost)) return;
    const hasRoom = this.#watchers.tryHold(cost);
    // A watcher without a start revision is new. Clients resume their old watchers first, so resuming is over.
    if (request.startRevision <= 0) this.#resumesUntilMs = 0;
    if (hasRoom) this.#counted += cost;
    else this.#call.budget.noteRefusal?.();
    const denied = this.#facade.checkWatch(this.#caller, this.#stream, request);
    // The request gets no response, so the client repeats it on its next stream. It would take a refusal as final.
    if (this.#endingSinceMs !== undefined || openCredentials.hasTokenEnded(this.#call)) return this.#endWithToken();
    if (denied === "invalid_auth_token") this.#endForNewToken();
    if (this.#call.isClosed) return;
    const limit = hasRoom ? undefined : this.#call.budget.lastingLimit?.(cost) ?? "share";
    if (denied === undefined && limit !== undefined && limit !== "client") this.#refuseStream();
    // A guest's watcher is not counted against the tenant's watcher limit, which guests could otherwise exhaust.
    const isCounted = denied === undefined && this.#caller.proof !== "guest";
    const tenant = isCounted ? this.#facade.namespaces.admitWatch(this.#call, request.key) : undefined;
    const isOver = tenant instanceof NamespaceRefusal;
    const refusal = denied !== undefined ? fromApply(denied) : isOver ? fromRefusal(tenant) : limit && NO_ROOM[limit];
    if (refusal !== undefined) this.#call.refused?.(bytes, refusal);
    else this.#call.noteKeys?.([{ use: "watch", key: request.key, rangeEnd: request.rangeEnd }]);
    const id = this.#stream.create(request, denied === undefined ? refusal?.message : denialText(denied));
    if (!isOver) this.#tenantWatchers.add(id, tenant);
    if (id !== undefined) this.#foreignWatchers.check(request.startRevision);
  }

  /**
   * Ends the stream because its token has ended, once its client can resume every watcher despite a compaction. A stream
   * that does not get that far in time ends too. Its client then resumes after the last event that it has received.
   */
  #endWithToken(): void {
    const nowMs = this.#host.clock.monotonicMs();
    const isOverdue = nowMs - (this.#endingSinceMs ??= nowMs) >= ENDING_MS_MAX;
    if (!this.#prepareResumption() && this.#stream.watcherCount > 0 && !isOverdue) return;
    this.#endForCredential(tokenEnded(this.#stream.compactRevision));
  }

  /** Ends the stream at once. Every end for a credential's sake comes here, so that no watcher resumes too early. */
  #endForCredential(error: RpcError): void {
    // Clients resume their watchers only after UNAVAILABLE. A blocked call may be in the middle of a message.
    if (error.code === Code.UNAVAILABLE && !this.#isBlocked) {
      for (const progress of this.#stream.finalProgress()) this.#call.send(progress);
    }
    this.#call.abort(error);
  }

  /** Sends the progress that lets the client resume despite a compaction. Returns false if not all was sent yet. */
  #prepareResumption(): boolean {
    // A queued event may spare its watcher the progress notification.
    this.drain();
    const stream = this.#stream;
    if (stream.queuedSize > 0) return false;
    const isPrepared = this.#expectsProgress ? stream.requestProgress() : stream.prepareResumption();
    this.drain();
    return isPrepared && stream.queuedSize === 0;
  }

  /**
   * Ends a stream whose JWT has expired, so that its client opens it again with a current one.
   *
   * A stream stays open if a watcher is suspended or behind, since the client might not be able to resume that. One
   * without watchers stays open too, or a client with a fixed token would retry for ever.
   */
  #endForNewToken(): void {
    if (this.#renewal?.(this.#host.clock.wallMs()) === undefined) return;
    if (this.#prepareResumption()) this.#endForCredential(TOKEN_RENEWED);
  }

  /**
   * Returns false if a guest's watcher was refused; the cancel reason makes clients retry. If the stream has no other
   * watcher, it throws instead, which ends the stream.
   */
  #admitGuest(request: WatchCreateRequest, bytes: Uint8Array, cost: number): boolean {
    const limit = this.#call.budget.admitGuestMemory?.(cost, this.#host.clock.monotonicMs());
    if (limit === undefined) return true;
    const refusal = tryLater("TOO_MANY_STREAMS", { detail: `the guests' part of ${limit}` });
    if (this.#stream.watcherCount === 0) throw refusal;
    this.#call.refused?.(bytes, refusal);
    this.#stream.create(request, refusal.message);
    return false;
  }

  /**
   * Ends the stream by throwing, if it is being resumed or has no watchers. The client can then try another member,
   * which may have memory, whereas it would treat the cancellation of a watcher as final.
   */
  #refuseStream(): void {
    const nowMs = this.#host.clock.monotonicMs();
    const { budget, path } = this.#call;
    if (nowMs < this.#resumesUntilMs) {
      const known = retries.get(budget);
      const firstMs = known !== undefined && nowMs - known.lastMs < RETRYING_MS ? known.firstMs : nowMs;
      // Retries of keelson.v1.Watch are not tracked: its clients see the error, and many may share a proxy's
      // connection.
      if (path === WATCH_PATH) retries.set(budget, { firstMs, lastMs: nowMs });
      if (nowMs - firstMs < RETRYING_MS) throw NOT_RESUMED;
    }
    if (this.#stream.watcherCount === 0) throw NO_ROOM.server;
  }

  /** Releases the memory that was reserved for watchers that were refused or canceled. */
  #releaseUnused(): void {
    const unused = this.#counted - this.#stream.watchersCost;
    if (unused <= 0) return;
    this.#counted -= unused;
    this.#watchers.give(unused);
  }
}

/** A create request for this range, for the audit log. */
function encodeCreate(key: Uint8Array, rangeEnd: Uint8Array): Uint8Array {
  const requestUnion = { case: "createRequest", value: { key, rangeEnd } } as const;
  return toBinary(WatchRequestSchema, create(WatchRequestSchema, { requestUnion }));
}
