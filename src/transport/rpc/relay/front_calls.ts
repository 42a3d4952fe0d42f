/** A transport's calls while the core thread works on them. */
import {
  RELAY_NARROW_PIECE_SIZE,
  RELAY_NARROW_WINDOW_SIZE,
  RELAY_REQUEST_WINDOW_SIZE,
  RELAY_RESPONSE_WINDOW_SIZE,
} from "./limits.ts";
import { type MessageBody, noBufferSpace, type StreamCall, type UnaryCall } from "../call/mod.ts";
import type { FrontBody } from "./front_body.ts";
import type { Lane } from "./lane.ts";
import { costOf, REPORTED_FRACTION, ToCore, ToFront } from "./records.ts";

export interface FrontCall {
  readonly id: number;
  readonly call: UnaryCall | StreamCall;
  /** Bytes of the call's request that the transport keeps reserved in the memory budget until the call ends. */
  readonly reservedSize: number;
  /** Handles a record from the core thread for this call. */
  take(kind: number, number: number, bytes: Uint8Array): void;
  takeBody(body: FrontBody): void;
}

export class FrontUnary implements FrontCall {
  readonly id: number;
  readonly call: UnaryCall;
  readonly reservedSize: number;

  constructor(id: number, call: UnaryCall, reservedSize: number) {
    this.id = id;
    this.call = call;
    this.reservedSize = reservedSize;
  }

  take(_kind: number, _number: number, message: Uint8Array): void {
    this.call.reply(message);
  }

  takeBody(body: MessageBody): void {
    this.call.replyBody(body);
  }
}

/**
 * A streaming call that is relayed to the core thread. Each direction has its own flow-control window between the
 * threads, so a stream whose handler or client is slow holds up no other call of its connection.
 */
export class FrontStream implements FrontCall {
  readonly id: number;
  readonly call: StreamCall;
  readonly reservedSize = 0;
  readonly #lane: Lane;
  /** The bytes of window that requests have used, and that the core thread has not returned yet. */
  #sentCost = 0;
  /** The bytes of window to return to the core thread, for responses that the transport has taken. */
  #takenCost = 0;
  #isBlocked = false;
  /**
   * True if the transport avoids queuing messages, as HTTP streams do. The responses then get a smaller flow-control
   * window between the threads.
   */
  readonly #isNarrow: boolean;

  constructor(id: number, call: StreamCall, lane: Lane) {
    this.id = id;
    this.call = call;
    this.#lane = lane;
    this.#isNarrow = call.deferIfCrowded !== undefined;
  }

  listen(): void {
    const { id, call } = this;
    if (this.#isNarrow) this.#lane.send(ToCore.WINDOW, id, RELAY_NARROW_WINDOW_SIZE);
    call.onMessage((message) => {
      if (!this.#lane.trySend(ToCore.MESSAGE, id, 0, message)) throw noBufferSpace(this.#lane.share);
      this.#sentCost += costOf(message.length);
      if (this.#sentCost >= RELAY_REQUEST_WINDOW_SIZE) call.pause();
    });
    call.onHalfClose(() => this.#lane.send(ToCore.HALF_CLOSE, id));
    call.onDrain(() => {
      this.#isBlocked = false;
      this.#report();
    });
  }

  take(kind: number, number: number, bytes: Uint8Array): void {
    switch (kind) {
      case ToFront.MESSAGE:
        return this.#onSent(bytes.length, this.call.send(bytes));
      case ToFront.HEADERS:
        return this.call.sendHeaders();
      case ToFront.END:
        return this.call.end();
      case ToFront.CREDIT:
        this.#sentCost -= number;
        if (this.#sentCost < RELAY_REQUEST_WINDOW_SIZE) this.call.resume();
    }
  }

  takeBody(body: FrontBody): void {
    // HTTP streams share the encoding of a whole message. gRPC copies a body straight to its socket's buffer.
    const message = this.#isNarrow && !this.#lane.share.isTight ? body.tryTakeWhole() : undefined;
    if (message !== undefined) return this.#onSent(message.length, this.call.send(message));
    if (this.#isNarrow && body.rewind !== undefined) body.pieceSizeMax = RELAY_NARROW_PIECE_SIZE;
    this.#onSent(body.size, this.call.sendBody(body));
  }

  #onSent(size: number, hasRoom: boolean): void {
    this.#takenCost += costOf(size);
    if (!hasRoom || this.call.deferIfCrowded?.()) this.#isBlocked = true;
    this.#report();
  }

  #report(): void {
    const windowSize = this.#isNarrow ? RELAY_NARROW_WINDOW_SIZE : RELAY_RESPONSE_WINDOW_SIZE;
    if (this.#isBlocked || this.#takenCost < windowSize * REPORTED_FRACTION) return;
    this.#lane.send(ToCore.CREDIT, this.id, this.#takenCost);
    this.#takenCost = 0;
  }
}
