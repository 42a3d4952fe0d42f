/**
 * A member's client port. The main thread listens and admits every connection. It then serves the connection itself, or
 * passes it to a front thread. Both run the same ClientServer, and only a front's calls cross a ring.
 */

import type { Condition } from "../base/conditions/condition.ts";
import { newTally } from "../base/tally.ts";
import { type Config, tellConnectionRefused, withinDescriptors } from "../config/mod.ts";
import {
  assemble,
  type ClientAddress,
  ClientServer,
  type ClientServerOptions,
  divide,
  type Outage,
} from "../http/mod.ts";
import type { Logger } from "../io/log.ts";
import { CAN_PASS_CONNECTIONS, descriptorLimit, systemClock, systemEntropy, systemNetwork } from "../io/system/mod.ts";
import type { ClientsReport, SecretUseReport } from "../member/mod.ts";
import { Budget } from "../transport/admission/mod.ts";
import { type CertificateUse, namesUser, type RefusedHandshake, type Security } from "../transport/tls/mod.ts";
import { connectionFilter } from "./clients/filter.ts";
import type { ClientRecord } from "./clients/recent_clients.ts";
import type { RecentRefusals } from "./clients/refusals.ts";
import { clientsReport } from "./clients/report.ts";
import { secretUseReport, watchSecretUse } from "./clients/secret_use.ts";
import { consoleFiles } from "./console_page.ts";
import { connectionsFor } from "./descriptors.ts";
import { autoFrontCount } from "./thread_counts.ts";
import { Fronts } from "./fronts/mod.ts";
import { withSharedPorts } from "./networks.ts";

export class ClientPort {
  readonly fronts: Fronts;
  readonly #server: ClientServer;
  readonly #security: Security | undefined;
  readonly #refusals: RecentRefusals;
  readonly #record: (() => Promise<ClientRecord>) | undefined;

  private constructor(server: ClientServer, fronts: Fronts, security: Security | undefined, refusals: RecentRefusals) {
    this.#refusals = refusals;
    this.#server = server;
    this.fronts = fronts;
    this.#security = security;
    this.#record = watchSecretUse(server, security);
  }

  /** Opens the sockets, like `ClientServer.open`. */
  static async open(
    config: Config,
    security: Security | undefined,
    log: Logger,
    onHandshakeRefused: (refused: RefusedHandshake) => void,
    refusals: RecentRefusals,
  ): Promise<ClientPort> {
    const countMax = frontCountOf(config, log);
    const settings = withinDescriptors(config.budget, connectionsFor(descriptorLimit(), countMax), log);
    const tally = newTally(new Int32Array(systemEntropy.fill(new Uint8Array(4)).buffer)[0]);
    const budget = new Budget(settings.bytesMax, settings.limits, tally);
    const where = { urls: config.listenClientUrls, httpUrls: config.listenClientHttpUrls };
    const isOnDemand = config.frontThreads === "auto";
    const fronts = new Fronts({
      ...where,
      countMax,
      isOnDemand,
      budget,
      settings,
      tally,
      security,
      log,
      onHandshakeRefused,
    });
    try {
      const server = await ClientServer.open({
        ...where,
        network: config.socketReusePort ? withSharedPorts(systemNetwork) : systemNetwork,
        security,
        namesUser,
        budget,
        onConnectionRefused(remoteAddress) {
          refusals.note(remoteAddress, "too many connections");
          tellConnectionRefused(budget, remoteAddress, log);
        },
        passOn: (listener, detach) => fronts.tryTake(listener, detach),
      });
      return new ClientPort(server, fronts, security, refusals);
    } catch (error) {
      await fronts.stop(0);
      await fronts.terminate();
      throw error;
    }
  }

  get budget(): Budget {
    return this.#server.budget;
  }

  get addresses(): ClientAddress[] {
    return this.#server.addresses;
  }

  /** The expiring certificates of the clients of all threads. */
  get certificates(): CertificateUse[] {
    return [...this.#security?.clientCertificates.expiring(Date.now()) ?? [], ...this.fronts.certificates];
  }

  /** Lists the connections of all threads and the recent refusals. See keelson.v1.ClientsRequest for `filter`. */
  async clients(filter: string): Promise<ClientsReport> {
    const own = this.#server.connections.census(connectionFilter(filter), systemClock);
    const censuses = [...this.fronts.censuses(filter), own];
    return clientsReport(await Promise.all(censuses), this.#refusals.list(filter));
  }

  /** Makes all threads and `peer` load the secret file, and then responds to keelson.v1.SecretUseRequest. */
  async secretUse(ca: string, peer: Security): Promise<SecretUseReport> {
    if (this.#record === undefined) return {};
    const [records] = await Promise.all([Promise.all([this.#record(), ...this.fronts.records()]), peer.reloadSecret()]);
    const { derivedCaNames, ignoresSecretFile } = this.#security!;
    return {
      cas: [...derivedCaNames],
      isFileIgnored: ignoresSecretFile,
      distrustingAddresses: this.#refusals.distrustingAddresses,
      ...secretUseReport(records, ca, derivedCaNames[0]),
    };
  }

  start(options: ClientServerOptions): void {
    const { descriptors, log, clock } = options;
    const { plan, methods } = divide(options);
    this.#security?.closeRevoked();
    this.#server.start(assemble(plan, methods, { descriptors, log, clock, files: consoleFiles }));
    this.fronts.start(plan, methods);
  }

  reportWaiting(conditions: readonly Condition[], metrics?: string): void {
    this.#server.reportWaiting(conditions, metrics);
    this.fronts.tellState({ kind: "waiting", conditions, metrics });
  }

  setOutage(outage: Outage | undefined): void {
    this.#server.setOutage(outage);
    this.fronts.tellState({ kind: "outage", outage });
  }

  /** Drains all threads, like `ClientServer.stop`. */
  async stop(deadlineMs: number): Promise<void> {
    await Promise.all([this.#server.stop(deadlineMs), this.fronts.stop(deadlineMs)]);
  }
}

function frontCountOf(config: Config, log: Logger): number {
  if (config.frontThreads === "auto") return autoFrontCount(config);
  if (CAN_PASS_CONNECTIONS || config.frontThreads === 0) return config.frontThreads;
  log.warn("front threads need Bun and Linux; the main thread serves all connections");
  return 0;
}
