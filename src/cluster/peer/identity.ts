/**
 * The HTTP headers with which a member identifies itself to its peers (frozen: they are etcd's), and the checks of a
 * sender's cluster, version and member ID.
 */

import type { HttpField } from "../../io/net.ts";
import { compareVersions, idText, isMemberId, parseVersion, type Version } from "../membership/mod.ts";
import { type Message, MessageType } from "../raft/mod.ts";
import { fieldValue } from "./http/mod.ts";

export interface Identity {
  readonly id: bigint;
  readonly clusterId: bigint;
  /** The URLs at which others reach this member. */
  readonly peerUrls: readonly string[];
  /** The server version, such as "3.7.1". */
  readonly version: string;
}

export const CLUSTER_ID_FIELD = "x-etcd-cluster-id";
export const SERVER_FROM_FIELD = "x-server-from";
export const SERVER_VERSION_FIELD = "x-server-version";
export const MIN_CLUSTER_VERSION_FIELD = "x-min-cluster-version";
export const PEER_URLS_FIELD = "x-peerurls";
export const RAFT_TO_FIELD = "x-raft-to";

/** The oldest version of a cluster that this program can be a member of. */
const MIN_CLUSTER_VERSION = "3.0.0";
/** The version of a member that sends none, as etcd 2.0 does. */
const UNSAID_VERSION = "2.0.0";
/** The first etcd version that supports Raft message streams. */
const FIRST_STREAM_VERSION: Version = { major: 2, minor: 1, patch: 0, suffix: "" };

/** The header fields of every request, with their names as etcd writes them. */
export function identityFields({ id, clusterId, peerUrls, version }: Identity): HttpField[] {
  return [
    ["X-Server-From", idText(id)],
    ["X-Server-Version", version],
    ["X-Min-Cluster-Version", MIN_CLUSTER_VERSION],
    ["X-Etcd-Cluster-ID", idText(clusterId)],
    ["X-PeerURLs", peerUrls.join(",")],
  ];
}

export type Incompatibility = "incompatible version" | "cluster ID mismatch";

/** Why a member with these fields does not belong to this cluster; undefined if it does. */
export function incompatibility(fields: readonly HttpField[], identity: Identity): Incompatibility | undefined {
  const remote = versionIn(fields, SERVER_VERSION_FIELD);
  const remoteMin = versionIn(fields, MIN_CLUSTER_VERSION_FIELD);
  if (remote === undefined || remoteMin === undefined) return "incompatible version";
  if (compareMinor(remote, parseVersion(MIN_CLUSTER_VERSION)!) < 0) return "incompatible version";
  if (compareMinor(remoteMin, parseVersion(identity.version)!) > 0) return "incompatible version";
  return fieldValue(fields, CLUSTER_ID_FIELD) === idText(identity.clusterId) ? undefined : "cluster ID mismatch";
}

/** Whether the member that responded with these fields supports streams. */
export function hasStreams(fields: readonly HttpField[]): boolean {
  const version = versionIn(fields, SERVER_VERSION_FIELD);
  return version !== undefined && compareMinor(version, FIRST_STREAM_VERSION) >= 0;
}

/** Parses the version in the header `name`. A missing header counts as 2.0.0; an invalid one gives undefined. */
function versionIn(fields: readonly HttpField[], name: string): Version | undefined {
  return parseVersion(fieldValue(fields, name) || UNSAID_VERSION);
}

function compareMinor(a: Version, b: Version): number {
  return compareVersions({ ...a, patch: 0 }, { ...b, patch: 0 });
}

/**
 * Whether `to` and `from` are plausible in a message that this member (`memberId`) has received from `sender`. `from`
 * must be the sender, except in the requests that a follower forwards on behalf of a third member.
 */
export function isCredible({ type, to, from }: Message, memberId: bigint, sender: bigint): boolean {
  if (to !== memberId || from === memberId || !isMemberId(from)) return false;
  return from === sender || isPassedOn(type);
}

function isPassedOn(type: MessageType): boolean {
  return type === MessageType.PROPOSAL || type === MessageType.READ_INDEX || type === MessageType.TRANSFER_LEADER;
}
