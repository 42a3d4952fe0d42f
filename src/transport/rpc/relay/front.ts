/**
 * The relay's end on a front thread, a worker that handles client connections. Its methods forward their calls to the
 * core thread, which runs the member. Each connection has a lane: an ordered channel of records between the threads.
 */
import { assert } from "../../../base/assert.ts";
import { type BudgetShare, type MemoryBudget, Scheduler } from "../../admission/mod.ts";
import { EMPTY_BYTES, utf8, utf8Text } from "../../../base/bytes.ts";
import { IdMap } from "../../../base/id_map.ts";
import { RELAY_BACKLOG_SIZE_MIN, RELAY_REQUESTS_SIZE_MAX } from "./limits.ts";
import type { Clock } from "../../../io/clock.ts";
import {
  type Call,
  CANCELED,
  type Metadata,
  type Method,
  NO_METADATA,
  noBufferSpace,
  RpcError,
  type StreamCall,
  type UnaryCall,
} from "../call/mod.ts";
import type { Waker } from "../../../io/threads.ts";
import { FrontBody } from "./front_body.ts";
import { type FrontCall, FrontStream, FrontUnary } from "./front_calls.ts";
import { Lane } from "./lane.ts";
import { Link, type LinkEnd } from "./link.ts";
import type { Mirror } from "./mirror.ts";
import { PieceBuffers } from "./piece_buffers.ts";
import { decodeOffer, decodeStatus, encodeStatus, metadataCost, nextId, PartFlag, ToCore, ToFront } from "./records.ts";

/** The properties of an RPC method that a front thread needs to relay its calls to the core thread. */
export type MethodShape = Pick<Method, "path" | "kind" | "mayBlock">;

/** A client's connection, as the relay needs it: its address, and a way to pause and resume reading. */
export interface FrontClient {
  readonly remoteAddress: string;
  /** Stops reading from the client until `release`. */
  hold(): void;
  release(): void;
}

export class FrontRelay {
  readonly clock: Clock;
  readonly link: Link;
  readonly mirror: Mirror;
  readonly pieces: PieceBuffers;
  readonly scheduler: Scheduler;
  readonly lanes = new IdMap<FrontLane>();
  /** How many times the relay has stopped reading from a client. */
  holdCount = 0;
  /** The lanes by their connection's share of the memory budget, which the calls of every transport carry. */
  readonly #laneOfShare = new WeakMap<MemoryBudget, FrontLane>();
  #lastId = 0;

  constructor(end: LinkEnd, mirror: Mirror, waker: Waker, clock: Clock) {
    this.mirror = mirror;
    this.pieces = new PieceBuffers(end.pieces);
    this.clock = clock;
    this.scheduler = Scheduler.of(clock);
    this.link = new Link({
      end,
      waker,
      // Flush after all sockets of this iteration are read: each wake-up costs the core thread as much as several
      // requests.
      later: (flush) => clock.defer(flush),
      onFrame: (id, bytes, view, start, end) => this.lanes.get(id)?.receive(bytes, view, start, end),
    });
  }

  /**
   * Opens a lane (an ordered channel to the core thread) for a client's connection. All calls whose budget is `share`
   * use it. The caller has to close it.
   */
  connect(client: FrontClient, share: BudgetShare): FrontLane {
    const lane = new FrontLane(this, this.#lastId = nextId(this.#lastId, this.lanes), share, client);
    this.lanes.add(lane);
    this.#laneOfShare.set(share, lane);
    return lane;
  }

  /**
   * Calls `onDone` once the core thread has handled everything relayed so far for the connection that owns `share`, or
   * that connection has closed.
   */
  afterCoreTurn(share: BudgetShare, onDone: () => void): void {
    const lane = this.#laneOfShare.get(share);
    assert(lane !== undefined, "a connection has a lane before it is served");
    lane.afterCoreTurn(onDone);
  }

  /** Returns proxies for the core thread's methods. `shapes` must list them in the same order as on that thread. */
  methods(shapes: readonly MethodShape[]): Method[] {
    const laneOf = (call: Call) => this.#laneOfShare.get(call.budget)!;
    return shapes.map(({ path, kind, mayBlock }, position): Method => {
      if (kind === "unary") {
        const handle = (call: UnaryCall, request: Uint8Array) =>
          laneOf(call).callUnary(position, call, request, mayBlock ? 0 : request.length);
        return { path, kind, mayBlock, handle };
      }
      const handle = (call: StreamCall, request = EMPTY_BYTES) => laneOf(call).callStream(position, call, request);
      return { path, kind, handle };
    });
  }
}

export class FrontLane extends Lane {
  readonly #relay: FrontRelay;
  readonly #client: FrontClient;
  readonly #calls = new IdMap<FrontCall>();
  readonly #bodies = new IdMap<FrontBody>();
  #lastId = 0;
  /** The core thread has been told of this lane. */
  #isKnown = false;
  /** Bytes of the records that the core thread has handled. */
  #takenSize = 0;
  /** The bytes that the transport has reserved in the memory budget for the open calls' requests. */
  #reservedSize = 0;
  /** The additional bytes that `#countBacklog` has charged to the memory budget. */
  #countedSize = 0;
  #isHeld = false;
  #hasClientLeft = false;
  #onPong: (() => void) | undefined = undefined;
  /** The metadata and certificate that were last sent to the core thread. */
  #metadata = NO_METADATA;
  #metadataText = "";
  #metadataCost = 0;
  #certificate: Uint8Array | undefined = undefined;

  constructor(relay: FrontRelay, id: number, share: BudgetShare, client: FrontClient) {
    super(relay.link, id, share, "front");
    this.#relay = relay;
    this.#client = client;
    this.awaitRoom();
  }

  callUnary(method: number, call: UnaryCall, request: Uint8Array, reservedSize: number): void {
    this.#add(new FrontUnary(this.#begin(method, call, request), call, reservedSize));
  }

  callStream(method: number, call: StreamCall, request: Uint8Array): void {
    const stream = new FrontStream(this.#begin(method, call, request), call, this);
    this.#add(stream);
    stream.listen();
  }

  /**
   * Calls `onDone` once the core thread has handled what was sent so far, or the lane is closed. One wait at a time.
   */
  afterCoreTurn(onDone: () => void): void {
    if (this.isClosed) return onDone();
    this.#onPong = onDone;
    this.send(ToCore.PING, 0);
  }

  override send(kind: number, id: number, number?: number, bytes?: Uint8Array): void {
    super.send(kind, id, number, bytes);
    // For a new call, `#add` calls `#countBacklog` instead, once the call's memory reservation is known.
    if (kind < ToCore.CALL) this.#countBacklog();
  }

  override trySend(kind: number, id: number, number: number, bytes: Uint8Array): boolean {
    const { share } = this;
    // The transport has already admitted the request, so it is refused only as a last resort: the socket is already
    // paused because too many requests wait for the core thread, and the server's whole memory budget is used up.
    if (this.#isHeld && !share.canOverrun(bytes.length) && !share.hasRoomFor(bytes.length)) {
      share.noteRefusal();
      return false;
    }
    this.send(kind, id, number, bytes);
    if (this.#isHeld || this.sentSize - this.#takenSize <= RELAY_REQUESTS_SIZE_MAX) return true;
    this.#isHeld = true;
    this.#relay.holdCount++;
    this.#client.hold();
    return true;
  }

  /**
   * Closes the lane of a client that has left, once no call is open. The transport cancels the client's own calls, but
   * an HTTP request may need more calls to clean up, such as the revocation of a lease that it has granted.
   */
  closeWhenIdle(): void {
    this.#hasClientLeft = true;
    if (this.#calls.size > 0) this.send(ToCore.LEFT, 0);
    this.#closeLaterIfIdle();
  }

  /** The check is deferred, since the response to one call may start the next in a microtask. */
  #closeLaterIfIdle(): void {
    if (this.#calls.size > 0) return;
    this.#relay.clock.defer(() => {
      if (this.#calls.size === 0 && !this.isClosed) this.close();
    });
  }

  override close(): void {
    super.close();
    this.#countBacklog();
    this.#endPing();
    this.#relay.lanes.delete(this.id);
    this.#keepMetadata(NO_METADATA, "", 0);
    for (const body of this.#bodies.values()) body.fail(CANCELED);
    const { code, message } = CANCELED;
    this.#relay.scheduler.forEach(this.share.time, this.#calls.values(), ({ call }) => call.fail(code, message));
    this.awaitRoom();
  }

  protected override sendUnsent(sizeMax: number): boolean {
    if (this.isClosed) {
      if (this.#isKnown) this.link.writeFrame(this.id, EMPTY_BYTES);
      return false;
    }
    if (this.#isKnown) return super.sendUnsent(sizeMax);
    this.#isKnown = true;
    this.link.writeFrame(this.id, utf8(this.#client.remoteAddress));
    return true;
  }

  /** Sends a call and returns its id. Throws an RpcError if the lane is closed or out of memory. */
  #begin(method: number, { metadata, certificate, deadlineMs, part }: Call, request: Uint8Array): number {
    if (this.isClosed) throw CANCELED;
    if (metadata !== this.#metadata) this.#tellMetadata(metadata);
    if (certificate !== this.#certificate) this.send(ToCore.CERTIFICATE, 0, 0, this.#certificate = certificate);
    const id = this.#lastId = nextId(this.#lastId, this.#calls);
    if (part !== undefined) {
      const flags = (part.isFollowUp ? PartFlag.FOLLOW_UP : 0) | (part.isRenewal ? PartFlag.RENEWAL : 0);
      this.send(ToCore.PART, id, flags, part.leaseKey);
    }
    // The clocks of two threads need not have the same origin.
    const leftMs = deadlineMs === Infinity ? Infinity : deadlineMs - this.#relay.clock.monotonicMs();
    if (!this.trySend(ToCore.CALL + method, id, leftMs, request)) throw noBufferSpace(this.share);
    return id;
  }

  /**
   * Sends only the first value of each name, as handlers read no other. With one byte, HPACK can repeat a 4 KB field.
   */
  #tellMetadata(metadata: Metadata): void {
    const firsts = new Map<string, string>();
    for (const [name, value] of metadata.entries()) if (!firsts.has(name)) firsts.set(name, value);
    const text = JSON.stringify([...firsts]);
    const cost = metadataCost(text.length, firsts.size);
    if (text !== this.#metadataText && !this.trySend(ToCore.METADATA, 0, cost, utf8(text))) {
      throw noBufferSpace(this.share);
    }
    this.#keepMetadata(metadata, text, cost);
  }

  /** Remembers the last metadata, and counts it in the budget, because it outlives its call and may be large. */
  #keepMetadata(metadata: Metadata, text: string, cost: number): void {
    this.share.release(this.#metadataCost - cost);
    this.#metadata = metadata;
    this.#metadataText = text;
    this.#metadataCost = cost;
  }

  #add(added: FrontCall): void {
    this.#calls.add(added);
    this.#reservedSize += added.reservedSize;
    this.#countBacklog();
    added.call.onCancel((cause) => {
      this.#remove(added);
      this.send(ToCore.CANCEL, added.id, ...encodeStatus(cause));
    });
  }

  #remove({ id, reservedSize }: FrontCall): void {
    if (!this.#calls.has(id)) return;
    this.#calls.delete(id);
    this.#reservedSize -= reservedSize;
    this.#countBacklog();
    if (this.#hasClientLeft) this.#closeLaterIfIdle();
  }

  /**
   * Charges the records that the core thread has not handled yet to the client's memory budget, whichever thread holds
   * them. Bytes that the transport has already reserved are subtracted: charging them twice would fill the pool of open
   * calls, which refuses calls instead of making them wait. The remainder is mostly stream messages, and requests of
   * calls that were canceled in transit.
   */
  #countBacklog(): void {
    const backlogSize = this.isClosed ? 0 : this.sentSize - this.#takenSize;
    const size = backlogSize < RELAY_BACKLOG_SIZE_MIN ? 0 : Math.max(0, backlogSize - this.#reservedSize);
    if (size === this.#countedSize) return;
    this.share.reserve(size - this.#countedSize);
    this.#countedSize = size;
  }

  protected take(kind: number, id: number, number: number, bytes: Uint8Array): boolean {
    switch (kind) {
      case ToFront.TAKEN:
        this.#onTaken(number);
        break;
      case ToFront.PONG:
        this.#endPing();
        break;
      case ToFront.USER:
        this.share.setUser(utf8Text(bytes) || undefined);
        break;
      case ToFront.TENANT:
        this.share.setTenant(utf8Text(bytes) || undefined);
        break;
      case ToFront.PIECE:
        this.#bodies.get(id)?.add(bytes);
        break;
      case ToFront.SHARED_PIECE:
        this.#bodies.get(id)?.addShared(this.#relay.pieces, number);
        break;
      case ToFront.PIECE_FAILED:
        this.#bodies.get(id)?.fail(new RpcError(...decodeStatus(number, bytes)));
        break;
      default:
        this.#takeForCall(kind, id, number, bytes);
    }
    return true;
  }

  /** Passes a record from the core thread to the call `id`. Drops it if the client has cancelled that call. */
  #takeForCall(kind: number, id: number, number: number, bytes: Uint8Array): void {
    const found = this.#calls.get(id);
    if (kind === ToFront.BODY) {
      const body = new FrontBody(decodeOffer(bytes), number, this, this.#bodies, this.#relay.mirror);
      if (found === undefined) body.close();
      else found.takeBody(body);
    } else if (kind === ToFront.FAIL) found?.call.fail(...decodeStatus(number, bytes));
    else found?.take(kind, number, bytes);
    if (found?.call.isClosed) this.#remove(found);
  }

  #endPing(): void {
    this.#onPong?.();
    this.#onPong = undefined;
  }

  #onTaken(size: number): void {
    this.#takenSize += size;
    this.#countBacklog();
    if (!this.#isHeld || this.sentSize - this.#takenSize > RELAY_REQUESTS_SIZE_MAX / 2) return;
    this.#isHeld = false;
    this.#client.release();
  }
}
