/**
 * Leaves the sockets of the peers' streams of entries to a stage. A TLS connection cannot move to another thread, so the
 * member that dials marks it with the ALPN protocol ENTRIES_PROTOCOL, and each side passes it on before the handshake.
 */

import { closeSync } from "node:fs";
import { assert } from "../../base/assert.ts";
import { ENTRIES_PROTOCOL } from "../../cluster/peer/mod.ts";
import { within } from "../../io/clock.ts";
import {
  type ByteStream,
  type Detach,
  type DetachedConnection,
  type ListenAddress,
  type Network,
  type StreamAcceptor,
  type StreamSecurity,
  type TlsClient,
  TlsError,
  type TlsServer,
  type TlsSettings,
} from "../../io/net.ts";
import { SharedStream } from "../../io/stages/mod.ts";
import { interruptConnection, systemClock } from "../../io/system/mod.ts";
import { receivedError, sentError } from "./errors.ts";
import type { HandshakeReport, OpenedReport, SentTlsSettings, SocketReport } from "./messages.ts";
import type { SocketOwner, StageWorker } from "./stage_worker.ts";

/**
 * The most connections that the stage has at a time; each peer needs two. The core thread serves further ones, so
 * strangers' handshakes cannot keep the stage from its work.
 */
const STAGED_CONNECTIONS_MAX = 24;

/** The side of a connection that stays on the core thread. */
interface Connection {
  /** Set if the peer has dialed. */
  readonly accepted?: DetachedConnection;
  readonly settings: TlsSettings;
  readonly admit: (security: StreamSecurity) => void | Promise<void>;
  readonly onOpened: (stream: ByteStream) => void;
  readonly onRefused?: (serverName: string, reason: TlsError) => void;
  readonly onClosed: (error: Error | undefined) => void;
  /** Set once the certificate has been accepted. */
  security?: StreamSecurity;
  stream?: SharedStream;
}

export class PeerSockets implements SocketOwner {
  readonly #worker: StageWorker;
  readonly #connections = new Map<number, Connection>();
  #lastId = 0;

  constructor(worker: StageWorker) {
    this.#worker = worker;
    worker.sockets = this;
  }

  /** Returns a network that leaves marked connections to the stage, and all others to `network`. */
  around(network: Network): Network {
    return {
      listen: (at, acceptor, tls) => {
        const passOn: TlsServer["passOn"] = ({ protocols }, detach) =>
          this.#takes(protocols) && this.#tryAccept(detach, acceptor, tls!);
        return network.listen(at, acceptor, tls && "port" in at ? { ...tls, passOn } : tls);
      },
      connect: (to, timeoutMs, tls) =>
        tls && this.#takes(tls.protocols) ? this.#dial(to, timeoutMs, tls) : network.connect(to, timeoutMs, tls),
      resolve: (host) => network.resolve(host),
    };
  }

  #takes(protocols: readonly string[] = []): boolean {
    return protocols.includes(ENTRIES_PROTOCOL) && this.#connections.size < STAGED_CONNECTIONS_MAX &&
      this.#worker.tryStart();
  }

  #tryAccept(detach: Detach, acceptor: StreamAcceptor, tls: TlsServer): boolean {
    assert(tls.publicSettings === undefined, "the peer port has one certificate");
    const settings = tls.settings();
    const connection = detach();
    if (connection === undefined) return false;
    const { remoteAddress } = connection;
    const id = this.#add({
      accepted: connection,
      settings,
      admit: (security) => tls.admit(security, remoteAddress),
      onOpened: (stream) => acceptor.onStream(stream),
      onRefused: (serverName, reason) => tls.refused(remoteAddress, serverName, reason),
      onClosed: () => acceptor.onStreamClosed(remoteAddress),
    });
    const { requiresCertificate, acceptsCertificate, protocols } = tls;
    const options = { requiresCertificate, acceptsCertificate, protocols };
    this.#worker.tell({ kind: "accept", id, connection, tls: options, settings: sentSettings(settings) });
    return true;
  }

  async #dial(to: ListenAddress, timeoutMs: number, tls: TlsClient): Promise<ByteStream> {
    const settings = tls.settings();
    const { promise, resolve, reject } = Promise.withResolvers<ByteStream>();
    const id = this.#add({ settings, admit: (security) => tls.admit(security), onOpened: resolve, onClosed: reject });
    const { serverName, skipsVerification, protocols } = tls;
    const options = { serverName, skipsVerification, protocols };
    this.#worker.tell({ kind: "dial", id, to, timeoutMs, tls: options, settings: sentSettings(settings) });
    // The stage has the same timeout, but it may have stalled.
    const stream = await within(systemClock, timeoutMs, promise);
    if (stream !== undefined) return stream;
    promise.then((late) => late.destroy(), () => {});
    throw Object.assign(new Error("the connection timed out"), { code: "ETIMEDOUT" });
  }

  #add(connection: Connection): number {
    this.#connections.set(++this.#lastId, connection);
    return this.#lastId;
  }

  /** Raft sends entries on the stream of other messages until the peers have connected again, to the core thread. */
  onStalled(): void {
    for (const { stream, accepted } of this.#connections.values()) {
      stream?.fail(new Error("the log thread has stalled"));
      // The peer learns of it at once, and need not wait for its timeout.
      if (accepted !== undefined) interruptConnection(accepted);
    }
  }

  onStartFailed(): void {
    for (const [id, { accepted }] of this.#connections) {
      if (accepted !== undefined) closeSync(accepted.descriptor);
      this.onReport({ kind: "closed", id, error: sentError(new Error("the log thread cannot start")) });
    }
  }

  onReport(report: SocketReport): void {
    const connection = this.#connections.get(report.id)!;
    switch (report.kind) {
      case "handshake":
        return void this.#judge(connection, report);
      case "opened":
        return this.#open(connection, report);
      case "refused":
        return connection.onRefused!(report.serverName, receivedError(report.reason) as TlsError);
      case "closed": {
        const error = report.error && receivedError(report.error);
        this.#connections.delete(report.id);
        connection.stream?.onOtherClosed(error);
        return connection.onClosed(error);
      }
    }
  }

  async #judge(connection: Connection, { id, security, chain }: HandshakeReport): Promise<void> {
    let refusal: Error | undefined;
    try {
      if (chain !== undefined) connection.settings.verify!(chain);
      await connection.admit(security);
      connection.security = security;
    } catch (reason) {
      refusal = reason as Error;
    }
    this.#worker.tell({ kind: "verdict", id, refusal: refusal && sentError(refusal) });
  }

  #open(connection: Connection, { id, remoteAddress, end }: OpenedReport): void {
    const { security } = connection;
    assert(security !== undefined, "a stage opens only a connection that the core thread has admitted");
    const onDestroyed = (): void => this.#worker.tell({ kind: "close", id });
    connection.stream = new SharedStream({ end, bell: this.#worker.bell, remoteAddress, security, onDestroyed });
    connection.onOpened(connection.stream);
  }
}

function sentSettings({ verify, ...settings }: TlsSettings): SentTlsSettings {
  return { ...settings, hasVerifier: verify !== undefined };
}
