/** Combines the member list with the reports, to show which members are up, are away, or wait to be added. */

import { isNeededForQuorum, isSameIncarnation, type ListedMember, quorumOf } from "../membership/mod.ts";
import { byName, type View } from "./decision.ts";
import type { ClusterReport, Report } from "./report.ts";
import { diskOf, isTakingPart } from "./sides.ts";

export interface Seat extends ListedMember {
  /** The name, or the peer URL of a member that has not started. */
  readonly label: string;
  readonly isOwn: boolean;
  /** Undefined if the member is away, or runs without `--cluster-peers`. */
  readonly report: Report | undefined;
  /**
   * The member reports, is ready, and exchanges Raft messages with this member. Only such members count towards a
   * quorum.
   */
  readonly isUp: boolean;
  /** The member neither reports nor exchanges Raft messages. */
  readonly isAway: boolean;
  /** How long the member has been of no use: it has been away, or its disk has been stalled. */
  readonly absentMs: number;
  readonly connectedMs: number;
}

export interface Roster {
  readonly view: View;
  readonly cluster: ClusterReport;
  /** All members. This list and the following ones are sorted by name. */
  readonly seats: readonly Seat[];
  readonly voters: readonly Seat[];
  readonly learners: readonly Seat[];
  /** The reports of peers without data that ask to join this cluster, and have not been added yet. */
  readonly applicants: readonly Report[];
}

export function rosterOf(view: View, cluster: ClusterReport): Roster {
  const { own, peers, contacts } = view;
  const { clusterId, memberId, members } = cluster;
  const { history } = diskOf(own)!;
  const seats = members.map((member): Seat => {
    const isOwn = member.id === memberId;
    const claims = peers.filter(({ cluster, disk, data }) =>
      data === undefined
        ? (cluster === undefined
          ? disk === member.id
          : cluster.clusterId === clusterId && cluster.memberId === member.id)
        : data.memberId === member.id && isSameIncarnation(data.history, history) && isTakingPart(data)
    );
    // If two copies of one disk report, the copy at the recorded peer URL counts.
    const report = isOwn ? own : claims.find(({ peerUrl }) => member.peerUrls.includes(peerUrl)) ?? claims[0];
    const { connectedMs, awayMs = 0 } = contacts.get(member.id) ?? {};
    return {
      ...member,
      label: member.name || report?.name || member.peerUrls[0],
      isOwn,
      report,
      isUp: isOwn || (connectedMs !== undefined && report?.cluster?.isReady === true),
      isAway: report === undefined && connectedMs === undefined,
      absentMs: Math.max(awayMs, report?.cluster?.stalledMs ?? 0),
      connectedMs: connectedMs ?? 0,
    };
  }).sort(byName);
  return {
    view,
    cluster,
    seats,
    voters: seats.filter(({ isLearner }) => !isLearner),
    learners: seats.filter(({ isLearner }) => isLearner),
    applicants: peers.filter(({ stage, joins, disk }) =>
      stage === "empty" && joins === clusterId && !members.some(({ id }) => id === disk)
    ).sort(byName),
  };
}

export function hasQuorum(voters: readonly Seat[]): boolean {
  return voters.filter(({ isUp }) => isUp).length >= quorumOf(voters.length);
}

/** Whether the other voters are a quorum without `seat`: enough of them are up, and they reach each other. */
export function canSpare(voters: readonly Seat[], seat: Seat): boolean {
  const positionOf = (id: string): bigint => BigInt(voters.findIndex((voter) => voter.id === id));
  const ends = voters.map(({ id, report }) => {
    const connectedIds = report?.cluster?.connectedIds.map(positionOf);
    return { id: positionOf(id), connections: connectedIds && { connectedIds } };
  });
  return hasQuorum(voters.filter((other) => other !== seat)) && !isNeededForQuorum(ends, positionOf(seat.id));
}

export function labelsOf(seats: readonly Seat[]): string[] {
  return seats.map(({ label }) => label);
}

/**
 * No two members may have the same peer URL, yet addresses are reused and swapped. A member whose address another has
 * taken is given this URL, which never resolves, until its new one can be recorded.
 */
export function parkedUrl({ id, peerUrls }: ListedMember): string {
  return `${peerUrls[0].split(":")[0]}://moved-${id}.invalid:2380`;
}

export function isParked(peerUrl: string): boolean {
  return /^\w+:\/\/moved-\w+\.invalid:/.test(peerUrl);
}
