/** One streamed response, from its call to its outlet. */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { HttpField } from "../../io/net.ts";
import { type Holding, type MemoryBudget, Reservation, Scheduler, Use } from "../../transport/admission/mod.ts";
import {
  CANCELED,
  gatherMessage,
  type LocalMessage,
  type LocalStreamCall,
  NO_BUFFER_SPACE,
  reportFault,
  type RpcError,
  startStream,
  statusOf,
  statusOfFault,
  type StreamMethod,
  type StreamReceiver,
  tryLater,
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

/** What an open stream keeps beside its transport, its metadata and its watchers: its call, and the state of its handler. */
const STREAM_COST = 4 * 1024;
/**
 * A large message keeps its memory in transit, which limits how many are converted at once, until a write is blocked for so long.
 * HTTP/2 queues a piece briefly even if the client takes it.
 */
const BLOCKED_MS = 5;
/** Bytes of messages after which a stream continues in its client's next turn. */
const TURN_SIZE = 64 * 1024;

const NO_ROOM = tryLater("TOO_MANY_STREAMS", { detail: "--max-buffered-bytes" });
const NO_ROOM_OF_CLIENT = tryLater("TOO_MANY_STREAMS", { detail: "--max-client-buffered-bytes" });

export interface StreamOptions {
  /** Of the method that the stream will call. */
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

  /** If this is a watch, `signal` takes the place of its `stopSignal`. */
  endWatchAt(signal: AbortSignal): void {
    if (WATCH_PATHS.has(this.#options.path)) this.#options.stopSignal = signal;
  }
}

/** A signal searches all its listeners whenever one is added or removed, so the streams of a server share one. */
const openStreams = new WeakMap<AbortSignal, Set<HttpStream>>();

function streamsOf(stopSignal: AbortSignal): Set<HttpStream> {
  const known = openStreams.get(stopSignal);
  if (known !== undefined) return known;
  const streams = new Set<HttpStream>();
  openStreams.set(stopSignal, streams);
  stopSignal.addEventListener("abort", () => streams.forEach((stream) => stream.cancel(statusOf(stopSignal.reason))));
  return streams;
}

/** Whether the message is no more than a position in the history. */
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
  /** It ends with the stream. */
  readonly #held: Reservation;
  /** As `HttpRequest.responseFields`. Undefined once the head is sent. */
  #addedFields: readonly HttpField[] | undefined;
  #call: LocalStreamCall | undefined = undefined;
  #deadline: Timer | undefined = undefined;
  /** For the message that is not sent at once. */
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

  /** For StreamResponse. */
  async run(start: Start): Promise<void> {
    streamsOf(this.#stopSignal).add(this);
    const cost = this.#outlet.beginStream();
    this.#outlet.listen(this);
    try {
      this.#stopSignal.throwIfAborted();
      this.hold(STREAM_COST + cost);
      await start(this);
    } catch (reason) {
      this.cancel(statusOfFault(reason));
    }
  }

  // --- For the code that has made the response.

  /** Calls `method`, whose responses are the stream. `request` is as for `startStream`. */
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
   * Counts memory until the stream is over. Throws if there is no space. Watches may fill the lasting memory, so any other
   * stream, such as the renewal of a lease, then counts as an open call.
   */
  hold(size: number): void {
    if (this.#held.isOver) throw CANCELED;
    if (this.#held.tryHold(size)) return;
    if (WATCH_PATHS.has(this.#path)) {
      this.#budget.noteRefusal?.();
      throw this.#budget.lastingLimit?.(size) === "client" ? NO_ROOM_OF_CLIENT : NO_ROOM;
    }
    const asCall = new Reservation(this.#budget);
    this.keep(asCall);
    if (!asCall.tryHold(size)) throw NO_BUFFER_SPACE;
  }

  /** Ends `reservation` when the stream is over. */
  keep(reservation: Reservation): void {
    this.#held.keep({ close: () => reservation.end() });
  }

  /** Ends the stream with an error, after the message that is being sent. */
  cancel(cause: RpcError): void {
    if (this.#call === undefined) this.end(cause);
    else this.#call.cancel(cause);
  }

  // --- From the call.

  take(message: LocalMessage): boolean {
    // The first reads of a crowd end at once, and each state has to wait for space and for its client's turn.
    const isFirstRead = this.#addedFields !== undefined && this.#path === OBSERVE_PATH;
    if (isFirstRead || !(message instanceof Uint8Array) || message.length > WHOLE_MESSAGE_SIZE_MAX) {
      void this.#sendLater(message instanceof Uint8Array ? message.slice() : message);
      return false;
    }
    let isFlowing = false;
    try {
      isFlowing = this.#write(sharedEncoding(this.#format, message));
    } catch (reason) {
      // It must not reach the handler, which may be serving all watchers of the member.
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

  // --- From the outlet.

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

  /** No error can follow a part of a message. */
  #abort(): void {
    this.onGone();
    this.#outlet.abort();
  }

  /** Sends a message that is large, or whose bytes are not at hand. */
  async #sendLater(message: LocalMessage): Promise<void> {
    const size = sizeOf(message);
    // A page of the state is large only for one value. Pieces would leave each paused client with a copy of it.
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

  /** Resolves once the outlet has the bytes, and counts them. */
  async #writeWithRoom(message: LocalMessage): Promise<{ readonly drained: Promise<void> | undefined }> {
    const room = this.#room = new ConversionRoom(this.#budget, this.#path);
    try {
      await room.holdWhole(message);
      const whole = await gatherMessage(message);
      // Space is granted to many streams at once, and each conversion has to count as its own client's time.
      await Scheduler.of(this.#clock).pace(this.#budget.time);
      if (this.#held.isOver) throw CANCELED;
      const isFlowing = this.#write(sharedEncoding(this.#format, whole));
      return { drained: isFlowing ? undefined : this.#drained() };
    } finally {
      this.#room = room.end();
    }
  }

  /** The client of a watch may pause in the middle of a message for as long as it likes. */
  async #sendPieces(message: LocalMessage, size: number): Promise<void> {
    const room = this.#room = new ConversionRoom(this.#budget, this.#path);
    let hasBegun = false, unsent: Holding | undefined, shared: ArrayBufferLike | undefined;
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
        // The message was closed with the room.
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
      // Usually, a compaction has taken the rest of the message.
      reportFault(reason);
      this.#abort();
    } finally {
      this.#room = room.end();
    }
  }
}
