/** One round of requests: asks every address of `--cluster-peers` and of the member list for its report. */

import { isParked, type Report, type Silence, type View } from "../../cluster/autopilot/mod.ts";
import { addressText, type AutopilotSettings } from "../../config/mod.ts";
import { type Clock, within } from "../../io/clock.ts";
import type { Network, TlsClient } from "../../io/net.ts";
import { ReportClient } from "../../cluster/peer/mod.ts";
import { parseReport } from "./formats.ts";

/** A peer or a DNS server that takes longer counts as silent for this round. */
const RESPONSE_MS = 1000;
/**
 * The timeout of a request. It outlasts the round, so that a later round finds the connection open even if DNS is slow.
 */
const REQUEST_MS_MAX = 10_000;
/** The maximum number of addresses of one DNS name. A name with more is assumed not to be a cluster's. */
const ADDRESSES_MAX = 64;
/** The interval between DNS lookups while the autopilot searches for a member. */
const SEARCH_LOOKUP_MS = 1000;
/** The interval between DNS lookups while nothing changes. */
const IDLE_LOOKUP_MS = 300_000;
const URL_WITH_IP_ADDRESS = /\/\/(?:[\d.]+:|\[)/;

export interface ReportPollerParts {
  readonly settings: AutopilotSettings;
  readonly network: Network;
  readonly clock: Clock;
  readonly tls: TlsClient;
  /** Whether the peers' TLS certificates are derived from `--secret-file`. */
  readonly hasSecret: boolean;
}

export interface Round {
  readonly own: Report;
  /** The peer URLs in this member's member list, which DNS may not show. */
  readonly recorded: readonly string[];
  /**
   * Whether to repeat DNS lookups more often: the autopilot last decided to wait or to act, so a new peer address may
   * matter.
   */
  readonly isSearching: boolean;
  readonly patienceMs?: number;
}

type ReportResponse = Awaited<ReturnType<ReportClient["get"]>>;

export type Polled = Pick<View, "peers" | "silent" | "listed" | "discovered">;

export class ReportPoller {
  readonly #parts: ReportPollerParts;
  /** The entries of `--cluster-peers` as URLs, or undefined if the flag is one DNS name for all members. */
  readonly #entries: readonly string[] | undefined;
  readonly #direct: ReportClient;
  /** The client for the IP addresses of a single DNS name. It verifies certificates by name, not by address. */
  readonly #byName: ReportClient;
  /** The addresses at which `#byName` has failed, so that `#direct` is tried instead. */
  #triesDirect = new Set<string>();
  /** Requests that have outlasted their round. */
  readonly #requests = new Map<string, Promise<ReportResponse>>();
  /** The member that last responded at each entry of the list. */
  readonly #responders = new Map<string, Report>();
  /** What the other members listed in the last round. The leader asks there too, since its own list may be wrong. */
  #listedByOthers: readonly string[] = [];
  /** The URLs with host names at which the last request reached no member that advertises them. */
  readonly #misdirected = new Set<string>();
  #lookup: Promise<void> | undefined;
  #resolved: { readonly urls: readonly string[] | string; readonly atMs: number } | undefined;
  /** The IDs of the members that responded in the last round. */
  #knownIds = new Set<string>();
  /** Whether an address was silent, or an unknown member has asked for a report, since the last DNS lookup. */
  #isDoubtful = false;

  constructor(parts: ReportPollerParts) {
    const { settings, network, clock, tls, hasSecret } = parts;
    this.#parts = parts;
    if (settings.isListed) this.#entries = settings.peers.map((peer) => `${settings.scheme}://${addressText(peer)}`);
    this.#direct = new ReportClient({ network, clock, tls });
    // Verify the name "localhost": every certificate derived from `--secret-file` has it, and only a holder of that
    // secret has such a certificate.
    const serverName = hasSecret ? "localhost" : settings.peers[0].host;
    this.#byName = new ReportClient({ network, clock, tls: { ...tls, serverName } });
  }

  /** Records a request for a report. A new member asks the others first, so they need not poll DNS to notice it. */
  onAsked(askerId: string): void {
    this.#isDoubtful ||= !this.#knownIds.has(askerId);
  }

  async run({ own, recorded, isSearching, patienceMs = RESPONSE_MS }: Round): Promise<Polled> {
    const listed = this.#entries;
    const asked = new Map<string, Promise<Report | string>>();
    const triesDirect = new Set<string>();
    const ask = (url: string, client = this.#direct): Promise<Report | string> => {
      if (!asked.has(url)) asked.set(url, this.#get(client, url, askerIdOf(own), patienceMs));
      return asked.get(url)!;
    };
    const reports = new Map<string, Report>();
    const discovered = new Set<string>();
    const silent: Silence[] = [];
    /**
     * Fetches and records the report of the member at `url`, and returns it or the reason for a failure. The member
     * must also respond at the peer URL that it advertises, because that URL may enter the member list.
     */
    const visit = async (url: string, client = this.#direct): Promise<Report | string> => {
      const found = await ask(url, client);
      if (typeof found === "string" || found.instance === own.instance) return found;
      const confirmed = await ask(found.peerUrl);
      if (typeof confirmed === "string") return `it advertises ${found.peerUrl}: ${confirmed}`;
      if (processOf(confirmed) !== processOf(found)) {
        // A cloned machine may still advertise the original's address. Record it under the URL at which it responded.
        if (confirmed.disk === found.disk) reports.set(processOf(found), { ...found, peerUrl: url });
        return `it advertises ${found.peerUrl}, where another member responds`;
      }
      reports.set(processOf(confirmed), confirmed);
      return confirmed;
    };
    const discover = async (): Promise<void> => {
      const urls = listed ?? await this.#resolve(isSearching, patienceMs);
      if (typeof urls === "string") {
        return void silent.push({ address: this.#parts.settings.peers[0].host, reason: urls });
      }
      await Promise.all(urls.map(async (address) => {
        const isDirect = listed !== undefined || this.#triesDirect.has(address);
        const found = await visit(address, isDirect ? this.#direct : this.#byName);
        if (typeof found === "string") silent.push({ address, reason: found });
        else discovered.add(found.peerUrl);
        if (typeof found !== "string" && listed !== undefined) this.#responders.set(address, found);
        if (!this.#parts.hasSecret && isDirect !== (typeof await ask(address) === "string")) triesDirect.add(address);
      }));
    };
    const others = [...recorded.filter((url) => !isParked(url)), ...this.#listedByOthers];
    await Promise.all([discover(), ...others.map((url) => visit(url))]);
    const led = [...reports.values()].filter(({ peerUrl }) => own.cluster?.isLeader && recorded.includes(peerUrl));
    this.#listedByOthers = led.flatMap(({ listed = [] }) => listed);
    this.#triesDirect = triesDirect;
    this.#knownIds = new Set([own, ...reports.values()].map(askerIdOf));
    this.#isDoubtful ||= silent.length > 0;
    return {
      peers: [...reports.values()],
      silent,
      discovered,
      listed: listed?.map((address) => ({ address, name: this.#responders.get(address)?.name })),
    };
  }

  get report(): Pick<Report, "entries" | "listed"> {
    const entries = this.#entries?.toSorted();
    return { entries, listed: entries?.map((address) => this.#responders.get(address)?.peerUrl ?? address).sort() };
  }

  close(): void {
    this.#direct.close();
    this.#byName.close();
  }

  /**
   * Returns the report at `url`, or a string that says why there is none. A request of an earlier round is awaited
   * first, but its response is too old to use.
   */
  async #get(client: ReportClient, url: string, askerId: string, patienceMs: number): Promise<Report | string> {
    const send = (): Promise<ReportResponse> => {
      const request = client.get(url, askerId, REQUEST_MS_MAX, this.#misdirected.has(url)).finally(() =>
        this.#requests.delete(url)
      );
      this.#requests.set(url, request);
      return request;
    };
    const request = this.#requests.get(url)?.then((earlier) =>
      "text" in earlier ? this.#requests.get(url) ?? send() : earlier
    );
    const response = await within(this.#parts.clock, patienceMs, request ?? send()) ??
      { failure: "no response in time" };
    const report = "text" in response ? parseReport(response.text) : undefined;
    if (report?.peerUrl === url) this.#misdirected.delete(url);
    else if (!URL_WITH_IP_ADDRESS.test(url)) this.#misdirected.add(url);
    if ("text" in response) return report ?? "its response is not a report";
    return response.failure + tlsHint(response.failure, this.#parts.hasSecret);
  }

  /**
   * Resolves the DNS name. Only one lookup runs at a time, since each occupies a thread for as long as the DNS server
   * is silent. A result that is too late for its round serves the next ones.
   */
  async #resolve(isSearching: boolean, patienceMs: number): Promise<readonly string[] | string> {
    const { network, clock, settings: { peers: [{ host, port }], scheme } } = this.#parts;
    const ageMs = clock.monotonicMs() - (this.#resolved?.atMs ?? -Infinity);
    if (this.#lookup === undefined && ageMs >= (isSearching || this.#isDoubtful ? SEARCH_LOOKUP_MS : IDLE_LOOKUP_MS)) {
      this.#isDoubtful = false;
      this.#lookup = network.resolve(host).then(
        (found) =>
          found.length > ADDRESSES_MAX
            ? `the name has more than ${ADDRESSES_MAX} addresses`
            : found.map((host) => `${scheme}://${addressText({ host, port })}`),
        () => "the name does not resolve",
      ).then((urls) => {
        this.#resolved = { urls, atMs: clock.monotonicMs() };
        this.#lookup = undefined;
      });
    }
    if (this.#lookup !== undefined) await within(this.#parts.clock, patienceMs, this.#lookup);
    return this.#resolved?.urls ?? "DNS does not respond";
  }
}

function askerIdOf({ data, cluster, disk }: Report): string {
  return data?.memberId ?? cluster?.memberId ?? disk;
}

function processOf({ instance, disk }: Report): string {
  return instance ?? disk;
}

/** Returns advice for a TLS failure. With a secret, each member dates its certificate by its own clock. */
export function tlsHint(failure: string, hasSecret: boolean): string {
  if (/expired|not yet valid/.test(failure)) {
    return hasSecret ? "; its clock or this machine's is wrong" : "; check both clocks, and the certificate's dates";
  }
  if (!hasSecret) return "";
  if (/unknown authority|does not look like a TLS/.test(failure)) return "; does it have the same --secret-file?";
  const isRefused = /tls|x509|certificate|handshake/i.test(failure);
  return isRefused ? "; it refuses this member's certificate: check this machine's clock, then --secret-file" : "";
}
