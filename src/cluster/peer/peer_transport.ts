import { EMPTY_BYTES } from "../../base/bytes.ts";
import { WireWriter } from "../../base/varint.ts";
import type { Clock } from "../../io/clock.ts";
import type { BackgroundCompression } from "../../io/compression.ts";
import type { Logger } from "../../io/log.ts";
import type { ByteStream, Network, TlsClient } from "../../io/net.ts";
import { type Http1Exchange, Http1Server, PEER_RULES } from "../../transport/http1/mod.ts";
import { idText } from "../membership/mod.ts";
import { type Message, NO_MEMBER } from "../raft/mod.ts";
import { Complaints } from "./complaints.ts";
import type { PeerContext } from "./context.ts";
import { HandlerGate } from "./handler_gate.ts";
import { HttpClient } from "./http/mod.ts";
import { identityFields } from "./identity.ts";
import { Peer } from "./peer.ts";
import { PeerStatistics } from "./peer_statistics.ts";
import { Remotes } from "./remotes.ts";
import { replyText } from "./reply.ts";
import { type ReportSource, serveReport } from "./reports.ts";
import { Routes } from "./routes.ts";
import type { PeerRequest, PeerResponse, SnapshotView, Transport, TransportHandler } from "./transport.ts";

/** Milliseconds that connections have for their last responses when the transport stops. */
const PEER_STOP_MS = 300;

export interface PeerTransportParts {
  readonly network: Network;
  /** The TLS client for peers with "https" URLs. */
  readonly tls?: TlsClient;
  /** The TLS client that offers ENTRIES_PROTOCOL. Default: `tls`. */
  readonly entriesTls?: TlsClient;
  /** Compresses snapshots for peers that can decompress them. Default: none is compressed. */
  readonly compression?: BackgroundCompression;
  readonly clock: Clock;
  readonly log: Logger;
  /** The URLs that this member advertises to others. */
  readonly peerUrls: readonly string[];
  /** The version that this program reports: "3.7.1". */
  readonly version: string;
  readonly electionTimeoutMs: number;
  /** A stream counts as dead after this long without a byte read or written. etcd's default for both is 5000. */
  readonly readTimeoutMs: number;
  readonly writeTimeoutMs: number;
}

/** Connecting may take this long, plus an election timeout (etcd's value). */
const CONNECT_BASE_MS = 1000;

interface Running {
  readonly context: PeerContext;
  readonly remotes: Remotes;
  readonly routes: Routes;
}

/** The real transport: etcd's peer protocol over HTTP/1.1. */
export class PeerTransport implements Transport {
  readonly #parts: PeerTransportParts;
  readonly #client: HttpClient;
  readonly #entriesClient: HttpClient;
  readonly #server: Http1Server;
  readonly #peers = new Map<bigint, Peer>();
  /** Set between `start` and `stop`. */
  #running: Running | undefined;
  #stopped: Promise<void> | undefined;
  #reports: ReportSource | undefined;
  readonly statistics = new PeerStatistics();

  constructor(parts: PeerTransportParts) {
    const { network, tls, entriesTls = tls, clock, writeTimeoutMs } = parts;
    this.#parts = parts;
    this.#client = new HttpClient({ network, clock, tls });
    this.#entriesClient = new HttpClient({ network, clock, tls: entriesTls });
    this.#server = new Http1Server({
      clock,
      handler: (exchange) => this.#handle(exchange),
      rules: { ...PEER_RULES, writeMs: writeTimeoutMs },
    });
  }

  /**
   * Serves HTTP on a connection that a peer has opened. `head` holds the bytes that were already read from it, and is
   * valid only until this returns.
   */
  serve(stream: ByteStream, head: Uint8Array = EMPTY_BYTES): void {
    this.#server.serve(stream, head);
  }

  /** Starts to serve this member's JSON report, which `source` produces, on the peer port. Works before `start`. */
  serveReports(source: ReportSource): void {
    this.#reports = source;
  }

  start(id: bigint, clusterId: bigint, handler: TransportHandler): void {
    const { clock, log, peerUrls, version, electionTimeoutMs, readTimeoutMs, writeTimeoutMs } = this.#parts;
    const identity = { id, clusterId, peerUrls, version };
    const context: PeerContext = {
      clock,
      log,
      complaints: new Complaints(clock, log),
      client: this.#client,
      entriesClient: this.#entriesClient,
      compression: this.#parts.compression,
      handler: new HandlerGate(handler),
      identity,
      fields: identityFields(identity),
      statistics: this.statistics,
      writer: new WireWriter(),
      connectTimeoutMs: CONNECT_BASE_MS + electionTimeoutMs,
      readTimeoutMs,
      writeTimeoutMs,
    };
    const remotes = new Remotes(context);
    this.#running = { context, remotes, routes: new Routes({ context, peers: this.#peers, remotes }) };
  }

  stop(): Promise<void> {
    return this.#stopped ??= this.#stop();
  }

  async #stop(): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    for (const peer of this.#peers.values()) peer.stop();
    this.#peers.clear();
    running?.remotes.stop();
    const closed = running?.context.handler.close();
    this.#client.close();
    this.#entriesClient.close();
    await this.#server.stop(PEER_STOP_MS);
    await closed;
  }

  addPeer(id: bigint, peerUrls: readonly string[]): void {
    const running = this.#running;
    if (running === undefined || id === running.context.identity.id || this.#peers.has(id)) return;
    running.remotes.remove(id);
    const peer = new Peer(running.context, id, peerUrls);
    this.#peers.set(id, peer);
    peer.start();
    this.#parts.log.info("added remote peer", this.#logFields(running, id, peerUrls));
  }

  updatePeer(id: bigint, peerUrls: readonly string[]): void {
    const running = this.#running;
    const peer = this.#peers.get(id);
    if (running === undefined || peer === undefined) return;
    peer.update(peerUrls);
    this.#parts.log.info("updated remote peer", this.#logFields(running, id, peerUrls));
  }

  removePeer(id: bigint): void {
    const running = this.#running;
    const peer = this.#peers.get(id);
    if (running === undefined || peer === undefined) return;
    this.#peers.delete(id);
    peer.stop();
    this.#parts.log.info("removed remote peer", this.#logFields(running, id));
  }

  send(messages: readonly Message[]): void {
    const running = this.#running;
    if (running === undefined) return;
    for (const message of messages) {
      if (message.to === NO_MEMBER) continue;
      const peer = this.#peers.get(message.to);
      if (peer === undefined) running.remotes.send(message);
      else peer.send(message);
    }
  }

  sendSnapshot(message: Message, view: SnapshotView): Promise<boolean> {
    const peer = this.#peers.get(message.to);
    return peer === undefined ? Promise.resolve(false) : peer.sendSnapshot(message, view);
  }

  ask(to: bigint, request: PeerRequest, timeoutMs: number): Promise<PeerResponse | undefined> {
    return this.#peers.get(to)?.ask(request, timeoutMs) ?? Promise.resolve(undefined);
  }

  activeSinceMs(id: bigint): number | undefined {
    return this.#peers.get(id)?.status.activeSinceMs;
  }

  versionOf(id: bigint): string | undefined {
    return this.#peers.get(id)?.status.version;
  }

  supportsFencesAndLogouts(id: bigint): boolean | undefined {
    return this.#peers.get(id)?.status.supportsFencesAndLogouts;
  }

  enforcesRevocations(id: bigint): boolean | undefined {
    return this.#peers.get(id)?.status.enforcesRevocations;
  }

  #handle(exchange: Http1Exchange): void {
    exchange.path = withUnreservedDecoded(exchange.path);
    if (this.#reports !== undefined && serveReport(exchange, this.#reports)) return;
    const running = this.#running;
    if (running === undefined) replyText(exchange, 503, "the member is not running");
    else running.routes.handle(exchange);
  }

  #logFields({ context }: Running, id: bigint, urls?: readonly string[]): Record<string, unknown> {
    const fields = { "local-member-id": idText(context.identity.id), "remote-peer-id": idText(id) };
    return urls === undefined ? fields : { ...fields, "remote-peer-urls": urls };
  }
}

/**
 * Decodes percent-encoded letters, digits and "-._~" in a request target. These characters mean the same whether or not
 * they are encoded (RFC 9110, section 4.2.3).
 */
function withUnreservedDecoded(target: string): string {
  return target.replace(/%[0-7][0-9a-f]/gi, (code) => /[\w.~-]/.exec(decodeURIComponent(code))?.[0] ?? code);
}
