import type { Message } from "../raft/mod.ts";
import { writeMessage } from "./codec/mod.ts";
import { emptyWriter } from "./context.ts";
import { FENCED_PROPOSAL_PATH, isFenced } from "./fence.ts";
import type { Link } from "./link.ts";
import { post } from "./post.ts";

/** The maximum number of messages queued for a peer's pipeline (etcd's value). More are dropped and reported. */
export const PEER_PIPELINE_QUEUE_MAX = 64;
/** The maximum number of concurrent POST requests in a peer's pipeline. */
export const PEER_PIPELINE_POSTS_MAX = 4;

/**
 * Sends messages as POST requests while the peer has no stream open. None is sent twice.
 *
 * Most may arrive out of order. Fenced proposals are posted one at a time instead, and a failure drops those behind it.
 * Their sender repeats the lost ones, which would otherwise be applied after later writes.
 */
export class Pipeline {
  readonly #link: Link;
  readonly #queue: Message[] = [];
  /** The fenced proposal that is being posted, and those that wait for it. */
  readonly #fenced: Message[] = [];
  #postCount = 0;
  #isStopped = false;

  constructor(link: Link) {
    this.#link = link;
  }

  /** Whether fenced proposals are on their way, which a message on a stream could overtake. */
  get hasFenced(): boolean {
    return this.#fenced.length > 0;
  }

  /** Posts or queues the message. Returns false if the queue is full. */
  send(message: Message): boolean {
    if (isFenced(message)) {
      if (this.#fenced.length > PEER_PIPELINE_QUEUE_MAX) return false;
      if (this.#fenced.push(message) === 1) void this.#postFenced();
      return true;
    }
    if (this.#postCount < PEER_PIPELINE_POSTS_MAX) {
      void this.#postFrom(message);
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

  async #postFenced(): Promise<void> {
    const fenced = this.#fenced;
    while (fenced.length > 0 && !this.#isStopped && await this.#post(fenced[0])) fenced.shift();
    fenced.length = 0;
  }

  /** Posts a message, and then queued ones until the queue is empty. */
  async #postFrom(first: Message): Promise<void> {
    this.#postCount++;
    for (let next: Message | undefined = first; next !== undefined; next = this.#queue.shift()) await this.#post(next);
    this.#postCount--;
  }

  /** Returns whether the message has arrived. */
  async #post(message: Message): Promise<boolean> {
    const { connectTimeoutMs, readTimeoutMs, writeTimeoutMs } = this.#link.context;
    const writer = emptyWriter(this.#link.context);
    writeMessage(writer, message);
    const body = writer.finish();
    const hasArrived = await post(this.#link, {
      path: isFenced(message) ? FENCED_PROPOSAL_PATH : "/raft",
      from: message.from,
      contentType: "application/protobuf",
      body,
      patience: {
        connectMs: connectTimeoutMs,
        responseMs: readTimeoutMs,
        idleMs: readTimeoutMs,
        writeMs: writeTimeoutMs,
      },
      action: "write",
      source: "pipeline",
    });
    if (hasArrived) this.#link.metrics.sentBytes += body.length;
    else this.#link.metrics.sentFailures++;
    return hasArrived;
  }
}
