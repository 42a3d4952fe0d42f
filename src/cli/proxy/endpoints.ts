/** Finds the endpoints of the cluster behind a proxy: in DNS with `--discovery-srv`, otherwise in `--endpoints`. */

import { readFileSync } from "node:fs";
import { interfaceAddresses } from "../../config/mod.ts";
import { isWildcardHost } from "../../base/addresses.ts";
import type { Logger } from "../../io/log.ts";
import type { ChainRequest, TlsClient } from "../../io/net.ts";
import { systemNetwork } from "../../io/system/mod.ts";
import { systemCas, TrustAnchors } from "../../transport/tls/mod.ts";
import type { FlagValues } from "../../terminal/command_line/mod.ts";
import { discover, type Location, locationUrl } from "../../config/discovery/mod.ts";
import type { Address } from "./listen_address.ts";

/** The timeout of the TLS handshake with a member that was discovered through DNS (etcd's value). */
const DISCOVERY_DIAL_MS = 5000;

/**
 * Looks up the members in DNS. Returns none without a domain, or if DNS names no usable endpoint. Rejects with an Error
 * for the operator.
 * `caFlag` names the flag with the CA bundle that verifies them; without one, this machine's CAs do.
 */
export async function discoverMembers(flags: FlagValues, caFlag: string, log: Logger): Promise<readonly Location[]> {
  const domain = flags.string("discovery-srv");
  const suffix = flags.string("discovery-srv-name");
  if (domain === "") return [];
  const found = await discover({ service: "etcd-client", domain, suffix });
  const fields = (locations: readonly Location[]) => ({ "srv-server": domain, endpoints: locations.map(locationUrl) });
  log.info("discovered cluster from SRV", fields(found));
  if (flags.boolean("insecure-discovery")) return found;
  log.info("validating discovered SRV endpoints", fields(found));
  const tls = tlsFor(domain, flags.string(caFlag));
  const problems = await Promise.all(found.map((location) => problemOf(location, tls)));
  const valid = found.filter((_, i) => problems[i] === undefined);
  if (valid.length === found.length) log.info("using validated discovered SRV endpoints", fields(valid));
  else {
    const error = problems.filter((problem) => problem !== undefined).join(",");
    log.warn("failed to validate discovered endpoints", { ...fields(valid), error });
  }
  return valid;
}

/** SRV records can point to any host, so a member's certificate must be valid for the discovery domain itself. */
function tlsFor(domain: string, caFile: string): TlsClient {
  const caBundle = caFile === "" ? systemCas().join("\n") : readFileSync(caFile, "utf8");
  const anchors = new TrustAnchors(caBundle);
  const verify = (request: ChainRequest): void => anchors.verify(request, Date.now());
  const settings = { caBundle, verify, versionMin: "1.2", versionMax: "1.3" } as const;
  return { serverName: domain, skipsVerification: false, settings: () => settings, admit() {} };
}

async function problemOf(location: Location, tls: TlsClient): Promise<string | undefined> {
  const text = JSON.stringify(locationUrl(location));
  if (location.scheme === "http") return `${text} is insecure`;
  try {
    (await systemNetwork.connect(location, DISCOVERY_DIAL_MS, tls)).destroy();
    return undefined;
  } catch (error) {
    return `${text} failed to dial (${(error as Error).message})`;
  }
}

/**
 * Returns an error message if an endpoint is the proxy itself, which would forward calls in a loop until its resources
 * run out. Rejects with an Error for a name that does not resolve.
 */
export async function loopProblem(
  listenAt: Address,
  listenText: string,
  endpoints: readonly Address[],
): Promise<string | undefined> {
  const own = await ownAddresses(listenAt.host);
  for (const { host, port } of endpoints) {
    const addresses = await resolve(host, `failed to resolve endpoint host: ${host}`);
    const same = addresses.find((address) => own.includes(address));
    if (port !== listenAt.port || same === undefined) continue;
    return `SRV or endpoint (${host}:${port}->${same}:${port}) should not resolve to the gateway listen addr ` +
      `(${listenText})`;
  }
  return undefined;
}

/** Returns the IP addresses at which a server that listens on `host` is reachable. */
async function ownAddresses(host: string): Promise<readonly string[]> {
  const addresses = await resolve(host, `failed to resolve listen host: ${host}`);
  if (!addresses.some(isWildcardHost)) return addresses;
  return Object.values(interfaceAddresses()).flatMap((each) => (each ?? []).map(({ address }) => address));
}

async function resolve(host: string, failure: string): Promise<readonly string[]> {
  return await systemNetwork.resolve(host).catch(() => Promise.reject(new Error(failure)));
}
