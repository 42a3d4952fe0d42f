/** A byte stream on a socket of Bun's, with or without TLS. */

import { KEEP_ALIVE, SHORT_KEEP_ALIVE } from "./limits.ts";
import type { Timer } from "../../clock.ts";
import type { ByteStream, ByteStreamListener, StreamAcceptor, StreamSecurity } from "../../net.ts";
import { systemClock } from "../clock/mod.ts";
import { formatAddress } from "./address.ts";
import { setKeepAlive } from "./bun_options.ts";

/** How long a destroyed stream waits to send its last TLS record to a peer that is not reading. Then it is reset. */
const TLS_LINGER_MS = 10_000;

/** Receives the events of a socket, as the socket's `data`. */
export interface SocketOwner {
  receive(bytes: Uint8Array): void;
  receiveEnd(): void;
  drain(): void;
  closed(error: Error | undefined): void;
}

/** Ignores the events of a socket that was refused or is not a stream yet. */
export const NO_OWNER: SocketOwner = { receive() {}, receiveEnd() {}, drain() {}, closed() {} };

export type Socket = Bun.Socket<SocketOwner>;

export class BunStream implements ByteStream, SocketOwner {
  readonly remoteAddress: string;
  readonly security: StreamSecurity | undefined;
  readonly #socket: Socket;
  readonly #acceptor: StreamAcceptor;
  #listener: ByteStreamListener | undefined = undefined;

  // Sending.
  /** The part of the last write, from #restStart on, that the socket has not taken. */
  #rest: Uint8Array | undefined = undefined;
  #restStart = 0;
  #isEnding = false;
  #isClosed = false;
  /** The timer that terminates the TLS socket of a destroyed stream, if the socket does not close in time. */
  #lingering: Timer | undefined = undefined;

  // The state of the stream's receiving side.
  #isPaused = false;
  /** Input that arrived without a listener or while paused. A paused socket may still deliver what it had read. */
  #held: Uint8Array[] = [];
  #isEndHeld = false;
  #isDeliveryScheduled = false;
  #closeError: Error | undefined = undefined;

  /**
   * Pass the `remoteAddress` from when the connection was accepted, since it is unavailable once the client has left.
   */
  constructor(
    socket: Socket,
    acceptor: StreamAcceptor,
    security?: StreamSecurity,
    remoteAddress: string = formatAddress(socket.remoteAddress, socket.remotePort),
  ) {
    this.#socket = socket;
    this.#acceptor = acceptor;
    this.security = security;
    this.remoteAddress = remoteAddress;
  }

  // --- Events of the socket.

  open(): void {
    setKeepAlive(this.#socket, KEEP_ALIVE);
    this.#acceptor.onStream(this);
    // The client's bytes stay in the system's buffers until the stream has a listener.
    if (this.#listener === undefined) this.pause();
  }

  receive(bytes: Uint8Array): void {
    if (this.#lingering !== undefined) return;
    if (this.#mayDeliver) this.#listener!.onData(bytes);
    else this.#held.push(bytes);
  }

  receiveEnd(): void {
    if (this.#lingering !== undefined) return;
    if (this.#mayDeliver) this.#listener!.onEnd();
    else this.#isEndHeld = true;
  }

  /** Bun also calls this when no write is pending. */
  drain(): void {
    const rest = this.#rest;
    if (rest === undefined) return;
    const size = this.#socket.write(rest, this.#restStart, rest.length - this.#restStart);
    if (size < 0) return this.destroy();
    this.#restStart += size;
    if (this.#restStart < rest.length) return;
    this.#rest = undefined;
    if (this.#isEnding) this.#socket.shutdown();
    this.#listener?.onDrain();
  }

  /** Closes the stream because TLS has failed, for instance with an alert. The listener receives `error`. */
  fail(error: Error): void {
    this.#closeError = error;
    this.destroy();
  }

  /** Handles the socket's close event, which may also fire from inside `destroy`. */
  closed(error: Error | undefined): void {
    this.#isClosed = true;
    this.#lingering?.cancel();
    this.#closeError ??= error;
    this.#rest = undefined;
    this.#held = [];
    this.#acceptor.onStreamClosed(this.remoteAddress);
    if (this.#listener !== undefined) this.#scheduleClose();
  }

  // --- For the listener.

  listen(listener: ByteStreamListener): void {
    const isFirst = this.#listener === undefined;
    this.#listener = listener;
    if (!isFirst) return;
    if (this.#isClosed) this.#scheduleClose();
    else this.resume();
  }

  write(bytes: Uint8Array): boolean {
    if (this.#isClosed || this.#isEnding) return true;
    const size = this.#socket.write(bytes);
    if (size === bytes.length) return true;
    if (size < 0) {
      // The other side has closed. The system reports this only once; if a write learns of it while reading is paused,
      // nothing else would close the stream.
      this.destroy();
      return true;
    }
    this.#rest = bytes;
    this.#restStart = size;
    return false;
  }

  keepCopy(): number {
    this.#rest = new Uint8Array(this.#rest!.subarray(this.#restStart));
    this.#restStart = 0;
    return this.#rest.length;
  }

  end(): void {
    if (this.#isClosed || this.#isEnding) return;
    this.#isEnding = true;
    if (this.#rest === undefined) this.#socket.shutdown();
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  destroy(): void {
    if (this.#isClosed || this.#lingering !== undefined) return;
    const isComplete = this.#isEnding && this.#rest === undefined;
    this.#rest = undefined;
    // `terminate` resets the connection, so the other side loses what the system has not sent yet.
    if (this.security !== undefined && !isComplete) return this.#socket.terminate();
    this.#socket.end();
    // With TLS, `end` waits until the system has taken the last record. A client that has stopped reading prevents
    // that.
    if (this.#isClosed || this.security === undefined) return;
    this.#held = [];
    this.#lingering = systemClock.after(TLS_LINGER_MS, () => this.#socket.terminate());
  }

  reset(): void {
    if (!this.#isClosed) this.#socket.terminate();
  }

  shortenKeepAlive(): void {
    if (!this.#isClosed) setKeepAlive(this.#socket, SHORT_KEEP_ALIVE);
  }

  pause(): void {
    if (this.#isPaused || this.#isClosed) return;
    this.#isPaused = true;
    this.#socket.pause();
  }

  resume(): void {
    if (!this.#isPaused || this.#isClosed) return;
    this.#isPaused = false;
    this.#socket.resume();
    if (this.#held.length > 0 || this.#isEndHeld) this.#scheduleDelivery();
  }

  get #mayDeliver(): boolean {
    return this.#listener !== undefined && !this.#isPaused && this.#held.length === 0;
  }

  /**
   * Schedules a microtask that delivers buffered input to the listener. The listener must not be called from inside its
   * own call to the stream.
   */
  #scheduleDelivery(): void {
    if (this.#isDeliveryScheduled) return;
    this.#isDeliveryScheduled = true;
    queueMicrotask(() => this.#deliver());
  }

  #scheduleClose(): void {
    queueMicrotask(() => this.#listener!.onClose(this.#closeError));
  }

  #deliver(): void {
    this.#isDeliveryScheduled = false;
    while (this.#held.length > 0 && !this.#isPaused) this.#listener!.onData(this.#held.shift()!);
    if (!this.#isEndHeld || this.#isPaused || this.#isClosed) return;
    this.#isEndHeld = false;
    this.#listener!.onEnd();
  }
}

/** Passes a socket's events on to its owner. */
export const HANDLER: Bun.SocketHandler<SocketOwner> = {
  // The cast is needed because Bun's types for listening sockets allow only the default, "buffer".
  binaryType: "uint8array" as "buffer",
  data: (socket, bytes) => socket.data.receive(bytes),
  drain: (socket) => socket.data.drain(),
  end: (socket) => socket.data.receiveEnd(),
  close: (socket, error) => socket.data.closed(error),
  // One of the handlers above has thrown. That is a bug in Keelson, and ends the process like any other.
  error: (_socket, fault) =>
    queueMicrotask(() => {
      throw fault;
    }),
};
