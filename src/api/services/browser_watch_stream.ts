/** One stream of keelson.v1.Watch, which runs on the handler of etcd's Watch and adds heartbeats. */
import { create, toBinary } from "@bufbuild/protobuf";
import { MARKS_TAG } from "../../base/history/marks.ts";
import type { Handles } from "../../base/handles.ts";
import { WIRE_BYTES, WireReader, wireTag, WireWriter } from "../../base/varint.ts";
import {
  WatchProgressRequestSchema,
  WatchRequestSchema as EtcdWatchRequestSchema,
} from "../../gen/etcdserverpb/watch_pb.ts";
import { WatchResponseField as EtcdWatchResponseField } from "../../gen/fields/etcdserverpb.ts";
import { HeartbeatField, WatchResponseField } from "../../gen/fields/keelson.v1.ts";
import { WatchResponseSchema } from "../../gen/keelson/v1/watch_pb.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { jobOf } from "../../base/steps.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import { Scheduler } from "../../transport/admission/mod.ts";
import {
  CANCELED,
  type Code,
  ForwardedStreamCall,
  type MessageBody,
  type RpcError,
  statusOfFault,
  type StreamCall,
  type StreamMethod,
} from "../../transport/rpc/call/mod.ts";
import { Parts, responseRevision } from "../../transport/wire/mod.ts";
import { PrefixedBody } from "./prefixed_body.ts";
import type { ChangeableStream } from "./watch_changes.ts";

/** A stream that has been idle for this long gets a heartbeat. The protocol promises one every 15 s. */
const BROWSER_WATCH_HEARTBEAT_MS = 14_000;
/**
 * When a stream has been idle for this long, progress is requested from its watchers, so that the heartbeat can report
 * a revision. The interval is as long as possible, since heartbeat system calls are the main cost of idle streams.
 */
const BROWSER_WATCH_PROGRESS_MS = 13_000;
/** Interval at which the heartbeat and progress deadlines are checked. */
const BROWSER_WATCH_TICK_MS = 1000;
/** How many watchers a stream creates before it yields to the scheduler. */
const BROWSER_WATCH_CREATES_PER_TURN = 64;
/** How many streams get a heartbeat in one step. Streams that last received the same event all fall due together. */
const HEARTBEATS_PER_STEP = 32;

true satisfies Handles<
  typeof WatchResponseField,
  "response" | "heartbeat" | "memberId" | "frequentHeartbeats" | "marks"
>;
true satisfies Handles<typeof HeartbeatField, "revision">;

/** The protobuf tag of `events`, which is the last field of a watch response. */
const EVENTS_TAG = wireTag(EtcdWatchResponseField.events, WIRE_BYTES);

const PROGRESS_REQUEST = toBinary(
  EtcdWatchRequestSchema,
  create(EtcdWatchRequestSchema, {
    requestUnion: { case: "progressRequest", value: create(WatchProgressRequestSchema) },
  }),
);

export const BARE_HEARTBEAT: Uint8Array = Uint8Array.of(WatchResponseField.heartbeat << 3 | 2, 0);
/** One buffer for all small responses: a call copies a message before the next one is written. */
const scratch = new WireWriter(4096);
const heartbeat = new WireWriter(32);
const reader = new WireReader(EMPTY_BYTES);

/** The heartbeat timer that all streams share. It runs only while a stream is open. */
export class Heartbeats {
  readonly clock: Clock;
  /** The monotonic time of the last timer tick. Streams use it instead of reading the clock for each event. */
  nowMs = 0;
  readonly #outage: () => RpcError | undefined;
  readonly #watches = new Set<BrowserWatch>();
  #timer: Timer | undefined = undefined;
  #isVisiting = false;

  /** `outage` returns the reason why this member cannot serve clients at present, or undefined if it can. */
  constructor(clock: Clock, outage: () => RpcError | undefined) {
    this.#outage = outage;
    this.clock = clock;
  }

  add(watch: BrowserWatch): void {
    if (this.#timer === undefined) this.nowMs = this.clock.monotonicMs();
    this.#timer ??= this.clock.every(BROWSER_WATCH_TICK_MS, () => this.#tick());
    this.#watches.add(watch);
  }

  delete(watch: BrowserWatch): void {
    this.#watches.delete(watch);
    if (this.#watches.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #tick(): void {
    this.nowMs = this.clock.monotonicMs();
    if (this.#isVisiting) return;
    this.#isVisiting = true;
    Scheduler.of(this.clock).submit(undefined, jobOf(this.#visit(), () => this.#isVisiting = false));
  }

  *#visit(): Generator<undefined, void> {
    const outage = this.#outage();
    let count = 0;
    for (const watch of this.#watches) {
      if (outage !== undefined) watch.onOutage(outage);
      else if (!watch.breakSilence()) continue;
      if (++count % HEARTBEATS_PER_STEP === 0) yield;
    }
  }
}

/**
 * Adapts a call for the handler of etcd's Watch: it feeds the create requests to the handler, and wraps the responses.
 */
export class BrowserWatch extends ForwardedStreamCall implements ChangeableStream {
  hasFrequentHeartbeats = false;
  /** The cluster's marks (base/history/marks.ts), which are sent with the member ID. */
  marks = "";
  readonly #heartbeats: Heartbeats;
  /** The requests that remain to be passed to the handler, or undefined if there are none. */
  #requests: Iterator<Uint8Array, void> | undefined;
  #onRequest: ((request: Uint8Array) => void) | undefined = undefined;
  #onCancel: ((cause: RpcError) => void) | undefined = undefined;
  /** The number of create requests that await a response, and the number of active watchers. */
  #pendingCount: number;
  #openCount = 0;
  #lastSentMs = 0;
  /** True if progress has been requested since the last message to the client. */
  #asksProgress = false;
  #isPaused = false;
  #isTurnDue = false;
  #isBlocked = false;
  #isChangeable = false;

  /** `creates` yields `createCount` encoded create requests of etcd's Watch. */
  constructor(call: StreamCall, heartbeats: Heartbeats, creates: Iterator<Uint8Array, void>, createCount: number) {
    super(call);
    this.#heartbeats = heartbeats;
    this.#requests = creates;
    this.#pendingCount = createCount;
  }

  /** `memberId` is given if the stream accepts Change requests. It is sent to the client as the first message. */
  start(method: StreamMethod, memberId: bigint | undefined): void {
    if (method.kind === "bidi_streaming") void method.handle(this);
    this.#heartbeats.add(this);
    this.#lastSentMs = this.#heartbeats.nowMs;
    this.target.onCancel((cause) => this.#close(cause));
    if (memberId !== undefined) {
      this.#isChangeable = true;
      const message = { case: "memberId", value: memberId } as const;
      const first = create(WatchResponseSchema, {
        message,
        frequentHeartbeats: this.hasFrequentHeartbeats || undefined,
        marks: this.marks || undefined,
      });
      this.#noteSent(this.target.send(toBinary(WatchResponseSchema, first)));
    }
    this.#sendRequests();
  }

  get isBusy(): boolean {
    return this.#requests !== undefined;
  }

  take(requests: Iterator<Uint8Array, void>, createCount: number): void {
    this.#requests = requests;
    this.#pendingCount += createCount;
    this.#sendRequests();
  }

  /**
   * Requests progress or sends a heartbeat if the stream has been idle for too long. Returns false if nothing was due.
   */
  breakSilence(): boolean {
    const silentMs = this.#heartbeats.nowMs - this.#lastSentMs;
    // A blocked stream needs no heartbeat, since its client still has data to read.
    if (this.#isBlocked || silentMs < BROWSER_WATCH_PROGRESS_MS) return false;
    if (!this.#asksProgress && this.#pendingCount === 0 && !this.#isPaused) {
      this.#asksProgress = true;
      this.#request(PROGRESS_REQUEST);
    }
    // On a busy member one pass over all streams takes seconds, so an overdue heartbeat cannot wait for the next pass.
    const isOverdue = this.#heartbeats.nowMs - this.#lastSentMs >= BROWSER_WATCH_HEARTBEAT_MS;
    if (isOverdue && !this.isClosed && !this.deferIfCrowded()) this.#heartbeat(0);
    return true;
  }

  /**
   * The timer calls this instead of `breakSilence` during an outage. The stream stays open, as in etcd, but gets no
   * heartbeat, which would make it look up to date.
   */
  onOutage(_cause: RpcError): void {}

  override onMessage(listener: (request: Uint8Array) => void): void {
    this.#onRequest = listener;
  }

  override onHalfClose(): void {}

  override onCancel(listener: (cause: RpcError) => void): void {
    const earlier = this.#onCancel;
    this.#onCancel = earlier === undefined ? listener : (cause) => (earlier(cause), listener(cause));
  }

  override onDrain(listener: () => void): void {
    this.target.onDrain(() => {
      this.#isBlocked = false;
      listener();
    });
  }

  override pause(): void {
    this.#isPaused = true;
  }

  override resume(): void {
    this.#isPaused = false;
    this.#sendRequestsLater();
  }

  override deferIfCrowded(): boolean {
    const isDeferred = super.deferIfCrowded();
    this.#isBlocked ||= isDeferred;
    return isDeferred;
  }

  override send(message: Uint8Array): boolean {
    // A gRPC proxy learns the marks only after the stream has begun. As on a member, only a changeable stream gets them.
    if (message[0] === MARKS_TAG) return !this.#isChangeable || this.#noteSent(this.target.send(message));
    const revision = this.#note(message);
    if (revision !== undefined) return this.#heartbeat(revision);
    return this.#noteSent(this.sendResponse(message));
  }

  /**
   * Under memory pressure even a response without events arrives as a `MessageBody`, with the whole message in `head`.
   */
  override sendBody(body: MessageBody): boolean {
    const revision = body instanceof Parts && body.head?.length === body.size ? this.#note(body.head) : undefined;
    if (revision === undefined) return this.#noteSent(this.sendResponseBody(body));
    body.close();
    return this.#heartbeat(revision);
  }

  override end(): void {
    this.target.end();
    this.#close(CANCELED);
  }

  override fail(code: Code, message: string, details?: Uint8Array): void {
    this.target.fail(code, message, details);
    this.#close(CANCELED);
  }

  /** Wraps and sends a response of etcd's Watch. Like the next two methods, it returns false under backpressure. */
  protected sendResponse(response: Uint8Array): boolean {
    scratch.reset();
    scratch.messageField(WatchResponseField.response, response);
    return this.target.send(scratch.view());
  }

  protected sendResponseBody(body: MessageBody): boolean {
    const head = new WireWriter(16);
    head.tag(WatchResponseField.response, WIRE_BYTES);
    head.varint(body.size);
    return this.target.sendBody(new PrefixedBody(head.view(), body));
  }

  protected sendHeartbeat(revision: number): boolean {
    heartbeat.reset();
    heartbeat.integerField(HeartbeatField.revision, revision);
    scratch.reset();
    scratch.messageField(WatchResponseField.heartbeat, heartbeat.view());
    return this.target.send(scratch.view());
  }

  /**
   * Updates the watcher counts from a response. Returns its revision if it is a progress response for the whole stream.
   */
  #note(message: Uint8Array): number | undefined {
    let isCreated = false;
    let isCanceled = false;
    let watchId = 0;
    reader.reset(message);
    for (let tag = reader.nextTag(); tag !== 0 && tag !== EVENTS_TAG; tag = reader.nextTag()) {
      if (tag >>> 3 === EtcdWatchResponseField.watchId) watchId = reader.int64();
      else if (tag >>> 3 === EtcdWatchResponseField.created) isCreated = reader.bool();
      else if (tag >>> 3 === EtcdWatchResponseField.canceled) isCanceled = reader.bool();
      else reader.skip(tag);
    }
    if (isCreated) {
      this.#pendingCount--;
      if (!isCanceled) this.#openCount++;
    } else if (isCanceled) this.#openCount--;
    return watchId === -1 && !isCreated && !isCanceled ? responseRevision(message) : undefined;
  }

  #close(cause: RpcError): void {
    const onCancel = this.#onCancel;
    this.#onCancel = this.#requests = undefined;
    this.#heartbeats.delete(this);
    onCancel?.(cause);
  }

  /**
   * Passes pending requests to the handler until it pauses. Each takes about 10 us, so other work runs between batches.
   */
  #sendRequests(): void {
    for (let count = 0; this.#requests !== undefined && !this.#isPaused; count++) {
      if (count === BROWSER_WATCH_CREATES_PER_TURN) return this.#sendRequestsLater();
      const { done, value } = this.#requests.next();
      if (done) this.#requests = undefined;
      else this.#request(value);
    }
  }

  #sendRequestsLater(): void {
    if (this.#requests === undefined || this.#isTurnDue) return;
    this.#isTurnDue = true;
    Scheduler.of(this.#heartbeats.clock).later(this.budget.time, () => {
      this.#isTurnDue = false;
      this.#sendRequests();
    });
  }

  #request(request: Uint8Array): void {
    try {
      this.#onRequest?.(request);
    } catch (reason) {
      this.abort(statusOfFault(reason));
    }
  }

  /**
   * Sends a heartbeat. `revision` comes from a progress response, which etcd's Watch sends only once all watchers of
   * the stream have caught up. It is 0 if no such response has arrived in time.
   */
  #heartbeat(revision: number): boolean {
    return this.#noteSent(this.sendHeartbeat(revision));
  }

  #noteSent(isFlowing: boolean): boolean {
    this.#lastSentMs = this.#heartbeats.nowMs;
    this.#asksProgress = false;
    this.#isBlocked ||= !isFlowing;
    if (this.#pendingCount + this.#openCount === 0 && !this.#isChangeable) this.end();
    return isFlowing;
  }
}
