/** The disks that a member sees, sorted by how their data relates to its own. */

import {
  areForked,
  areRelated,
  descentOf,
  type FailoverLog,
  hasServed,
  type Incarnation,
  isSameIncarnation,
  sharedIndex,
  type Standing,
} from "../membership/mod.ts";
import type { View } from "./decision.ts";
import type { DataReport, Report } from "./report.ts";

/** A member that has opened its data. */
export interface DataDisk extends DataReport, Pick<Report, "name" | "peerUrl" | "cluster"> {
  readonly log: FailoverLog;
}

/** A disk is in at most one list. Those of a cluster that has nothing to do with this one are in none. */
export interface Sides {
  readonly view: View;
  readonly own: DataDisk;
  /** Held disks. They are no evidence against any other. */
  readonly held: readonly DataDisk[];
  /** Disks with this member's ID. */
  readonly copies: readonly DataDisk[];
  /** The other members of its incarnation, unless their logs are known to have forked from its own. */
  readonly ownSide: readonly DataDisk[];
  /** Forked logs, and other incarnations at its peer addresses. */
  readonly otherSide: readonly DataDisk[];
  /** This member or its own side serves, or did a few seconds ago. */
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
  // Clusters may share a DNS name, and reuse each other's IP addresses, so neither alone makes them compete.
  const competes = other.history.clusterId === own.history.clusterId ||
    (view.discovered.has(other.peerUrl) && (areRelated(other, own) || overlap(addressesOf(other), addressesOf(own))));
  if (!competes) return "none";
  if (other.supersededBy !== undefined && !isTakingPart(other)) return "held";
  if (!isSameIncarnation(other.history, own.history)) return "otherSide";
  if (other.memberId === own.memberId) return "copies";
  return areForked(other.log, own.log) ? "otherSide" : "ownSide";
}

/** Undefined for an empty disk, and for a member that is still opening its data. */
export function diskOf({ name, peerUrl, cluster, data }: Report): DataDisk | undefined {
  if (data !== undefined) {
    // Release 0.2.0 has no failover log, so only its last entry is known.
    const { last: { term, index }, appliedIndex } = data;
    const log = data.log ?? { ranges: [{ term, first: index, last: index }], commit: appliedIndex };
    return { ...data, log, name, peerUrl, cluster };
  }
  if (cluster === undefined) return undefined;
  // A still earlier release. It reports no terms, and its log is at least as long as what it has applied.
  const { clusterId, memberId, hasLeader, appliedIndex, members } = cluster;
  const last = { term: 0, index: appliedIndex };
  return {
    ...{ name, peerUrl, cluster, memberId, members, appliedIndex, last, lastWrite: last, term: 0, revision: 0 },
    log: { ranges: [], commit: appliedIndex },
    history: { clusterId, marks: {}, ancestors: [] },
    starts: [],
    isChanging: false,
    state: hasLeader ? "serving" : "running",
  };
}

/** Whether `other` is proven to have every client's write on `own`, also those that are not known to be committed. */
export function hasAllWrites(other: DataDisk, own: DataDisk): boolean {
  if (isSameIncarnation(other.history, own.history)) {
    // Without a leader's write it has the state that the incarnation began with.
    return !hasServed(own.lastWrite.term) || own.lastWrite.index <= sharedIndex(own.log.ranges, other.log.ranges);
  }
  const ancestor = descentOf(other, own);
  return ancestor !== undefined && own.lastWrite.index <= sharedIndex(own.log.ranges, ancestor.ranges ?? []);
}

/** Its incarnation, with the marks and ancestors that this member learns from those that it replicates with. */
export function learnIncarnation(view: View): Incarnation {
  const { own, ownSide } = sidesOf(view);
  let { history } = own;
  for (const other of own.cluster?.hasLeader ? ownSide : []) {
    const isListed = own.members.some(({ id }) => id === other.memberId);
    if (!isListed || !serves(other) || other.term !== own.term) continue;
    const ancestors = history.ancestors.length > 0 ? history.ancestors : other.history.ancestors;
    history = { ...history, marks: { ...history.marks, ...other.history.marks }, ancestors };
  }
  return history;
}

/** It is a voter with a leader, so it belongs to a quorum. A learner never campaigns, and so never forgets a lost leader. */
export function serves(disk: DataDisk): boolean {
  return disk.cluster?.hasLeader === true && votersOf(disk).includes(disk.memberId);
}

export function isTakingPart({ state }: DataReport): boolean {
  return state === "running" || state === "serving";
}

export function votersOf({ members }: Standing): string[] {
  return members.filter(({ isLearner }) => !isLearner).map(({ id }) => id);
}

/** It could elect itself. */
export function isOnlyVoter(standing: Standing): boolean {
  return votersOf(standing).join() === standing.memberId;
}

/** It is the only member, and its log proves that no client has ever written to it. A restored log proves nothing. */
export function isUnused(standing: Standing): boolean {
  const { members, isChanging, lastWrite, revision } = standing;
  return members.length === 1 && isOnlyVoter(standing) && !isChanging && lastWrite.index === 0 && revision === 1;
}

/** An operator has put this data here by a restore or `recover`, and no leader has been elected on it. */
export function isFreshRestore({ last, revision, history }: Standing): boolean {
  return last.term > 0 && !hasServed(last.term) && (revision > 1 || history.ancestors.length > 0);
}

/** The peer URLs of its cluster. */
export function addressesOf({ peerUrl, members }: DataDisk): string[] {
  return [peerUrl, ...members.flatMap(({ peerUrls }) => peerUrls)];
}

/** Whether two lists of peer URLs have an address in common, with or without TLS. */
export function overlap(a: readonly string[], b: readonly string[]): boolean {
  const addressOf = (url: string): string => url.replace(/^\w+:/, "");
  return a.some((one) => b.some((other) => addressOf(one) === addressOf(other)));
}
