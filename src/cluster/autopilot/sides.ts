/** Groups the peers' data directories ("disks") by how their data relates to this member's. */

import {
  areForked,
  areRelated,
  descentOf,
  hasServed,
  type Incarnation,
  isSameIncarnation,
  mergeIncarnations,
  sharedIndex,
  type Standing,
} from "../membership/mod.ts";
import type { View } from "./decision.ts";
import type { DataReport, Report } from "./report.ts";

/** A member that has opened its data. */
export type DataDisk = DataReport & Pick<Report, "name" | "peerUrl" | "cluster">;

/** The peers' disks in groups. A disk is in at most one list, and disks of unrelated clusters are in none. */
export interface Sides {
  readonly view: View;
  readonly own: DataDisk;
  /** Disks that are held (kept out of Raft and of service). They never count as evidence against another disk. */
  readonly held: readonly DataDisk[];
  /** Other disks that report the same member ID as this member. */
  readonly copies: readonly DataDisk[];
  /** The other members of this incarnation, unless their logs are known to have forked from this member's. */
  readonly ownSide: readonly DataDisk[];
  /** Disks whose logs have forked from this member's, and disks of other incarnations at this cluster's addresses. */
  readonly otherSide: readonly DataDisk[];
  /** Whether this member or a member in `ownSide` serves, or did a few seconds ago. */
  readonly isServing: boolean;
}

export function sidesOf(view: View): Sides {
  const own = diskOf(view.own)!;
  const { held = [], copies = [], ownSide = [], otherSide = [] } = Object.groupBy(
    view.peers.flatMap((report) => diskOf(report) ?? []),
    (other) => sideOf(other, own, view),
  );
  const isServing = [own, ...ownSide].some(({ state }) => state === "serving");
  return { view, own, held, copies, ownSide, otherSide, isServing };
}

function sideOf(other: DataDisk, own: DataDisk, view: View): "held" | "copies" | "ownSide" | "otherSide" | "none" {
  // A peer with another cluster ID competes only if `--cluster-peers` leads to it and its cluster is related to ours or
  // shares an address. Neither alone is enough: clusters may share a DNS name, and reuse each other's IP addresses.
  const competes = other.history.clusterId === own.history.clusterId ||
    (view.discovered.has(other.peerUrl) && (areRelated(other, own) || overlap(addressesOf(other), addressesOf(own))));
  if (!competes) return "none";
  if (other.supersededBy !== undefined && !isTakingPart(other)) return "held";
  if (!isSameIncarnation(other.history, own.history)) return "otherSide";
  if (other.memberId === own.memberId) return "copies";
  return areForked(other.log, own.log) ? "otherSide" : "ownSide";
}

/** Describes a member's data. Returns undefined for an empty disk, and for a member that is still opening its data. */
export function diskOf({ name, peerUrl, cluster, data }: Report): DataDisk | undefined {
  return data && { ...data, name, peerUrl, cluster };
}

/** Whether `other` is proven to have every client's write on `own`, also those that are not known to be committed. */
export function hasAllWrites(other: DataDisk, own: DataDisk): boolean {
  if (isSameIncarnation(other.history, own.history)) {
    // If no elected leader has written to `own`, it still has the state that the incarnation began with.
    return !hasServed(own.lastWrite.term) || own.lastWrite.index <= sharedIndex(own.log.ranges, other.log.ranges);
  }
  const ancestor = descentOf(other, own);
  return ancestor !== undefined && own.lastWrite.index <= sharedIndex(own.log.ranges, ancestor.ranges ?? []);
}

/**
 * Returns this member's incarnation, extended by what the peers that it replicates with know of it: the random marks
 * that identify the initial members, and the incarnations that it was made from.
 */
export function learnIncarnation(view: View): Incarnation {
  const { own, ownSide } = sidesOf(view);
  let { history } = own;
  for (const other of own.cluster?.hasLeader ? ownSide : []) {
    const isListed = own.members.some(({ id }) => id === other.memberId);
    if (!isListed || !serves(other) || other.term !== own.term) continue;
    history = mergeIncarnations(history, other.history);
  }
  return history;
}

/**
 * Whether the member is a voter with a leader, and so belongs to a quorum. Learners do not count: they never campaign,
 * and so never forget a lost leader.
 */
export function serves(disk: DataDisk): boolean {
  return disk.cluster?.hasLeader === true && votersOf(disk).includes(disk.memberId);
}

export function isTakingPart({ state }: DataReport): boolean {
  return state === "running" || state === "serving";
}

export function votersOf({ members }: Standing): string[] {
  return members.filter(({ isLearner }) => !isLearner).map(({ id }) => id);
}

/** Whether the member is its cluster's only voter, and so could elect itself. */
export function isOnlyVoter(standing: Standing): boolean {
  return votersOf(standing).join() === standing.memberId;
}

/**
 * Whether the member is alone in its cluster, and its log proves that no client has ever written to it. A restored log
 * proves nothing.
 */
export function isUnused(standing: Standing): boolean {
  const { members, isChanging, lastWrite, revision } = standing;
  return members.length === 1 && isOnlyVoter(standing) && !isChanging && lastWrite.index === 0 && revision === 1;
}

/** Whether an operator has put this data here by a restore or `recover`, and no leader has been elected on it. */
export function isFreshRestore({ last, revision, history }: Standing): boolean {
  return last.term > 0 && !hasServed(last.term) && (revision > 1 || history.ancestors.length > 0);
}

/** Returns the peer URLs of all members of the disk's cluster. */
export function addressesOf({ peerUrl, members }: DataDisk): string[] {
  return [peerUrl, ...members.flatMap(({ peerUrls }) => peerUrls)];
}

/** Whether two lists of peer URLs have an address in common, with or without TLS. */
export function overlap(a: readonly string[], b: readonly string[]): boolean {
  const addressOf = (url: string): string => url.replace(/^\w+:/, "");
  return a.some((one) => b.some((other) => addressOf(one) === addressOf(other)));
}
