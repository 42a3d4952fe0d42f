import type { Message } from "../raft/mod.ts";
import { writeMessage } from "./codec/mod.ts";
import { emptyWriter, type PeerContext } from "./context.ts";
import { FENCED_PROPOSAL_PATH, isFenced } from "./fence.ts";
import type { PeerMetrics } from "./peer_statistics.ts";
import type { PeerStatus } from "./peer_status.ts";
import { post } from "./post.ts";
import type { UrlPicker } from "./url_picker.ts";

/** The maximum number of messages queued for a peer's pipeline (etcd's value). More are dropped and reported. */
export const PEER_PIPELINE_QUEUE_MAX = 64;
/** The maximum number of concurrent POST requests in a peer's pipeline. */
export const PEER_PIPELINE_POSTS_MAX = 4;

/**
 * Sends messages as POST requests while the peer has no stream open. They may arrive out of order, but none is sent
 * twice.
 */
export class Pipeline {
  readonly #context: PeerContext;
  readonly #peerId: bigint;
  readonly #status: PeerStatus;
  readonly #metrics: PeerMetrics;
  readonly #picker: UrlPicker;
  readonly #queue: Message[] = [];
  #postCount = 0;
  #isStopped = false;

  constructor(
    context: PeerContext,
    peerId: bigint,
    status: PeerStatus,
    metrics: PeerMetrics,
    picker: UrlPicker,
  ) {
    this.#context = context;
    this.#peerId = peerId;
    this.#status = status;
    this.#metrics = metrics;
    this.#picker = picker;
  }

  /** Posts or queues the message. Returns false if the queue is full. */
  send(message: Message): boolean {
    if (this.#postCount < PEER_PIPELINE_POSTS_MAX) {
      void this.#post(message);
      return true;
    }
    if (this.#queue.length >= PEER_PIPELINE_QUEUE_MAX) return false;
    this.#queue.push(message);
    return true;
  }

  stop(): void {
    this.#isStopped = true;
    this.#queue.length = 0;
  }

  async #post(message: Message): Promise<void> {
    const { connectTimeoutMs, readTimeoutMs, writeTimeoutMs } = this.#context;
    this.#postCount++;
    const writer = emptyWriter(this.#context);
    writeMessage(writer, message);
    const body = writer.finish();
    const hasArrived = await post(this.#context, {
      peerId: this.#peerId,
      picker: this.#picker,
      status: this.#status,
      path: isFenced(message) ? FENCED_PROPOSAL_PATH : "/raft",
      from: message.from,
      contentType: "application/protobuf",
      body,
      patience: {
        connectMs: connectTimeoutMs,
        responseMs: readTimeoutMs,
        idleMs: readTimeoutMs,
        stallMs: writeTimeoutMs,
      },
      action: "write",
      source: "pipeline",
    });
    this.#postCount--;
    if (hasArrived) this.#metrics.sentBytes += body.length;
    else this.#metrics.sentFailures++;
    if (this.#isStopped) return;
    const next = this.#queue.shift();
    if (next !== undefined) void this.#post(next);
  }
}
