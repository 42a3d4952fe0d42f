/** Sends the messages of a streaming RPC to the client as one HTTP response. */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { HttpField } from "../../io/net.ts";
import { type Holding, type MemoryBudget, Reservation, Scheduler, Use } from "../../transport/admission/mod.ts";
import {
  CANCELED,
  gatherMessage,
  type LocalMessage,
  type LocalStreamCall,
  memoryErrors,
  noBufferSpace,
  reportFault,
  type RpcError,
  startStream,
  statusOf,
  statusOfFault,
  type StreamMethod,
  type StreamReceiver,
} from "../../transport/rpc/call/mod.ts";
import { DirectResponse, type HttpRequest, type Outlet, type OutletListener } from "../exchange/mod.ts";
import { type CallContext, callOptions, cancelAtDeadline, OBSERVE_PATH, WATCH_PATHS } from "./calls.ts";
import { KeptMetadata } from "./metadata.ts";
import { sizeOf } from "./pieces.ts";
import { ConversionRoom } from "./room.ts";
import { sharedEncoding } from "./shared_encoding.ts";
import { sharedPieces } from "./shared_pieces.ts";
import {
  emptyStream,
  STREAM_FIELDS,
  STREAMED_MESSAGE_COST,
  type StreamFormat,
  WHOLE_MESSAGE_SIZE_MAX,
} from "./stream_format.ts";

/**
 * The memory counted for an open stream's call and handler. Its transport, metadata and watchers are counted
 * separately.
 */
const STREAM_COST = 4 * 1024;
/**
 * A large message reserves memory for its conversion, which limits how many are converted at once. Once a write has
 * been blocked for this long, the client counts as paused and that memory is released. The delay is needed because
 * HTTP/2 briefly queues a piece even for a fast client.
 */
const BLOCKED_MS = 5;
/** A stream yields to the scheduler after sending this many bytes of messages. */
const TURN_SIZE = 64 * 1024;

const NO_ROOM = memoryErrors("TOO_MANY_STREAMS");

export interface StreamOptions {
  /** The RPC path of the method that the stream will call. */
  readonly path: string;
  readonly format: StreamFormat;
  /** Aborted with an RpcError when the server stops. The stream then ends with that error. */
  stopSignal: AbortSignal;
}

/** Begins a stream. An exception or a rejection ends it with that error. */
type Start = (stream: HttpStream) => void | Promise<void>;

export class StreamResponse extends DirectResponse {
  readonly #options: StreamOptions;

  constructor(options: StreamOptions, start: Start) {
    super(200, (request) => void new HttpStream(request, options).run(start));
    this.#options = options;
  }

  get path(): string {
    return this.#options.path;
  }

  /** If this stream is a watch, makes it end when `signal` is aborted. `signal` replaces the option `stopSignal`. */
  endWatchAt(signal: AbortSignal): void {
    if (WATCH_PATHS.has(this.#options.path)) this.#options.stopSignal = signal;
  }
}

/**
 * The streams of a server share one abort listener, because adding or removing a listener scans all of a signal's
 * others.
 */
const openStreams = new WeakMap<AbortSignal, Set<HttpStream>>();

function streamsOf(stopSignal: AbortSignal): Set<HttpStream> {
  const known = openStreams.get(stopSignal);
  if (known !== undefined) return known;
  const streams = new Set<HttpStream>();
  openStreams.set(stopSignal, streams);
  stopSignal.addEventListener("abort", () => streams.forEach((stream) => stream.cancel(statusOf(stopSignal.reason))));
  return streams;
}

/** Whether the message is just a position in the MVCC history, from which its bytes are read on demand. */
function isPosition(message: LocalMessage): boolean {
  return !(message instanceof Uint8Array) && message.rewind !== undefined;
}

export class HttpStream implements StreamReceiver, OutletListener {
  readonly #outlet: Outlet;
  readonly #format: StreamFormat;
  readonly #path: string;
  readonly #peer: string;
  readonly #budget: MemoryBudget;
  readonly #clock: Clock;
  readonly #stopSignal: AbortSignal;
  /** The memory that is reserved for the stream's whole lifetime. The stream is over once this reservation ends. */
  readonly #held: Reservation;
  /** The response headers that middleware has added. Undefined once the headers are sent. */
  #addedFields: readonly HttpField[] | undefined;
  #call: LocalStreamCall | undefined = undefined;
  #deadline: Timer | undefined = undefined;
  /** The reservation for a message that could not be sent synchronously. */
  #room: ConversionRoom | undefined = undefined;
  #onDrain: (() => void) | undefined = undefined;
  #turnSize = 0;

  constructor(
    { outlet, responseFields, peer, budget, clock }: HttpRequest,
    { path, format, stopSignal }: StreamOptions,
  ) {
    this.#path = path;
    this.#outlet = outlet;
    this.#format = format;
    this.#addedFields = responseFields;
    this.#peer = peer;
    this.#budget = budget;
    this.#clock = clock;
    this.#stopSignal = stopSignal;
    this.#held = new Reservation(budget, Use.LASTING);
  }

  /** Admits and starts the stream. `StreamResponse` calls it. */
  async run(start: Start): Promise<void> {
    streamsOf(this.#stopSignal).add(this);
    const cost = this.#outlet.beginStream(WATCH_PATHS.has(this.#path));
    this.#outlet.listen(this);
    try {
      this.#stopSignal.throwIfAborted();
      this.hold(STREAM_COST + cost);
      await start(this);
    } catch (reason) {
      this.cancel(statusOfFault(reason));
    }
  }

  // --- Methods for the route that created the response.

  /** Calls `method` and streams its responses. Only a server-streaming method takes a `request` here. */
  call(method: StreamMethod, request: Uint8Array | undefined, context: CallContext): LocalStreamCall {
    const metadata = new KeptMetadata(context.metadata);
    this.hold((request?.length ?? 0) + metadata.size);
    const options = callOptions({ peer: this.#peer, budget: this.#budget }, { ...context, metadata });
    const call = this.#call = startStream(method, request, options);
    this.#deadline = cancelAtDeadline(call, this.#clock);
    call.deliverTo(this);
    return call;
  }

  /**
   * Reserves memory until the stream ends, or throws if there is none. It comes from the pool for long-lived memory
   * (`Use.LASTING`). Watches may fill that pool, so other streams, such as lease renewals, fall back to the pool of
   * open calls.
   */
  hold(size: number): void {
    if (this.#held.isOver) throw CANCELED;
    if (this.#held.tryHold(size)) return;
    if (WATCH_PATHS.has(this.#path)) {
      this.#budget.noteRefusal?.();
      throw NO_ROOM[this.#budget.lastingLimit?.(size) ?? "server"];
    }
    const asCall = new Reservation(this.#budget);
    this.keep(asCall);
    if (!asCall.tryHold(size)) throw noBufferSpace(asCall);
  }

  /** Holds a memory reservation until the stream is over, and then releases it. */
  keep(reservation: Reservation): void {
    this.#held.keep({ close: () => reservation.end() });
  }

  /** Ends the stream with an error, after the message that is being sent. */
  cancel(cause: RpcError): void {
    if (this.#call === undefined) this.end(cause);
    else this.#call.cancel(cause);
  }

  // --- Callbacks from the RPC.

  take(message: LocalMessage): boolean {
    // Many Observe calls may finish their first read together, so each first message waits for memory and the
    // scheduler.
    const isFirstRead = this.#addedFields !== undefined && this.#path === OBSERVE_PATH;
    if (isFirstRead || !(message instanceof Uint8Array) || message.length > WHOLE_MESSAGE_SIZE_MAX) {
      void this.#sendLater(message instanceof Uint8Array ? message.slice() : message);
      return false;
    }
    let isFlowing = false;
    try {
      isFlowing = this.#write(sharedEncoding(this.#format, message));
    } catch (reason) {
      // The exception must not reach the handler, which may be in the middle of serving all watchers of the member.
      this.end(statusOfFault(reason));
    }
    this.#turnSize += message.length;
    if (isFlowing && this.#turnSize < TURN_SIZE) return true;
    void this.#continueAfter(isFlowing ? undefined : this.#drained());
    return false;
  }

  end(error: RpcError | undefined): void {
    if (this.#held.isOver) return;
    const format = this.#format;
    if (this.#addedFields === undefined) {
      this.#write(format.end(error));
      if (format.abortsAtStop && this.#stopSignal.aborted) return this.#abort();
    } else {
      const { status = 200, fields, body = EMPTY_BYTES } = emptyStream(format, error);
      this.#respond(status, [...fields, ["content-length", String(body.length)]]);
      this.#write(body);
    }
    this.onGone();
    this.#outlet.end();
  }

  // --- Callbacks from the outlet.

  onDrain(): void {
    this.#onDrain?.();
    this.#onDrain = undefined;
  }

  onGone(): void {
    streamsOf(this.#stopSignal).delete(this);
    this.#held.end();
    this.#room?.end();
    this.#deadline?.cancel();
    this.#call?.cancel(CANCELED);
    this.onDrain();
  }

  #respond(status: number, fields: readonly HttpField[]): void {
    this.#outlet.respond(status, fields.concat(this.#addedFields!));
    this.#addedFields = undefined;
  }

  #write(bytes: Uint8Array): boolean {
    if (this.#held.isOver) return true;
    if (this.#addedFields !== undefined) {
      this.#respond(200, [...this.#format.fields, ...STREAM_FIELDS]);
      if (this.#format.opening !== undefined) this.#outlet.write(this.#format.opening());
    }
    return bytes.length === 0 || this.#outlet.write(bytes);
  }

  #drained(): Promise<void> {
    return new Promise((resolve) => this.#onDrain = resolve);
  }

  async #continueAfter(drained: Promise<void> | undefined): Promise<void> {
    await drained;
    await Scheduler.of(this.#clock).wait(this.#budget.time);
    this.#turnSize = 0;
    this.#call!.deliverTo(this);
  }

  /** Aborts the response. That is the only way to report an error after part of a message has been sent. */
  #abort(): void {
    this.onGone();
    this.#outlet.abort();
  }

  /** Sends a message that is large, or whose bytes are not in memory yet. */
  async #sendLater(message: LocalMessage): Promise<void> {
    const size = sizeOf(message);
    // A page of the initial key-values that Observe sends is large only if one value is. Streams share its whole
    // encoding, since sending it in pieces would leave each paused client with its own copy.
    const isPage = this.#path === OBSERVE_PATH && !isPosition(message);
    let drained: Promise<void> | undefined;
    try {
      if (size > WHOLE_MESSAGE_SIZE_MAX && !isPage) await this.#sendPieces(message, size);
      else ({ drained } = await this.#writeWithRoom(message));
    } catch (reason) {
      this.end(statusOfFault(reason));
    }
    void this.#continueAfter(drained);
  }

  /**
   * Reserves memory to convert a message whole, and resolves once it is written. From then on the outlet counts the
   * bytes.
   */
  async #writeWithRoom(message: LocalMessage): Promise<{ readonly drained: Promise<void> | undefined }> {
    const room = this.#room = new ConversionRoom(this.#budget, this.#path);
    try {
      await room.holdWhole(message);
      const whole = await gatherMessage(message);
      // Many streams may be granted memory at once. Go through the scheduler, so that the CPU time of each conversion
      // is charged to its own client.
      await Scheduler.of(this.#clock).pace(this.#budget.time);
      if (this.#held.isOver) throw CANCELED;
      const isFlowing = this.#write(sharedEncoding(this.#format, whole));
      return { drained: isFlowing ? undefined : this.#drained() };
    } finally {
      this.#room = room.end();
    }
  }

  /** Sends a large message in pieces. The client of a watch may pause within it for as long as it likes. */
  async #sendPieces(message: LocalMessage, size: number): Promise<void> {
    const room = this.#room = new ConversionRoom(this.#budget, this.#path);
    let hasBegun = false;
    let unsent: Holding | undefined;
    let shared: ArrayBufferLike | undefined;
    const onBlocked = (): void => {
      const keptSize = shared?.byteLength ?? STREAMED_MESSAGE_COST + (isPosition(message) ? 0 : size);
      unsent = room.exchange(shared ?? room, keptSize, () => this.#abort());
    };
    try {
      await (isPosition(message) ? room.holdPieces(message) : room.holdWhole(message));
      const source = isPosition(message) ? message : await gatherMessage(message);
      if (!(source instanceof Uint8Array)) room.keep(source);
      const pieces = source instanceof Uint8Array
        ? this.#format.pieces(source)[Symbol.iterator]()
        : sharedPieces(this.#format, source, room, (bytes) => shared = bytes.buffer);
      for (;;) {
        await Scheduler.of(this.#clock).wait(this.#budget.time);
        // The stream may have ended during the wait. That closes the message's source, so no more pieces may be read.
        if (room.isOver) return;
        const { done, value: piece } = pieces.next();
        if (done) return;
        if (piece instanceof Promise) await piece;
        if (piece instanceof Promise || piece === EMPTY_BYTES) continue;
        hasBegun = true;
        if (!this.#write(typeof piece === "number" ? EMPTY_BYTES : piece)) {
          const timer = unsent === undefined ? this.#clock.after(BLOCKED_MS, onBlocked) : undefined;
          await this.#drained();
          timer?.cancel();
        }
        if (typeof piece === "number" && !room.isOver) this.#outlet.beginFrame?.(piece);
        unsent?.noteProgress();
      }
    } catch (reason) {
      if (!hasBegun || this.#held.isOver) throw reason;
      // The usual cause is a compaction that has removed the rest of the message.
      reportFault(reason);
      this.#abort();
    } finally {
      this.#room = room.end();
    }
  }
}
