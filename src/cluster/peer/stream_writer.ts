import type { Timer } from "../../io/clock.ts";
import type { HttpExchange } from "../../io/net.ts";
import { idText } from "../membership/mod.ts";
import type { Message } from "../raft/mod.ts";
import { emptyWriter } from "./context.ts";
import { announcesFencesAndLogouts, isFenced } from "./fence.ts";
import type { Link } from "./link.ts";
import type { StreamEncoder, StreamKind } from "./stream_kind.ts";

/** The maximum number of bytes buffered for a peer that reads slowly. Further messages are dropped and reported. */
export const PEER_STREAM_PENDING_SIZE_MAX = 64 * 1024 * 1024;

/**
 * The number of link heartbeats per read timeout (etcd's value). The peer drops a stream that is idle for a timeout.
 */
const HEARTBEATS_PER_TIMEOUT = 3;

/**
 * Sends messages to a peer while the peer holds a stream open. The peer requests the stream, and the messages form the
 * response body.
 *
 * Messages are encoded one by one. The connection sends all messages of one event-loop iteration together.
 */
export class StreamWriter {
  readonly #link: Link;
  readonly #kind: StreamKind;
  #exchange: HttpExchange | undefined;
  #honorsFences = false;
  #encoder: StreamEncoder;
  #heartbeat: Timer | undefined;

  constructor(link: Link, kind: StreamKind) {
    this.#link = link;
    this.#kind = kind;
    this.#encoder = kind.encoder();
  }

  /** Whether a stream is attached that can carry `message`. A fenced proposal needs the peer's support (fence.ts). */
  takes(message: Message): boolean {
    return this.#exchange !== undefined && (this.#honorsFences || !isFenced(message));
  }

  /**
   * Starts to send messages on a stream that the peer has opened, and ends the previous stream. The response headers
   * must already have been sent.
   */
  attach(exchange: HttpExchange): void {
    const { log, clock, readTimeoutMs, handler } = this.#link.context;
    if (this.#release()) {
      log.warn("closed TCP streaming connection with remote peer", this.#logFields());
      // The peer has abandoned the previous stream, and may not have read its last messages.
      handler.reportUnreachable(this.#link.peerId);
    }
    this.#exchange = exchange;
    this.#honorsFences = announcesFencesAndLogouts(exchange.headers);
    this.#encoder = this.#kind.encoder();
    exchange.onAbort(() => this.#lose(exchange));
    this.#heartbeat = clock.every(readTimeoutMs / HEARTBEATS_PER_TIMEOUT, () => this.#sendHeartbeat());
    this.#link.status.streamOpened(exchange.headers);
    log.info("established TCP streaming connection with remote peer", this.#logFields());
  }

  /**
   * Sends a message while a stream is attached. Returns false, and drops the message, if too much already waits for the
   * peer.
   */
  send(message: Message): boolean {
    if (this.#exchange!.pendingSize >= PEER_STREAM_PENDING_SIZE_MAX) return false;
    const writer = emptyWriter(this.#link.context);
    this.#encoder.write(writer, message);
    this.#write(writer.view());
    return true;
  }

  stop(): void {
    this.#release();
  }

  #write(bytes: Uint8Array): void {
    this.#link.metrics.sentBytes += bytes.length;
    this.#exchange!.write(bytes);
  }

  #sendHeartbeat(): void {
    // Bytes that already wait will keep the stream alive.
    if (this.#exchange!.pendingSize > 0) return;
    const writer = emptyWriter(this.#link.context);
    this.#encoder.writeLinkHeartbeat(writer);
    this.#write(writer.view());
  }

  #lose(exchange: HttpExchange): void {
    if (exchange !== this.#exchange) return;
    this.#release();
    this.#link.status.streamFailed("write", this.#kind.name, "the connection was lost");
    this.#link.context.log.warn("lost TCP streaming connection with remote peer", this.#logFields());
    this.#link.metrics.sentFailures++;
    this.#link.context.handler.reportUnreachable(this.#link.peerId);
  }

  /** Ends the stream after the data that was already written. Returns false if no stream is attached. */
  #release(): boolean {
    const exchange = this.#exchange;
    this.#exchange = undefined;
    this.#heartbeat?.cancel();
    this.#heartbeat = undefined;
    if (exchange === undefined) return false;
    this.#link.status.streamClosed();
    exchange.end();
    return true;
  }

  #logFields(): Record<string, string> {
    return {
      "stream-writer-type": this.#kind.name,
      "local-member-id": idText(this.#link.context.identity.id),
      "remote-peer-id": idText(this.#link.peerId),
    };
  }
}
