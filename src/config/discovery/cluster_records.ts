import type { Logger } from "../../io/log.ts";
import type { Network } from "../../io/net.ts";
import type { MemberUrl } from "../../cluster/membership/mod.ts";
import { discover, type Location, locationUrl, type LookUp } from "./service_records.ts";

export interface ClusterQuery {
  readonly domain: string;
  readonly suffix: string;
  /** This member's name and peer URLs. SRV records have no member names, so it finds itself by its URLs. */
  readonly name: string;
  readonly peerUrls: readonly MemberUrl[];
  readonly network: Pick<Network, "resolve">;
  readonly log: Logger;
  readonly lookUp?: LookUp;
}

/**
 * The members that a domain's records name, as `--initial-cluster` lists them: this one by its name, the others by
 * numbers, as in etcd. Rejects with an Error that says what is missing in the records.
 */
export async function clusterFromRecords(query: ClusterQuery): Promise<string> {
  const { domain, suffix, name, peerUrls, network, log, lookUp } = query;
  const own = new Map<string, MemberUrl>();
  for (const url of peerUrls) own.set(await placeOf(url.host, Number(url.port), network), url);
  const found = await discover({ service: "etcd-server", domain, suffix }, lookUp);
  const members: string[] = [];
  let isListed = false;
  let number = 0;
  for (const location of found) {
    const url = await ownUrl(location, own, network, log);
    if (url === "unknown") continue;
    if (url !== undefined && url.scheme !== location.scheme) {
      throw new Error(
        `bootstrap at ${
          locationUrl(location)
        } from DNS for ${domain} has scheme mismatch with expected peer ${url.text}`,
      );
    }
    isListed ||= url !== undefined;
    members.push(`${url === undefined ? number++ : name}=${locationUrl(location)}`);
  }
  for (const node of members) log.info("got bootstrap from DNS for etcd-server", { node });
  if (isListed) return members.join(",");
  const advertised = peerUrls.map(({ text }) => text).join(",");
  throw new Error(
    `cannot find local etcd member ${JSON.stringify(name)} in SRV records: none of ${domain} leads to ` +
      `--initial-advertise-peer-urls=${advertised}`,
  );
}

/**
 * Returns this member's peer URL that matches the record. Returns undefined if the record is another member's, and
 * "unknown" if its host does not resolve.
 */
async function ownUrl(
  location: Location,
  own: ReadonlyMap<string, MemberUrl>,
  network: Pick<Network, "resolve">,
  log: Logger,
): Promise<MemberUrl | undefined | "unknown"> {
  try {
    return own.get(await placeOf(location.host, location.port, network));
  } catch (error) {
    log.warn("a host in the SRV records has no address", { url: locationUrl(location), error });
    return "unknown";
  }
}

/** Resolves a host, and returns its first address and the port as one string for comparisons. */
async function placeOf(host: string, port: number, network: Pick<Network, "resolve">): Promise<string> {
  const [address] = await network.resolve(host);
  return `${address} ${port}`;
}
