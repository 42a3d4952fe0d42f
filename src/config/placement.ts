/** Determines which entry of `--cluster-peers` is this member, and derives its name and URLs from that. */

import { existsSync } from "node:fs";
import { hostname } from "node:os";
import { isLoopbackHost } from "../base/addresses.ts";
import { systemNetwork } from "../io/system/mod.ts";
import { isIpAddress, type ListedMember, parseUrls } from "../cluster/membership/mod.ts";
import { addressText, type AutopilotSettings, type PeerAddress, readAutopilot } from "./autopilot_settings.ts";
import { interfaceAddresses } from "./default_host.ts";
import { FLAGS, type Settings } from "./flags/mod.ts";

const DEFAULT_DATA_DIRECTORY = "default.etcd";

/**
 * Thrown if no entry of `--cluster-peers` is this machine. That may change, since DNS records often appear after the
 * machine.
 */
export class UnplacedError extends Error {
  override name = "UnplacedError";
}

/** What placement needs to know of the machine. */
export interface Machine {
  readonly hostName: string;
  readonly addresses: readonly string[];
  /** Returns an empty list for an unknown host name. */
  readonly resolve: (host: string) => Promise<readonly string[]>;
}

function thisMachine(): Machine {
  return {
    hostName: hostname().toLowerCase(),
    addresses: Object.values(interfaceAddresses()).flatMap((list) => list ?? []).map(({ address }) => address),
    resolve: (host) => systemNetwork.resolve(host).catch(() => []),
  };
}

/** An address for documentation (RFC 5737), which stands for one that only the member's network knows. */
const EXAMPLE_ADDRESS = "192.0.2.1";

/**
 * Places the member as if this were a new machine with the address of `--cluster-address`, or else the first of
 * `--cluster-peers`. It reads no file and asks no DNS server, so the settings can be checked anywhere.
 */
export function placeElsewhere(settings: Settings): Promise<void> {
  const machineOf = (): Machine => {
    const { address, peers } = readAutopilot(settings)!;
    const { host } = address ?? peers[0];
    const own = isIpAddress(host) ? host : isLoopbackHost(host) ? "127.0.0.1" : EXAMPLE_ADDRESS;
    return { hostName: host, addresses: [own], resolve: (name) => Promise.resolve(name === host ? [own] : []) };
  };
  return placeMember(settings, () => Promise.resolve([]), machineOf);
}

/** Returns the member list that a data directory has recorded, which is empty if no member has run there. */
export type MembersIn = (dataDir: string) => Promise<readonly Pick<ListedMember, "name" | "peerUrls">[]>;

/**
 * Sets the name, the data directory and the URLs that the operator has not set. Rejects with an Error if that is
 * impossible.
 *
 * A single entry is normally one DNS name for all members. If `--cluster-size` is 1 and the entry is this member's
 * recorded peer address, it is what remains of a list after a shrink, and the member keeps that address and its name.
 * A size file does not count, because it can grow the cluster under that name without a restart.
 *
 * While `isPatient` is true, it rejects with UnplacedError if DNS may be outdated. See `contradictionOf`.
 */
export async function placeMember(
  settings: Settings,
  membersIn: MembersIn,
  machineOf: () => Machine = thisMachine,
  isPatient: boolean = false,
): Promise<void> {
  const autopilot = readAutopilot(settings);
  if (autopilot === undefined) return;
  const machine = machineOf();
  const { peers, address, scheme, size } = autopilot;
  const given = advertisedAddress(settings, autopilot) ?? address;
  const first = addressText(peers[0]);
  const local = address === undefined ? "0.0.0.0" : await localHost(address, machine);
  const dataDir = settings.string("data-dir") || await defaultDirectory(settings, autopilot, local, membersIn);
  const isAlone = size === 1 && peers.length === 1 && addressText(given ?? peers[0]) === first;
  const recorded = isAlone ? (await membersIn(dataDir)).find(isAt(peers[0])) : undefined;
  settings.isListOfOne = recorded !== undefined;
  const { isListed } = readAutopilot(settings)!;
  const own = given ?? await findOwn(peers, isListed, machine);
  const doubt = given === undefined && isListed ? contradictionOf(own, peers, machine) : undefined;
  if (doubt !== undefined) {
    // A member that has data waits only if its host name is exactly another entry. A name that is merely similar may
    // always differ from DNS, and must not delay every restart.
    const isExact = peers.some(({ host }) => host === machine.hostName);
    if (isPatient && (isExact || (await membersIn(dataDir)).length === 0)) throw new UnplacedError(doubt);
    settings.verdicts.log("warn", "following DNS, which contradicts the host name", { reason: doubt });
  }
  // Under one DNS name, a pod's name may still resolve to its previous address. A list of one also listens on all
  // addresses, because its clients may rely on that.
  const host = peers.length > 1 || isLoopbackHost(local) || isIpAddress(own.host) ? local : "0.0.0.0";
  const clientScheme = hasClientTls(settings) ? "https" : "http";
  // Under one DNS name, the members' IP addresses may change. Members with loopback addresses share a host name.
  const isNamedByHost = !isListed && isIpAddress(own.host) && !isLoopbackHost(own.host);
  const clientPort = Number(urlsIn(settings, "listen-client-urls").find(({ port }) => port)?.port ?? own.port - 1);
  const defaults = {
    "name": recorded?.name || (isNamedByHost ? machine.hostName : nameOf(own)),
    "data-dir": dataDir,
    "initial-advertise-peer-urls": `${scheme}://${addressText(own)}`,
    "listen-peer-urls": `${scheme}://${addressText({ host, port: own.port })}`,
    "advertise-client-urls": `${clientScheme}://${addressText({ host: own.host, port: clientPort })}`,
    "listen-client-urls": `${clientScheme}://${addressText({ host, port: clientPort })}`,
  };
  for (const [flag, text] of Object.entries(defaults)) {
    if (!settings.isSet(flag)) settings.set(FLAGS.find(({ name }) => name === flag)!, text, "derived");
  }
}

/**
 * Returns the one of NAME.etcd and default.etcd that holds this member. If neither does or both do, the choice is that
 * of earlier releases, so that no member moves. Throws if that leaves both.
 */
async function defaultDirectory(
  settings: Settings,
  { isListed, address }: AutopilotSettings,
  localHost: string,
  membersIn: MembersIn,
): Promise<string> {
  if (settings.isSet("name")) return `${settings.string("name")}.etcd`;
  if (address === undefined) return DEFAULT_DATA_DIRECTORY;
  const named = `${nameOf(address)}.etcd`;
  const isDefaultUsed = existsSync(`${DEFAULT_DATA_DIRECTORY}/autopilot.json`);
  const isInNamed = existsSync(`${named}/member`) || existsSync(`${named}/autopilot.json`);
  // A recovered or restored directory has no autopilot.json. Nor has one that a plain `keelson` has left behind, but
  // that one records another address.
  const isInDefault = isDefaultUsed || (await membersIn(DEFAULT_DATA_DIRECTORY)).some(isAt(address));
  if (isInNamed !== isInDefault) return isInNamed ? named : DEFAULT_DATA_DIRECTORY;
  // Under one DNS name, the member's name may change with its address.
  if (!isListed && !isLoopbackHost(localHost)) return DEFAULT_DATA_DIRECTORY;
  if (!existsSync(named) && existsSync(DEFAULT_DATA_DIRECTORY)) return DEFAULT_DATA_DIRECTORY;
  if (!isDefaultUsed) return named;
  throw new Error(`${named} and ${DEFAULT_DATA_DIRECTORY} may both be this member's: choose one with --data-dir`);
}

function isAt(address: PeerAddress): (member: Pick<ListedMember, "peerUrls">) => boolean {
  return ({ peerUrls }) => peerUrls.some((url) => url.toLowerCase().endsWith(`//${addressText(address)}`));
}

function urlsIn(settings: Settings, flag: string): ReturnType<typeof parseUrls> {
  return settings.isSet(flag) ? parseUrls(settings.list(flag)) : [];
}

function hasClientTls(settings: Settings): boolean {
  const urls = urlsIn(settings, "listen-client-urls");
  if (urls.length > 0) return urls.some(({ scheme }) => scheme === "https");
  return ["secret-file", "cert-file", "auto-tls"].some((name) => settings.value(name));
}

/**
 * Returns the address in `--initial-advertise-peer-urls`, if that is set. A member that switches to `--cluster-peers`
 * may keep this flag. Throws if it names a Unix socket, or contradicts `--cluster-address`.
 */
function advertisedAddress(settings: Settings, { address }: AutopilotSettings): PeerAddress | undefined {
  const [url] = urlsIn(settings, "initial-advertise-peer-urls");
  if (url === undefined) return undefined;
  if (url.path !== "") {
    throw new Error(`--cluster-peers and --initial-advertise-peer-urls=${url.text} cannot be used together`);
  }
  const advertised = { host: url.host.toLowerCase(), port: Number(url.port) };
  if (address === undefined || addressText(address) === addressText(advertised)) return advertised;
  throw new Error(`--cluster-address ${addressText(address)} contradicts --initial-advertise-peer-urls=${url.text}`);
}

async function findOwn(peers: readonly PeerAddress[], isListed: boolean, machine: Machine): Promise<PeerAddress> {
  const resolved = await Promise.all(peers.map(({ host }) => machine.resolve(host)));
  const local = resolved.map((found) =>
    found.filter((each) => machine.addresses.includes(each) || isLoopbackHost(each))
  );
  // A machine with IPv4 and IPv6 appears twice under one DNS name, so only one address family is considered.
  const family = local[0].filter((host) => host.includes(":") === local[0][0].includes(":"));
  const isResolved = local.some((found) => found.length > 0);
  const own = isListed
    ? peers.filter(({ host }, i) => isResolved ? local[i].length > 0 : host === machine.hostName)
    : family.map((host) => ({ host, port: peers[0].port }));
  if (own.length === 1) return own[0];
  if (own.length > 1) {
    const texts = own.map(addressText).join(", ");
    throw new Error(`several of --cluster-peers are this machine (${texts}): choose one with --cluster-address`);
  }
  const found = peers.map(({ host }, i) => `${host}: ${resolved[i].join(" ") || "not found"}`).join("; ");
  throw new UnplacedError(
    `none of --cluster-peers resolves to this machine (${found}); behind NAT, set --cluster-address`,
  );
}

/**
 * Returns a text if the host name suggests another entry than DNS does. A machine may have taken over the IP address of
 * another member, whose record is still cached.
 */
function contradictionOf(own: PeerAddress, peers: readonly PeerAddress[], { hostName }: Machine): string | undefined {
  const isNamed = ({ host }: PeerAddress): boolean =>
    !isIpAddress(host) && host.split(".")[0] === hostName.split(".")[0];
  const named = isNamed(own) ? undefined : peers.find(isNamed);
  return named && `${own.host} resolves to this machine, but its host name suggests ${named.host}; ` +
      "the DNS record may be outdated. To choose, set --cluster-address";
}

/**
 * Returns the IP address of `--cluster-address`, so that members that share a machine can each listen on their own. A
 * name may resolve late, and an address behind NAT is not the machine's: the result is then 0.0.0.0.
 */
async function localHost({ host }: PeerAddress, machine: Machine): Promise<string> {
  const [found] = await machine.resolve(host);
  if (found === undefined) return "0.0.0.0";
  // Debian resolves the machine's own name to 127.0.1.1, which peers cannot reach. In that case, listen on all
  // addresses.
  if (isLoopbackHost(found)) {
    return host.split(".")[0] === machine.hostName.split(".")[0] && !isLoopbackHost(host) ? "0.0.0.0" : found;
  }
  return machine.addresses.includes(found) ? found : "0.0.0.0";
}

function nameOf({ host, port }: PeerAddress): string {
  return port === 2380 ? host : `${host}-${port}`;
}
