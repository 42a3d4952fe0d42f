import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { Clock } from "../../../io/clock.ts";
import type { ByteStream, HttpExchange } from "../../../io/net.ts";
import { type ConnectionServer, ServerConnection } from "./server_connection.ts";

/** Connections of one server; one more is dropped as it comes. */
export const PEER_HTTP_CONNECTIONS_MAX = 1024;
/** Milliseconds in which a peer takes nothing of what a server has to send; then the connection is dropped (etcd's value). */
const PEER_HTTP_STALL_MS = 5000;

export interface HttpServerOptions {
  readonly clock: Clock;
  /**
   * Responds to one request. It sets the exchange's listeners before it returns, or pauses it. A response without a
   * "content-length" field is sent in chunks.
   */
  readonly handler: (exchange: HttpExchange) => void;
  /**
   * A client that takes nothing of its response for so many milliseconds loses its connection. Default:
   * PEER_HTTP_STALL_MS.
   */
  readonly stallMs?: number;
}

/** Serves HTTP/1.1 on streams that were accepted elsewhere. */
export class HttpServer implements ConnectionServer {
  readonly clock: Clock;
  readonly handler: (exchange: HttpExchange) => void;
  readonly stallMs: number;
  readonly #connections = new Set<ServerConnection>();
  #isStopping = false;
  #whenEmpty: (() => void) | undefined;

  constructor({ clock, handler, stallMs = PEER_HTTP_STALL_MS }: HttpServerOptions) {
    this.clock = clock;
    this.handler = handler;
    this.stallMs = stallMs;
  }

  get isStopping(): boolean {
    return this.#isStopping;
  }

  /** Takes over a stream of which `head` was read already; it is valid until this returns. */
  serve(stream: ByteStream, head: Uint8Array = EMPTY_BYTES): void {
    if (this.#isStopping || this.#connections.size >= PEER_HTTP_CONNECTIONS_MAX) {
      stream.destroy();
      return;
    }
    const connection = new ServerConnection(this, stream);
    this.#connections.add(connection);
    stream.listen(connection);
    if (head.length > 0) connection.onData(head);
  }

  connectionClosed(connection: ServerConnection): void {
    this.#connections.delete(connection);
    if (this.#connections.size === 0) this.#whenEmpty?.();
  }

  /**
   * Ends idle connections at once, and the others when they have responded, or after `deadlineMs`. Resolves when all are
   * gone. Streams that come later are destroyed.
   */
  async stop(deadlineMs: number): Promise<void> {
    this.#isStopping = true;
    for (const connection of [...this.#connections]) connection.retire();
    if (this.#connections.size === 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#whenEmpty = resolve;
    const timer = this.clock.after(deadlineMs, () => {
      for (const connection of [...this.#connections]) connection.drop();
    });
    await promise;
    timer.cancel();
  }
}
