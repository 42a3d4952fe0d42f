/** Sends and receives WebSocket messages on an upgraded HTTP/1.1 connection. */

import type { HttpField } from "../../../io/net.ts";
import { type MemoryBudget, type Pacing, Reservation } from "../../../transport/admission/mod.ts";
import type { Http1Exchange } from "../../../transport/http1/mod.ts";
import { CANCELED } from "../../../transport/rpc/call/mod.ts";
import type { ChunkReader, Outlet, OutletListener, RequestBody } from "../../exchange/mod.ts";
import { CloseCode, closeFrame, frame, frameHead, type FrameListener, FrameReader, Opcode } from "./frames.ts";

/** The memory that a WebSocket holds for a streamed response. */
const WEBSOCKET_STREAM_COST = 3 * 1024;
/** A longer message is given to its reader in chunks, so that other clients are served between them. */
const CHUNK_SIZE_MAX = 64 * 1024;

export class WebSocketConnection implements FrameListener, RequestBody {
  readonly #exchange: Http1Exchange;
  /** The memory for the client's messages. The reservation ends when either side closes. */
  readonly #reservation: Reservation;
  #listener: OutletListener | undefined = undefined;
  /** The received messages that `next` has not returned yet. */
  #messages: Uint8Array[] = [];
  /** The bytes of memory reserved for received messages. */
  #heldSize = 0;
  /** Wakes a `next` call that waits for a message. */
  #onMessage: (() => void) | undefined = undefined;
  /** The bytes that remain to be written of the current frame. No other frame can be sent before them. */
  #frameLeftSize = 0;
  /** The response to the last ping, until it can be sent. RFC 6455, section 5.5.3: earlier pings need none. */
  #pong: Uint8Array | undefined = undefined;

  constructor(exchange: Http1Exchange, budget: MemoryBudget) {
    this.#exchange = exchange;
    this.#reservation = new Reservation(budget);
    const frames = new FrameReader(this, this.#reservation);
    exchange.onData((bytes) => frames.feed(bytes));
    exchange.onDrain(() => {
      this.#sendPong();
      this.#listener?.onDrain();
    });
    exchange.onAbort(() => this.#end());
    if (exchange.isClosed) this.#end();
  }

  /** The caller sets this while it cannot continue without a message from the client, so that stalls are detected. */
  set awaitsClient(isAwaited: boolean) {
    this.#exchange.awaitsClient = isAwaited;
  }

  /** Replaces the listener. If the connection is already closed, its `onGone` is called at once. */
  listen(listener: OutletListener): void {
    this.#listener = listener;
    if (this.#reservation.isOver) listener.onGone();
  }

  /**
   * Returns the client's next message, or undefined once either side has closed. The socket is read only as long as the
   * caller keeps taking messages.
   */
  async next(): Promise<Uint8Array | undefined> {
    if (this.#messages.length === 0 && !this.#reservation.isOver) {
      this.#reservation.give(this.#heldSize);
      this.#heldSize = 0;
      this.#exchange.resume();
      await new Promise<void>((resolve) => this.#onMessage = resolve);
    }
    return this.#messages.shift();
  }

  /**
   * Reads the messages as one request body. It never resolves, because closing the socket does not complete a request.
   */
  async read(take: ChunkReader, pacing?: Pacing): Promise<void> {
    for (let message; (message = await this.next()) !== undefined; message = undefined) {
      await this.pass(message, take, pacing);
    }
    throw CANCELED;
  }

  /**
   * Gives `take` a message in chunks, as a socket would, so that a large one blocks no other client. Rejects once the
   * socket is closed.
   */
  async pass(message: Uint8Array, take: ChunkReader, pacing?: Pacing): Promise<void> {
    for (let at = 0; at < message.length; at += CHUNK_SIZE_MAX) {
      if (at > 0) await pacing?.pace();
      if (this.#reservation.isOver) throw CANCELED;
      await take(message.subarray(at, at + CHUNK_SIZE_MAX));
    }
  }

  /** The bytes that remain to be written of the current frame. */
  get frameLeftSize(): number {
    return this.#frameLeftSize;
  }

  /** Begins a message of one frame, whose `size` bytes follow by `write`. */
  beginFrame(opcode: number, size: number): void {
    this.#frameLeftSize = size;
    this.#exchange.share(frameHead(opcode, size));
  }

  /**
   * Sends part of the current frame, which must not change afterwards. Returns false if the caller must wait for
   * `onDrain`.
   */
  write(part: Uint8Array): boolean {
    this.#frameLeftSize -= part.length;
    const isFlowing = this.#exchange.share(part);
    this.#sendPong();
    return isFlowing;
  }

  /** Closes the connection. In the middle of a frame no close frame can be sent, so the client then sees a failure. */
  close(code: number = CloseCode.NORMAL): void {
    if (this.#frameLeftSize === 0) this.#exchange.share(closeFrame(code));
    this.#exchange.end();
    this.#end();
  }

  // --- Callbacks from the `FrameReader`.

  message(payload: Uint8Array, heldSize: number): void {
    if (this.#reservation.isOver) return;
    this.#messages.push(payload);
    this.#heldSize += heldSize;
    this.#exchange.pause();
    this.#onMessage?.();
  }

  ping(payload: Uint8Array): void {
    this.#pong = frame(Opcode.PONG, payload);
    this.#sendPong();
  }

  #end(): void {
    if (this.#reservation.isOver) return;
    this.#reservation.end();
    this.#messages = [];
    this.#onMessage?.();
    this.#listener?.onGone();
  }

  /**
   * Sends the pending pong if the socket accepts it. A client that pings and never reads thus queues at most one pong.
   */
  #sendPong(): void {
    if (this.#pong === undefined || this.#frameLeftSize > 0 || !this.#exchange.continueOrAwaitDrain()) return;
    this.#exchange.share(this.#pong);
    this.#pong = undefined;
  }
}

/** The response to the request that a WebSocket carries. It ends with the socket. */
export abstract class WebSocketOutlet implements Outlet {
  protected readonly connection: WebSocketConnection;

  constructor(connection: WebSocketConnection) {
    this.connection = connection;
  }

  abstract respond(status: number, fields: readonly HttpField[]): void;
  abstract write(bytes: Uint8Array): boolean;

  listen(listener: OutletListener): void {
    this.connection.listen(listener);
  }

  beginStream(): number {
    return WEBSOCKET_STREAM_COST;
  }

  retireConnection(): void {}

  end(): void {
    this.connection.close();
  }

  abort(): void {
    this.end();
  }
}
