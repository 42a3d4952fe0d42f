/** `--cluster-peers` and the flags that go with it. */

import { hostAndPort } from "../base/addresses.ts";
import { isIpAddress } from "../cluster/membership/mod.ts";
import { readBackupUrl } from "./backup_settings.ts";
import type { Settings } from "./flags/mod.ts";

export interface PeerAddress {
  /** A name in lower case, or an IP address without brackets. */
  readonly host: string;
  readonly port: number;
}

export interface AutopilotSettings {
  readonly peers: readonly PeerAddress[];
  /** Whether each of `peers` is one member. Otherwise the only entry is one DNS name for all members. */
  readonly isListed: boolean;
  /** The value of `--cluster-address`. */
  readonly address: PeerAddress | undefined;
  readonly scheme: "http" | "https";
  /** The number of voters, or the path of a file that holds it. */
  readonly size: number | string;
  readonly priority: number;
  readonly restoresIfEmpty: boolean;
  /** The URL of `--restore-from`; empty if there is none. */
  readonly restoreFrom: string;
}

const DEFAULT_PEER_PORT = 2380;
/** The largest accepted cluster size. A larger one is assumed to be a mistake. */
const CLUSTER_SIZE_MAX = 15;

const COMPANIONS = [
  "cluster-size",
  "cluster-size-file",
  "cluster-address",
  "leader-priority",
  "restore-if-empty",
  "restore-from",
  "restore-to-last-readable",
];
/** These flags conflict with `--cluster-peers`, because each also determines the member's cluster. */
const OTHER_WAYS = [
  "initial-cluster",
  "initial-cluster-state",
  "initial-cluster-token",
  "discovery-srv",
  "discovery-endpoints",
  "force-new-cluster",
  "join",
];

/** Returns undefined without `--cluster-peers`. Throws an Error for invalid or contradicting settings. */
export function readAutopilot(settings: Settings): AutopilotSettings | undefined {
  const entries = settings.list("cluster-peers");
  if (entries.length === 0) {
    // Refuse an empty value, such as from an unset shell variable. It would otherwise start a cluster of one.
    if (settings.isSet("cluster-peers")) throw new Error("--cluster-peers is empty: list the hosts of the members");
    const alone = COMPANIONS.find((name) => settings.isSet(name));
    if (alone !== undefined) throw new Error(`--${alone} requires --cluster-peers`);
    return undefined;
  }
  const other = OTHER_WAYS.find((name) =>
    settings.isSet(name) && !["", "false"].includes(String(settings.value(name)))
  );
  if (other !== undefined) {
    const why = other === "force-new-cluster"
      ? "every member would become a cluster; run keelson recover on one survivor instead, with --archive if there is a backup"
      : `the members find their cluster themselves, so remove --${other}`;
    throw new Error(`--cluster-peers and --${other} cannot be used together: ${why}`);
  }
  if (settings.number("max-learners") < 1) {
    throw new Error("--cluster-peers and --max-learners=0 cannot be used together: members join as learners");
  }
  const restoresIfEmpty = settings.boolean("restore-if-empty");
  if (restoresIfEmpty && settings.string("backup-to") === "") {
    throw new Error("--restore-if-empty requires --backup-to");
  }

  const peers = entries.map((entry) => parseAddress("cluster-peers", entry, DEFAULT_PEER_PORT));
  const texts = peers.map(addressText);
  const twice = texts.find((text, i) => texts.indexOf(text) !== i);
  if (twice !== undefined) throw new Error(`--cluster-peers lists ${twice} twice`);
  return {
    peers,
    isListed: peers.length > 1 || settings.isListOfOne,
    address: readAddress(settings.string("cluster-address").trim(), peers),
    scheme: hasPeerTls(settings) ? "https" : "http",
    size: readSize(settings, peers.length),
    priority: settings.number("leader-priority"),
    restoresIfEmpty,
    restoreFrom: readRestoreFrom(settings),
  };
}

export function addressText({ host, port }: PeerAddress): string {
  return hostAndPort(host, port);
}

/** Throws an Error that begins with `source` unless the text is a cluster size. */
export function parseClusterSize(text: string, source: string): number {
  const size = /^\d+$/.test(text.trim()) ? Number(text) : 0;
  if (size >= 1 && size <= CLUSTER_SIZE_MAX) return size;
  throw new Error(`${source} must be a number from 1 to ${CLUSTER_SIZE_MAX}, not ${JSON.stringify(text.slice(0, 40))}`);
}

function readRestoreFrom(settings: Settings): string {
  const [source, own] = (["restore-from", "backup-to"] as const).map((flag) => readBackupUrl(settings, flag));
  // Refuse an empty value, such as from an unset shell variable. It would otherwise start an empty cluster.
  if (source === "" && settings.isSet("restore-from")) throw new Error("--restore-from is empty: give a backup's URL");
  if (source === "" || source.replace(/(?<!\/)\/+$/, "") !== own.replace(/(?<!\/)\/+$/, "")) return source;
  throw new Error(
    "--restore-from is only read, so it must differ from --backup-to. To restore this cluster's own backup, use " +
      "--restore-if-empty",
  );
}

function hasPeerTls(settings: Settings): boolean {
  const explicit = ["initial-advertise-peer-urls", "listen-peer-urls"].find((name) => settings.isSet(name));
  if (explicit !== undefined) return settings.list(explicit).some((url) => url.startsWith("https:"));
  return ["secret-file", "peer-cert-file", "peer-auto-tls"].some((name) => settings.value(name));
}

function readSize(settings: Settings, peerCount: number): number | string {
  const file = settings.string("cluster-size-file");
  if (!settings.isSet("cluster-size")) {
    if (file !== "") return file;
    if (peerCount > 1) return parseClusterSize(String(peerCount), "the number of --cluster-peers");
    // The size has no default. If it were 1, the first member to find itself in DNS would found a cluster alone.
    throw new Error("--cluster-peers with a single name requires --cluster-size or --cluster-size-file");
  }
  if (file !== "") throw new Error("--cluster-size and --cluster-size-file cannot be used together");
  const size = parseClusterSize(String(settings.number("cluster-size")), "--cluster-size");
  if (peerCount > 1 && size > peerCount) {
    throw new Error(`--cluster-size is ${size}, but --cluster-peers lists only ${peerCount} members`);
  }
  return size;
}

function readAddress(text: string, peers: readonly PeerAddress[]): PeerAddress | undefined {
  if (text === "") return undefined;
  if (peers.length === 1) return parseAddress("cluster-address", text, peers[0].port);
  const { host, port } = parseAddress("cluster-address", text, 0);
  const matches = peers.filter((peer) => peer.host === host && (port === 0 || peer.port === port));
  if (matches.length === 1) return matches[0];
  throw new Error(`--cluster-address ${text} must name exactly one of --cluster-peers ${peers.map(addressText)}`);
}

function parseAddress(flag: string, text: string, defaultPort: number): PeerAddress {
  const [, bracketed, plain = text, portText] = /^(?:\[(.+)\]|([^:]+))(?::(\d+))?$/.exec(text) ?? [];
  const host = (bracketed ?? plain).toLowerCase();
  const port = portText === undefined ? defaultPort : Number(portText);
  const isHost = isIpAddress(host) ? !/^[0.:]+$/.test(host) : /^[\w-]+(?:\.[\w-]+)*\.?$/.test(host);
  // The port must be at least 2, because the default client port is the peer port minus one.
  if (isHost && (portText === undefined || (port >= 2 && port <= 65535))) return { host, port };
  throw new Error(
    `--${flag}: ${JSON.stringify(text)} is not a host with an optional peer port, such as db1 or db1:2380`,
  );
}
