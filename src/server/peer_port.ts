/** The peer port: its listeners, and the transport that serves their connections. */

import { ETCD_VERSION } from "../base/version.ts";
import { ConnectionLimit, Listener } from "../http/mod.ts";
import { isSecureScheme } from "../io/net.ts";
import { backgroundZstd, descriptorLimit, systemClock, systemNetwork } from "../io/system/mod.ts";
import type { MemberUrl } from "../cluster/membership/mod.ts";
import { ENTRIES_PROTOCOL, PeerTransport } from "../cluster/peer/mod.ts";
import type { Security } from "../transport/tls/mod.ts";
import type { Config } from "../config/mod.ts";
import { peerConnectionsFor } from "./descriptors.ts";
import type { ProcessLogger } from "../observability/log/mod.ts";
import { withLocalAddress, withSharedPorts } from "./networks.ts";
import type { Stages } from "./stages/mod.ts";

export class PeerPort {
  readonly transport: PeerTransport;
  readonly #listeners: readonly Listener[];

  private constructor(listeners: readonly Listener[], transport: PeerTransport) {
    this.#listeners = listeners;
    this.transport = transport;
    for (const listener of listeners) {
      listener.accept({
        serve(_, stream, head) {
          stream.shortenKeepAlive?.();
          transport.serve(stream, head);
        },
      });
    }
  }

  /**
   * Opens the sockets. A peer that calls before the transport has started gets a 503, and may retry. Throws
   * ListenError, with nothing left open.
   */
  static async open(config: Config, security: Security, log: ProcessLogger, stages?: Stages): Promise<PeerPort> {
    const max = peerConnectionsFor(descriptorLimit());
    const limit = new ConnectionLimit(
      max,
      () => log.warn("too many connections of peers; closed a new one", { "limit": max }),
    );
    const peerNetwork = stages?.peerNetwork(systemNetwork) ?? systemNetwork;
    const network = config.socketReusePort ? withSharedPorts(peerNetwork) : peerNetwork;
    const opened: Listener[] = [];
    try {
      // While a running cluster adopts `--secret-file`, one address serves both http and https, so that its members
      // keep their ports.
      const hasTwin = ({ host, port }: MemberUrl, scheme: string): boolean =>
        config.secretFile !== "" &&
        config.listenPeerUrls.some((url) => url.scheme === scheme && url.host === host && url.port === port);
      for (const url of config.listenPeerUrls) {
        if (url.scheme === "http" && hasTwin(url, "https")) continue;
        const options = { traffic: "http", limit, network } as const;
        const secure = { security, allowsCleartext: url.scheme === "https" && hasTwin(url, "http") };
        opened.push(await Listener.open(url, isSecureScheme(url.scheme) ? { ...options, ...secure } : options));
      }
    } catch (error) {
      for (const listener of opened) listener.close();
      throw error;
    }
    const localAddress = config.peerLocalAddress;
    const transport = new PeerTransport({
      network: localAddress ? withLocalAddress(peerNetwork, localAddress) : peerNetwork,
      tls: security.client(),
      entriesTls: security.client([ENTRIES_PROTOCOL, "http/1.1"]),
      compression: backgroundZstd,
      clock: systemClock,
      log,
      peerUrls: config.initialAdvertisePeerUrls.map((url) => url.text),
      version: ETCD_VERSION,
      electionTimeoutMs: config.electionTimeoutMs,
      readTimeoutMs: config.raftReadTimeoutMs,
      writeTimeoutMs: config.raftWriteTimeoutMs,
    });
    return new PeerPort(opened, transport);
  }

  /** Stops accepting connections, and closes the open ones. */
  async close(): Promise<void> {
    for (const listener of this.#listeners) listener.close();
    await this.transport.stop();
  }
}
