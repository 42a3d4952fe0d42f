/**
 * The relay's end on the core thread, which runs the member. It executes the calls that arrive from one front thread, a
 * worker that handles client connections. Each connection has a lane: an ordered channel of records between the
 * threads.
 */
import { type Budget, type ClientJob, Scheduler } from "../../admission/mod.ts";
import { utf8, utf8Text } from "../../../base/bytes.ts";
import { IdMap } from "../../../base/id_map.ts";
import { RELAY_BACKLOG_SIZE_MIN, RELAY_SLICE_SIZE } from "./limits.ts";
import { RingBuffer } from "../../../base/ring_buffer.ts";
import type { Clock } from "../../../io/clock.ts";
import {
  CANCELED,
  type MessageBody,
  metadataFromPairs,
  type Method,
  NO_METADATA,
  noBufferSpace,
  type RequestPart,
  RpcError,
} from "../call/mod.ts";
import type { Waker } from "../../../io/threads.ts";
import { CoreBody } from "./core_body.ts";
import { type CallLane, type CoreCall, CoreStreamCall, CoreUnaryCall } from "./core_calls.ts";
import { Lane } from "./lane.ts";
import { Link, type LinkEnd } from "./link.ts";
import type { Mirror } from "./mirror.ts";
import { PieceBuffers } from "./piece_buffers.ts";
import {
  decodeStatus,
  encodeOffer,
  encodeStatus,
  nextId,
  PartFlag,
  RECORD_HEAD_SIZE,
  ToCore,
  ToFront,
} from "./records.ts";

/**
 * Bytes of a connection's responses that may wait for space in the ring buffer to the front thread. Above this limit,
 * the core thread stops handling the connection's requests.
 */
const RELAY_RESPONSES_SIZE_MAX = 64 * 1024;

/** What the relays of all front threads have in common. */
export interface RelayedServices {
  readonly waker: Waker;
  readonly clock: Clock;
  readonly methods: readonly Method[];
  /** The core thread's budget. */
  readonly budget: Budget;
}

export interface CoreRelayParts extends RelayedServices {
  readonly end: LinkEnd;
  readonly mirror: Mirror;
}

export class CoreRelay {
  readonly parts: CoreRelayParts;
  readonly link: Link;
  readonly pieces: PieceBuffers;
  readonly scheduler: Scheduler;
  callCount = 0;
  /** The lanes (one per client connection) with streams that wait for space in the ring buffer. */
  readonly waiting = new RingBuffer<CoreLane>();
  readonly #lanes = new IdMap<CoreLane>();

  constructor(parts: CoreRelayParts) {
    this.parts = parts;
    this.pieces = new PieceBuffers(parts.end.pieces);
    this.scheduler = Scheduler.of(parts.clock);
    this.link = new Link({ ...parts, later: (flush) => queueMicrotask(flush), onFrame: this.#onFrame });
  }

  /**
   * Cancels the front thread's calls, frees their resources, and accepts no more. It works even if that thread is dead.
   */
  close(): void {
    this.link.close();
    for (const lane of this.#lanes.values()) {
      this.#lanes.delete(lane.id);
      lane.close();
    }
  }

  /** Cancels the open calls without the front thread's help. Their lanes stay, in case that thread runs again. */
  abortCalls(): void {
    for (const lane of this.#lanes.values()) {
      this.scheduler.forEach(lane.share.time, lane.calls.values(), (call) => call.abort(CANCELED));
    }
  }

  /**
   * Resumes waiting lanes after a lane has sent all its records. The first one resumes even if many lanes still wait
   * for the ring buffer, since other clients could otherwise starve it.
   */
  readonly drain = (): void => {
    for (let left = this.waiting.size; left > 0; left--) {
      const lane = this.waiting.shift()!;
      if (lane.drain()) this.waiting.push(lane);
      if (this.link.isCrowded) return;
    }
  };

  readonly #onFrame = (id: number, bytes: Uint8Array, view: DataView, start: number, end: number): void => {
    const lane = this.#lanes.get(id);
    if (lane === undefined) return this.#lanes.add(new CoreLane(this, id, utf8Text(bytes.subarray(start, end))));
    if (start < end) return lane.receive(bytes, view, start, end);
    this.#lanes.delete(id);
    lane.close();
  };
}

/**
 * When a lane's incoming records are handled: as they arrive, in the client's next time slice, or once the lane's
 * queued responses have been sent.
 */
type Reading = "at once" | "in turn" | "after responses";

/** The core thread's end of a client connection. It has its own account in that thread's scheduler. */
class CoreLane extends Lane implements CallLane {
  readonly peer: string;
  readonly calls = new IdMap<CoreCall>();
  metadata = NO_METADATA;
  certificate: Uint8Array | undefined = undefined;
  origin: { isClosed: boolean } = { isClosed: false };
  nowMs = 0;
  readonly #relay: CoreRelay;
  readonly #bodies = new IdMap<CoreBody>();
  /** The streaming calls that wait for space in the ring buffer that leads to the front thread. */
  readonly #waiting = new RingBuffer<CoreStreamCall>();
  #hasTurn = false;

  #lastBodyId = 0;
  #metadataCost = 0;
  #part: RequestPart & { readonly callId: number } | undefined = undefined;
  /** The bytes of records from the front thread that this thread has handled but not yet acknowledged. */
  #takenSize = 0;
  #reading: Reading = "at once";

  constructor(relay: CoreRelay, id: number, peer: string) {
    super(relay.link, id, relay.parts.budget.share(peer), "core");
    this.#relay = relay;
    this.peer = peer;
    this.share.onUser = (name = "") => this.send(ToFront.USER, 0, 0, utf8(name));
    this.share.onTenant = (id = "") => this.send(ToFront.TENANT, 0, 0, utf8(id));
  }

  override receive(bytes: Uint8Array, view: DataView, start: number, end: number): void {
    const { scheduler, parts: { clock } } = this.#relay;
    if (this.#reading === "at once") {
      this.nowMs = clock.monotonicMs();
      if (!scheduler.tryRead(this.share.time, this.nowMs)) this.#readInTurn();
    }
    if (this.#reading !== "at once") return this.keepUnread(bytes, start, end);
    super.receive(bytes, view, start, end);
    if (this.#isOutOfTime) this.#readInTurn();
  }

  partOf(callId: number): RequestPart | undefined {
    const part = this.#part;
    this.#part = undefined;
    return part?.callId === callId ? part : undefined;
  }

  sendBody(callId: number, body: MessageBody, isCall: boolean): void {
    if (this.isClosed) return body.close();
    const id = this.#lastBodyId = nextId(this.#lastBodyId, this.#bodies);
    const offered = new CoreBody(id, body, isCall, this, this.#relay.pieces);
    this.#bodies.add(offered);
    if (isCall) this.share.tryBeginCall(0);
    this.send(ToFront.BODY, callId, body.size, encodeOffer(offered.offer(this.#relay.parts.mirror)));
  }

  /**
   * Makes a stream wait while the ring is full. One event for thousands of streams fills any ring, and queuing its
   * copies would exhaust the budget and end the streams.
   */
  deferIfCrowded(call: CoreStreamCall): boolean {
    if (this.unsent.size < RELAY_SLICE_SIZE && (this.#hasTurn || !this.link.isCrowded)) return false;
    if (this.#waiting.size === 0 && !this.#hasTurn) this.#relay.waiting.push(this);
    this.#waiting.push(call);
    return true;
  }

  /** Lets waiting streams send. Returns whether some still wait. */
  drain(): boolean {
    this.#hasTurn = true;
    while (this.#waiting.size > 0 && this.unsent.size < RELAY_SLICE_SIZE) this.#waiting.shift()!.drain();
    this.#hasTurn = false;
    return this.#waiting.size > 0;
  }

  override close(): void {
    super.close();
    this.#relay.scheduler.forEach(this.share.time, this.calls.values(), (call) => call.cancel(CANCELED));
    for (const { id } of this.#bodies.values()) this.#closeBody(id);
    this.share.release(this.#metadataCost);
    this.share.close();
  }

  protected override sendUnsent(sizeMax: number): boolean {
    const hasMore = super.sendUnsent(sizeMax);
    if (this.#reading === "after responses" && !hasMore) this.#readInTurn();
    if (this.#relay.waiting.size > 0 && !hasMore) queueMicrotask(this.#relay.drain);
    return hasMore;
  }

  #closeBody(id: number): void {
    const body = this.#bodies.get(id)!;
    this.#bodies.delete(id);
    body.close();
    if (body.isCall) this.share.endCall(0);
  }

  get #isOutOfTime(): boolean {
    return this.#reading === "in turn";
  }

  #readInTurn(): void {
    this.#reading = "in turn";
    this.#relay.scheduler.submit(this.share.time, this.#input);
  }

  readonly #input: ClientJob = {
    isInput: true,
    step: () => {
      this.#reading = "at once";
      this.nowMs = this.#relay.parts.clock.monotonicMs();
      this.takeUnread();
      return this.#isOutOfTime ? "running" : "done";
    },
  };

  protected take(kind: number, id: number, number: number, bytes: Uint8Array): boolean {
    const { clock, methods } = this.#relay.parts;
    // Acknowledge the bytes to the front thread before running the call. The response ends the request's memory
    // reservation there, and a request that is still unacknowledged would then be charged to the memory budget again.
    this.#takenSize += RECORD_HEAD_SIZE + bytes.length;
    if (this.#takenSize >= RELAY_BACKLOG_SIZE_MIN) {
      this.send(ToFront.TAKEN, 0, this.#takenSize);
      this.#takenSize = 0;
    }
    if (kind >= ToCore.CALL) this.#call(methods[kind - ToCore.CALL], id, this.nowMs + number, bytes);
    else this.#takeOther(kind, id, number, bytes);
    this.nowMs = clock.monotonicMs();
    if (this.unsent.size > RELAY_RESPONSES_SIZE_MAX) this.#reading = "after responses";
    else if (this.#relay.scheduler.isTimeUp(this.nowMs)) this.#reading = "in turn";
    return this.#reading === "at once";
  }

  #call(method: Method, id: number, deadlineMs: number, request: Uint8Array): void {
    this.#relay.callCount++;
    // Only the metadata is charged to the memory budget here. The front thread charges the call itself.
    const cost = this.#metadataCost;
    if (!this.share.tryBeginCall(cost)) return this.send(ToFront.FAIL, id, ...encodeStatus(noBufferSpace(this.share)));
    if (method.kind === "unary") new CoreUnaryCall(this, id, method, deadlineMs, cost).start(method, request);
    else new CoreStreamCall(this, id, method, deadlineMs, cost).start(method, request);
  }

  #takeOther(kind: number, id: number, number: number, bytes: Uint8Array): void {
    switch (kind) {
      case ToCore.METADATA:
        this.metadata = metadataFromPairs(JSON.parse(utf8Text(bytes)));
        this.share.release(this.#metadataCost);
        return this.share.reserve(this.#metadataCost = number);
      case ToCore.CERTIFICATE:
        this.certificate = bytes.length === 0 ? undefined : bytes.slice();
        return;
      case ToCore.PART:
        this.#part = {
          callId: id,
          isFollowUp: (number & PartFlag.FOLLOW_UP) !== 0,
          isRenewal: (number & PartFlag.RENEWAL) !== 0,
          leaseKey: bytes.length === 0 ? undefined : bytes.slice(),
        };
        return;
      case ToCore.LEFT:
        // Later calls clean up, so they must be repeated after a failover although the client has left.
        this.origin.isClosed = true;
        this.origin = { isClosed: false };
        return;
      case ToCore.PING:
        return this.send(ToFront.PONG, 0);
      case ToCore.FETCH:
        return this.#bodies.get(id)!.sendPiece(number);
      case ToCore.CLOSE_BODY:
        return this.#closeBody(id);
      case ToCore.SEEK_BODY:
        return this.#bodies.get(id)!.seek(number);
      case ToCore.CANCEL:
        return this.calls.get(id)?.cancel(new RpcError(...decodeStatus(number, bytes)));
      default:
        // The call is gone if its handler has ended it meanwhile.
        return (this.calls.get(id) as CoreStreamCall | undefined)?.take(kind, number, bytes);
    }
  }
}
