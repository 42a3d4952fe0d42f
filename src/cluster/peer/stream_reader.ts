import { utf8Text } from "../../base/bytes.ts";
import { PEER_REPLY_SIZE_MAX } from "./limits.ts";
import type { Timer } from "../../io/clock.ts";
import type { HttpField } from "../../io/net.ts";
import { idText } from "../membership/mod.ts";
import type { Message } from "../raft/mod.ts";
import { CodecError } from "./codec/mod.ts";
import { FENCE_FIELD } from "./fence.ts";
import { REVOCATION_FIELD } from "./revocation_field.ts";
import { fieldValue, type HttpCall, type HttpCallListener, type HttpError, type PeerUrl } from "./http/mod.ts";
import { CLUSTER_ID_FIELD, hasStreams, isCredible } from "./identity.ts";
import type { Link } from "./link.ts";
import type { StreamDecoder, StreamKind } from "./stream_kind.ts";

/** Milliseconds from one try to open a stream to the next (etcd's value). */
const PEER_DIAL_RETRY_MS = 100;

/** Keeps a stream from a peer open and receives its messages. It reconnects whenever the stream ends. */
export class StreamReader implements HttpCallListener {
  readonly #link: Link;
  readonly #kind: StreamKind;
  readonly #receive = (message: Message): void => this.#take(message);
  #isStopped = false;
  #retry: Timer | undefined;
  #dialledMs = -Infinity;
  #url: PeerUrl | undefined;
  #call: HttpCall | undefined;
  /** The decoder of the open stream; undefined while no stream is open. */
  #decoder: StreamDecoder | undefined;
  /** Status of a response that refused the stream; 0 if there is none. */
  #refusal = 0;
  #refusingClusterId: string | undefined;
  #text = "";

  constructor(link: Link, kind: StreamKind) {
    this.#link = link;
    this.#kind = kind;
  }

  start(): void {
    this.#dial();
  }

  stop(): void {
    this.#isStopped = true;
    this.#retry?.cancel();
    this.#call?.abort();
  }

  #dial(): void {
    const { clock, identity, fields, connectTimeoutMs, readTimeoutMs, writeTimeoutMs } = this.#link.context;
    const client = this.#link.context[this.#kind.client];
    this.#dialledMs = clock.monotonicMs();
    this.#url = this.#link.picker.picked;
    if (this.#url === undefined) return this.#failDial("it has no peer URL");
    this.#call = client.request(this.#url, {
      method: "GET",
      path: this.#kind.path + idText(identity.id),
      headers: [...fields, ["X-Raft-To", idText(this.#link.peerId)], FENCE_FIELD, REVOCATION_FIELD],
      // After a refusal the connection is reused, because the refusal has just shown that it works.
      needsNewConnection: this.#refusal === 0,
      mayBeMisdirected: this.#refusal !== 0,
      patience: {
        connectMs: connectTimeoutMs,
        responseMs: readTimeoutMs,
        idleMs: readTimeoutMs,
        writeMs: writeTimeoutMs,
      },
    }, this);
    this.#refusal = 0;
  }

  // --- HttpCallListener

  onHead(status: number, headers: readonly HttpField[]): void {
    if (status !== 200) {
      this.#refusal = status;
      this.#refusingClusterId = fieldValue(headers, CLUSTER_ID_FIELD);
      this.#text = "";
      if (status === 410 && this.#isOfThisCluster(headers)) this.#link.context.handler.reportRemoved();
      return;
    }
    if (!hasStreams(headers)) return this.#refuse("it is no member that has streams");
    const { identity, log, client, entriesClient } = this.#link.context;
    // Connections that were opened while DNS was outdated may lead to another member, and later requests would use them.
    for (const pool of [client, entriesClient]) pool.dropIdle(this.#url!, 0);
    this.#decoder = this.#kind.decoder(identity.id, this.#link.peerId, this.#receive);
    this.#link.status.streamOpened(headers);
    log.info("established TCP streaming connection with remote peer", this.#logFields());
  }

  onData(chunk: Uint8Array): void {
    if (this.#decoder === undefined) {
      this.#text += utf8Text(chunk);
      if (this.#text.length > PEER_REPLY_SIZE_MAX) this.#refuse("its response is malformed");
      return;
    }
    this.#link.metrics.receivedBytes += chunk.length;
    try {
      this.#decoder.push(chunk);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.#call!.abort();
      this.#link.metrics.receivedFailures++;
      this.#lose(error.message, true);
    }
  }

  onEnd(): void {
    if (this.#decoder === undefined) return this.#failDial(this.#reasonOf(this.#refusal, this.#text.trimEnd()));
    const isWhole = this.#decoder.isAtBoundary;
    this.#lose(isWhole ? "EOF" : "unexpected EOF", !isWhole);
  }

  onFail(error: HttpError): void {
    if (this.#decoder === undefined) {
      if (error.code === "ECONNREFUSED") this.#link.context.handler.reportGone(this.#link.peerId);
      this.#failDial(error.message);
    } else this.#lose(error.message, true);
  }

  // --- Internals

  #take(message: Message): void {
    // An earlier message of this chunk may have stopped the member.
    if (this.#isStopped) return;
    const { identity, handler, complaints } = this.#link.context;
    if (isCredible(message, identity.id, this.#link.peerId)) return handler.receive(message);
    this.#link.metrics.receivedFailures++;
    complaints.warn(idText(this.#link.peerId), "rejected Raft message to mismatch member", {
      ...this.#logFields(),
      "from": idText(message.from),
      "mismatch-member-id": idText(message.to),
    });
  }

  #refuse(reason: string): void {
    this.#call!.abort();
    this.#failDial(reason);
  }

  /** Records a failed attempt to open the stream, and schedules the next one. */
  #failDial(reason: string): void {
    if (this.#url !== undefined) this.#link.picker.markUnreachable(this.#url);
    this.#link.status.streamFailed("dial", this.#kind.name, reason);
    this.#scheduleDial();
  }

  /** Records the end of an open stream, and schedules a reconnect. */
  #lose(reason: string, isFailure: boolean): void {
    this.#decoder = undefined;
    this.#link.status.streamClosed();
    if (this.#isStopped) return;
    const { log } = this.#link.context;
    log.warn("lost TCP streaming connection with remote peer", { ...this.#logFields(), "error": reason });
    if (isFailure) this.#link.status.streamFailed("read", this.#kind.name, reason);
    this.#scheduleDial();
  }

  #scheduleDial(): void {
    this.#call = undefined;
    if (this.#isStopped) return;
    const { clock } = this.#link.context;
    const delayMs = Math.max(0, this.#dialledMs + PEER_DIAL_RETRY_MS - clock.monotonicMs());
    this.#retry = clock.after(delayMs, () => this.#dial());
  }

  #reasonOf(status: number, text: string): string {
    const { identity, complaints } = this.#link.context;
    const peerId = idText(this.#link.peerId);
    switch (status) {
      case 404:
        return `peer ${peerId} failed to find local node ${idText(identity.id)}`;
      case 410:
        return "the member has been permanently removed from the cluster";
      case 412:
        if (text === "cluster ID mismatch") {
          complaints.warn(peerId, "request sent was ignored by remote peer due to cluster ID mismatch", {
            ...this.#logFields(),
            "remote-peer-cluster-id": this.#refusingClusterId,
            "local-member-cluster-id": idText(identity.clusterId),
            // Startup scripts search the server log for this exact field, so it must not change.
            "error": text,
          });
        } else if (text === "incompatible version") {
          complaints.warn(
            peerId,
            "request sent was ignored by remote peer due to server version incompatibility",
            { ...this.#logFields(), "error": text },
          );
        }
        return text;
      default:
        return `unhandled http status ${status}`;
    }
  }

  #isOfThisCluster(headers: readonly HttpField[]): boolean {
    return fieldValue(headers, CLUSTER_ID_FIELD) === idText(this.#link.context.identity.clusterId);
  }

  #logFields(): Record<string, string> {
    return {
      "stream-reader-type": this.#kind.name,
      "local-member-id": idText(this.#link.context.identity.id),
      "remote-peer-id": idText(this.#link.peerId),
    };
  }
}
