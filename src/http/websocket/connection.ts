/** The handshake, and messages in both directions. */

import { createHash } from "node:crypto";
import { bytesFromLatin1 } from "../../base/bytes.ts";
import { Reservation } from "../../transport/admission/mod.ts";
import type { Http1Socket, SocketReader } from "../socket.ts";
import type { OutletListener } from "../stream/mod.ts";
import { CloseCode, closeFrame, frame, frameHead, type FrameListener, FrameReader, Opcode } from "./frames.ts";

export interface WebSocketRequest {
  readonly url: string;
  /** `name` is in lower case. */
  header(name: string): string | undefined;
}

const HANDSHAKE_GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
const GONE = new Error("the client went away");

/** Accepts an upgrade. Undefined: the request is no valid one. */
export function handshakeResponse(
  request: Pick<WebSocketRequest, "header">,
  protocol: string | undefined,
): Uint8Array | undefined {
  const key = request.header("sec-websocket-key");
  if (key === undefined || request.header("sec-websocket-version") !== "13") return undefined;
  const accept = createHash("sha1").update(key + HANDSHAKE_GUID).digest("base64");
  return bytesFromLatin1(
    "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n" +
      `Sec-WebSocket-Accept: ${accept}\r\n` +
      (protocol === undefined ? "" : `Sec-WebSocket-Protocol: ${protocol}\r\n`) + "\r\n",
  );
}

/** Tells the server how far the request of a WebSocket is. */
export interface WebSocketOwner {
  /** Its response has begun, and counts its own memory. */
  onStream(): void;
  /** Either side has closed. */
  onEnd(): void;
}

export class WebSocketConnection implements SocketReader, FrameListener, OutletListener, AsyncIterator<Uint8Array> {
  /** Set by its user while the request or response cannot continue without a message from the client. */
  awaitsClient = false;
  readonly #socket: Http1Socket;
  readonly #owner: WebSocketOwner;
  /** It holds the client's messages, and ends when either side has closed. */
  readonly #reservation: Reservation;
  readonly #frames: FrameReader;
  /** First the request, which is aborted if the client leaves, and then the response. */
  #listener: OutletListener | undefined = undefined;
  /** Messages that were not taken yet, the bytes that are held for them, and who waits for one. */
  #messages: Uint8Array[] = [];
  #heldSize = 0;
  #onMessage: (() => void) | undefined = undefined;
  /** Bytes that the frame being sent still lacks. No other frame can be sent before them. */
  #frameLeftSize = 0;
  /** The response to the last ping, until it can be sent. RFC 6455, section 5.5.3: earlier pings need none. */
  #pong: Uint8Array | undefined = undefined;

  constructor(socket: Http1Socket, owner: WebSocketOwner) {
    this.#socket = socket;
    this.#owner = owner;
    this.#reservation = new Reservation(socket.budget);
    this.#frames = new FrameReader(this, this.#reservation);
    socket.writer = this;
  }

  /** A signal for the request. It is aborted if either side closes before the response has begun. */
  signal(): AbortSignal {
    const gone = new AbortController();
    if (this.#reservation.isOver) gone.abort();
    this.#listener = { onDrain() {}, onGone: () => gone.abort() };
    return gone.signal;
  }

  /** As `Outlet.listen`. */
  listen(listener: OutletListener): void {
    this.#listener = listener;
    if (this.#reservation.isOver) listener.onGone();
    else this.#owner.onStream();
  }

  /** Responds to the upgrade; false: with a refusal. */
  accept(request: WebSocketRequest, protocol: string | undefined): boolean {
    const response = handshakeResponse(request, protocol);
    if (response === undefined) {
      this.refuse();
      return false;
    }
    this.#socket.write(response);
    this.#socket.reader = this;
    this.#socket.resumeInput();
    return true;
  }

  refuse(): void {
    const body = "Bad Request\n";
    this.#socket.write(bytesFromLatin1(
      "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nSec-WebSocket-Version: 13\r\n" +
        `Connection: close\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
    ));
    this.#socket.destroySoon();
  }

  /** The client's next message. Rejects once either side has closed: the end of a socket completes no request. */
  async next(): Promise<IteratorYieldResult<Uint8Array>> {
    if (this.#messages.length === 0) {
      this.#reservation.give(this.#heldSize);
      this.#heldSize = 0;
      this.#socket.resumeInput();
    }
    if (this.#messages.length === 0 && !this.#reservation.isOver) await new Promise<void>((go) => this.#onMessage = go);
    const value = this.#messages.shift();
    if (value === undefined) throw GONE;
    return { done: false, value };
  }

  /** Bytes that the message being sent still lacks. */
  get frameLeftSize(): number {
    return this.#frameLeftSize;
  }

  /** Begins a message of one frame, whose `size` bytes follow by `write`. */
  beginFrame(opcode: number, size: number): void {
    this.#frameLeftSize = size;
    this.#socket.write(frameHead(opcode, size));
  }

  /** As `Outlet.write`. */
  write(part: Uint8Array): boolean {
    this.#frameLeftSize -= part.length;
    const isFlowing = this.#socket.write(part);
    this.#sendPong();
    return isFlowing;
  }

  /** A frame that has begun cannot be followed by a close frame, so its client sees a failure. */
  close(code: number = CloseCode.NORMAL): void {
    if (this.#reservation.isOver) return;
    if (this.#frameLeftSize === 0) this.#socket.write(closeFrame(code));
    this.#socket.end();
    this.onGone();
    this.#socket.resumeInput();
  }

  // --- From the socket and its frames.

  /** The socket is read only while messages are taken. */
  onInput(bytes: Uint8Array): boolean {
    if (!this.#reservation.isOver) this.#frames.feed(bytes);
    return this.#messages.length === 0;
  }

  onInputEnd(): void {
    this.onGone();
    this.#socket.destroySoon();
  }

  message(payload: Uint8Array, heldSize: number): void {
    this.#messages.push(payload);
    this.#heldSize += heldSize;
    this.#onMessage?.();
  }

  ping(payload: Uint8Array): void {
    this.#pong = frame(Opcode.PONG, payload);
    this.#sendPong();
  }

  onDrain(): void {
    this.#sendPong();
    this.#listener?.onDrain();
  }

  onGone(): void {
    if (this.#reservation.isOver) return;
    this.#reservation.end();
    this.#messages = [];
    this.#onMessage?.();
    this.#listener?.onGone();
    this.#owner.onEnd();
  }

  /** A client that sends pings and never reads has one pong waiting for it. */
  #sendPong(): void {
    if (this.#pong === undefined || this.#frameLeftSize > 0 || this.#socket.isBlocked) return;
    this.#socket.write(this.#pong);
    this.#pong = undefined;
  }
}
