import type { HttpExchange } from "../../io/net.ts";
import { idText } from "../membership/mod.ts";
import { type Message, MessageType } from "../raft/mod.ts";
import type { PeerContext } from "./context.ts";
import { RequestTurns } from "./http/mod.ts";
import { type Link, linkTo } from "./link.ts";
import type { PeerStatus } from "./peer_status.ts";
import { Pipeline } from "./pipeline.ts";
import { Prober } from "./prober.ts";
import { callRequest } from "./request_call.ts";
import { postSnapshot } from "./snapshots/post.ts";
import { APPEND_STREAM, MESSAGE_STREAM, type StreamKind } from "./stream_kind.ts";
import { StreamReader } from "./stream_reader.ts";
import { StreamWriter } from "./stream_writer.ts";
import type { PeerRequest, PeerResponse, SnapshotView } from "./transport.ts";

/** One peer, with the streams, the POST pipeline and the prober that connect this member to it. */
export class Peer {
  readonly #link: Link;
  readonly status: PeerStatus;
  readonly #messageWriter: StreamWriter;
  readonly #appendWriter: StreamWriter;
  readonly #readers: readonly StreamReader[];
  readonly #pipeline: Pipeline;
  readonly #prober: Prober;
  readonly #turns: RequestTurns;
  #isDropping = false;

  constructor(context: PeerContext, id: bigint, urls: readonly string[]) {
    const link = this.#link = linkTo(context, id, urls);
    this.status = link.status;
    this.#messageWriter = new StreamWriter(link, MESSAGE_STREAM);
    this.#appendWriter = new StreamWriter(link, APPEND_STREAM);
    this.#readers = [APPEND_STREAM, MESSAGE_STREAM].map((kind) => new StreamReader(link, kind));
    this.#pipeline = new Pipeline(link);
    this.#prober = new Prober(link);
    this.#turns = new RequestTurns(context.clock);
  }

  start(): void {
    for (const reader of this.#readers) reader.start();
    this.#prober.start();
  }

  stop(): void {
    this.status.end();
    this.#prober.stop();
    for (const reader of this.#readers) reader.stop();
    this.#pipeline.stop();
    this.#messageWriter.stop();
    this.#appendWriter.stop();
  }

  update(urls: readonly string[]): void {
    this.#link.picker.update(urls);
  }

  /**
   * Sends a request to this peer once the concurrency limit allows. Resolves with the response, or with undefined if
   * none came within `timeoutMs`.
   */
  ask(request: PeerRequest, timeoutMs: number): Promise<PeerResponse | undefined> {
    const { client, clock, fields, readTimeoutMs: patienceMsMin } = this.#link.context;
    return this.#turns.run(
      request.path,
      timeoutMs,
      () => callRequest({ client, clock, urls: this.#link.picker.inTurn, request, fields, timeoutMs, patienceMsMin }),
    );
  }

  /** Hands a stream that the peer has opened to the `StreamWriter` of its kind, which then sends messages on it. */
  attach(kind: StreamKind, exchange: HttpExchange): void {
    (kind === APPEND_STREAM ? this.#appendWriter : this.#messageWriter).attach(exchange);
    // The report makes this member hold its next proposals back until it knows the fate of the posted ones.
    if (kind !== APPEND_STREAM && this.#pipeline.hasFenced) {
      this.#link.context.handler.reportUnreachable(this.#link.peerId);
    }
  }

  /**
   * Sends a message on the stream for its type, or else on the message stream, or else as a POST request. Only one of
   * these is used, so no message is duplicated.
   */
  send(message: Message): void {
    let isSent: boolean;
    if (message.type === MessageType.APPEND && this.#appendWriter.takes(message)) {
      isSent = this.#appendWriter.send(message);
    } else if (this.#messageWriter.takes(message)) isSent = this.#messageWriter.send(message);
    else isSent = this.#pipeline.send(message);
    if (isSent) this.#isDropping = false;
    else this.#drop();
  }

  sendSnapshot(message: Message, view: SnapshotView): Promise<boolean> {
    return postSnapshot(this.#link, message, view);
  }

  #drop(): void {
    this.#link.metrics.sentFailures++;
    this.#link.context.handler.reportUnreachable(this.#link.peerId);
    if (this.#isDropping) return;
    this.#isDropping = true;
    this.#link.context.log.warn("dropped internal Raft message since sending buffer is full", {
      "local-member-id": idText(this.#link.context.identity.id),
      "remote-peer-id": idText(this.#link.peerId),
      "remote-peer-active": this.status.activeSinceMs !== undefined,
    });
  }
}
