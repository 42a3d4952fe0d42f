/** One round of requests: resolves `--cluster-peers`, and asks every address for its report. */

import { isParked, type Report, type Silence, type View } from "../../cluster/autopilot/mod.ts";
import { addressText, type AutopilotSettings } from "../../config/mod.ts";
import type { Clock } from "../../io/clock.ts";
import type { Network, TlsClient } from "../../io/net.ts";
import { ReportClient } from "../../cluster/peer/mod.ts";
import { parseReport } from "./formats.ts";

/** A peer or a DNS server that takes longer counts as silent for this round. */
const RESPONSE_MS = 1000;
/** Addresses of one DNS name that are asked. A name with more is not a cluster's. */
const ADDRESSES_MAX = 64;

export interface SurveyParts {
  readonly settings: AutopilotSettings;
  readonly network: Network;
  readonly clock: Clock;
  readonly tls: TlsClient;
  /** Certificates come from `--secret-file`. */
  readonly hasSecret: boolean;
}

export type Findings = Pick<View, "peers" | "silent" | "listed">;

export class Survey {
  readonly #parts: SurveyParts;
  readonly #direct: ReportClient;
  /** For the addresses behind one DNS name, whose certificates need not hold them. */
  readonly #byName: ReportClient;
  /** Those addresses where `#direct` is to be tried instead, because the last attempt failed. */
  #triesDirect = new Set<string>();
  #lookup: Promise<readonly string[] | string> | undefined;

  constructor(parts: SurveyParts) {
    const { settings, network, clock, tls, hasSecret } = parts;
    this.#parts = parts;
    this.#direct = new ReportClient({ network, clock, tls });
    // Every certificate from a secret holds "localhost", and only a holder of the secret has one.
    const serverName = hasSecret ? "localhost" : settings.peers[0].host;
    this.#byName = new ReportClient({ network, clock, tls: { ...tls, serverName } });
  }

  /** `recorded`: the peer URLs in this member's member list, which DNS may not show. */
  async run(own: Report, recorded: readonly string[]): Promise<Findings> {
    const { settings: { peers, scheme } } = this.#parts;
    const listed = peers.length > 1 ? peers.map((peer) => `${scheme}://${addressText(peer)}`) : undefined;
    const asked = new Map<string, Promise<Report | string>>();
    const triesDirect = new Set<string>();
    const ask = (url: string, client = this.#direct): Promise<Report | string> => {
      if (!asked.has(url)) asked.set(url, this.#get(client, url, own));
      return asked.get(url)!;
    };
    const reports = new Map<string, Report>();
    const silent: Silence[] = [];
    /** A report counts only if its member responds at the URL that it advertises: that URL may enter the member list. */
    const visit = async (url: string, client = this.#direct): Promise<string | undefined> => {
      const found = await ask(url, client);
      if (typeof found === "string") return found;
      if (found.disk === own.disk) return undefined;
      const confirmed = await ask(found.peerUrl);
      if (typeof confirmed === "string") return `it advertises ${found.peerUrl}: ${confirmed}`;
      if (confirmed.disk !== found.disk) return `it advertises ${found.peerUrl}, where another member responds`;
      reports.set(confirmed.disk, confirmed);
      return undefined;
    };
    const discover = async (): Promise<void> => {
      const urls = listed ?? await this.#resolve();
      if (typeof urls === "string") return void silent.push({ address: peers[0].host, reason: urls });
      await Promise.all(urls.map(async (address) => {
        const isDirect = listed !== undefined || this.#triesDirect.has(address);
        const reason = await visit(address, isDirect ? this.#direct : this.#byName);
        if (reason !== undefined) silent.push({ address, reason });
        if (!this.#parts.hasSecret && isDirect !== (typeof await ask(address) === "string")) triesDirect.add(address);
      }));
    };
    await Promise.all([discover(), ...recorded.filter((url) => !isParked(url)).map((url) => visit(url))]);
    this.#triesDirect = triesDirect;
    return { peers: [...reports.values()], silent, listed };
  }

  close(): void {
    this.#direct.close();
    this.#byName.close();
  }

  /** A text: why there is no report. */
  async #get(client: ReportClient, url: string, own: Report): Promise<Report | string> {
    const response = await client.get(url, own.cluster?.memberId ?? own.disk, RESPONSE_MS);
    if ("text" in response) return parseReport(response.text) ?? "its response is not a report";
    const isOfTls = this.#parts.hasSecret && /tls|x509|certificate|handshake/i.test(response.failure);
    return response.failure + (isOfTls ? "; does it have the same --secret-file?" : "");
  }

  /**
   * One lookup at a time, since each occupies a thread for as long as the DNS server is silent. A result that is too late
   * for its round serves the next one.
   */
  async #resolve(): Promise<readonly string[] | string> {
    const { network, clock, settings: { peers: [{ host, port }], scheme } } = this.#parts;
    this.#lookup ??= network.resolve(host).then(
      (found) =>
        found.length > ADDRESSES_MAX
          ? `the name has more than ${ADDRESSES_MAX} addresses`
          : found.map((host) => `${scheme}://${addressText({ host, port })}`),
      () => "the name does not resolve",
    );
    const late = Promise.withResolvers<undefined>();
    const timer = clock.after(RESPONSE_MS, () => late.resolve(undefined));
    const result = await Promise.race([this.#lookup, late.promise]);
    timer.cancel();
    if (result !== undefined) this.#lookup = undefined;
    return result ?? "DNS does not respond";
  }
}
