/** A byte stream on a socket of node's, with or without TLS. */

import type { Socket } from "node:net";
import { KEEP_ALIVE, SHORT_KEEP_ALIVE } from "./limits.ts";
import type { ByteStream, ByteStreamListener, StreamAcceptor, StreamSecurity } from "../../net.ts";
import { formatAddress } from "./address.ts";

/** A node:net or node:tls socket as a ByteStream. The socket must not have listeners for its data. */
export class SocketStream implements ByteStream {
  readonly remoteAddress: string;
  readonly security: StreamSecurity | undefined;
  readonly #socket: Socket;
  #listener: ByteStreamListener | undefined;
  #isWaiting = false;
  #error: Error | undefined;
  readonly #onTaken: (error?: Error | null) => void;

  constructor(socket: Socket, security?: StreamSecurity) {
    this.#socket = socket;
    this.security = security;
    this.remoteAddress = formatAddress(socket.remoteAddress, socket.remotePort);
    this.#onTaken = (error) => {
      // This also runs for writes that completed at once, possibly while a later write is still pending.
      if (error || !this.#isWaiting || socket.writableLength > 0) return;
      this.#isWaiting = false;
      this.#listener?.onDrain();
    };
    socket.pause();
    socket.setNoDelay(true);
    // This sets only TCP keepalive's idle time. The interval and the number of probes keep the runtime's defaults.
    socket.setKeepAlive(true, KEEP_ALIVE.idleMs);
    socket.on("error", (cause: Error) => this.#error = cause); // "close" follows
  }

  listen(listener: ByteStreamListener): void {
    const isFirst = this.#listener === undefined;
    this.#listener = listener;
    if (!isFirst) return;
    const socket = this.#socket;
    const onClose = () => this.#listener!.onClose(this.#error);
    if (socket.destroyed) {
      queueMicrotask(onClose);
      return;
    }
    socket.on("data", (chunk: Uint8Array) => {
      // A plain Uint8Array has cheaper subarrays than a Buffer, and its methods behave as expected: `slice` copies.
      this.#listener!.onData(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.byteLength));
    });
    socket.on("end", () => {
      // Bun reports the end of a socket that was already destroyed.
      if (!socket.destroyed) this.#listener!.onEnd();
    });
    socket.on("close", onClose);
    socket.resume();
  }

  write(bytes: Uint8Array): boolean {
    const socket = this.#socket;
    if (socket.destroyed || socket.writableEnded) return true;
    socket.write(bytes, this.#onTaken);
    if (socket.writableLength === 0) return true;
    this.#isWaiting = true;
    return false;
  }

  end(): void {
    this.#socket.end();
  }

  get isClosed(): boolean {
    return this.#socket.destroyed;
  }

  destroy(): void {
    this.#socket.destroy();
  }

  reset(): void {
    // `resetAndDestroy` throws for TLS and for Unix sockets.
    if (this.security === undefined && this.#socket.remotePort !== undefined) this.#socket.resetAndDestroy();
  }

  shortenKeepAlive(): void {
    this.#socket.setKeepAlive(true, SHORT_KEEP_ALIVE.idleMs);
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }
}

/** Asks `acceptor` to admit a new connection. Closes a refused one, and reports the end of an admitted one. */
export function takeConnection(socket: Socket, acceptor: StreamAcceptor): boolean {
  const remoteAddress = formatAddress(socket.remoteAddress, socket.remotePort);
  const isTaken = acceptor.admitsConnection?.(remoteAddress) ?? true;
  if (isTaken) socket.on("close", () => acceptor.onStreamClosed(remoteAddress));
  else socket.destroy();
  return isTaken;
}
