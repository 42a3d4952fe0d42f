/** The decision of a member that belongs to a cluster. Only the leader changes the membership. */

import { quorumOf } from "../membership/mod.ts";
import { noteConflicts } from "./conflicts.ts";
import { combine, type Decision, namesOf, sizeDisagreement, type View, wait } from "./decision.ts";
import { isDeparting, noteDifferentLists, noteUnmatched } from "./listings.ts";
import { AWAY_REMOVAL_MS, AWAY_REPLACEMENT_MS, grow, park, replaceWiped, settleLearners, shrink } from "./resizing.ts";
import { hasQuorum, labelsOf, type Roster, rosterOf } from "./roster.ts";
import { sidesOf } from "./sides.ts";
import { judgeData } from "./verdict.ts";

/** Leadership moves by priority only after leader and successor have been stable for this long, so it cannot flap. */
export const LEADER_SETTLING_MS = 3000;
/** The maximum number of entries by which the next leader may lag. Writes pause until it has caught up. */
const SUCCESSOR_LAG_MAX = 5000;

/** The leader's steps, the most urgent first. */
const STEPS = [
  followMoves,
  replaceWiped,
  shrink,
  settleLearners,
  grow,
  followPriority,
  noteAnomalies,
  noteDifferentLists,
];

export function decideMember(view: View): Decision {
  const roster = rosterOf(view, view.own.cluster!);
  return judgeData(view) ?? combine([...noteConflicts(sidesOf(view)), ...steer(roster), ...noteUnmatched(roster)]);
}

function steer(roster: Roster): Decision[] {
  const { cluster } = roster;
  if (!cluster.hasLeader) return [noteLostQuorum(roster) ?? wait("LEADER_AWAITED", {})];
  if (!cluster.isLeader) return cluster.isReady ? [] : [wait("NOT_READY", {})];
  if (!hasQuorum(roster.voters)) {
    return [wait("QUORUM_UNREADY", { members: labelsOf(roster.voters.filter(({ isUp }) => !isUp)) })];
  }
  return STEPS.flatMap((step) => step(roster) ?? []);
}

function followMoves({ seats }: Roster): Decision | undefined {
  const moves = seats.flatMap((seat) => {
    // Ignore the address of a member that is still opening its data, because its disk may turn out to be a clone.
    const peerUrl = seat.report?.cluster && seat.report.peerUrl;
    if (peerUrl === undefined || seat.peerUrls.includes(peerUrl)) return [];
    return { seat, peerUrl, occupant: seats.find(({ peerUrls }) => peerUrls.includes(peerUrl)) };
  });
  if (moves.length === 0) return undefined;
  const { seat: { id, label }, peerUrl, occupant } = moves.find(({ occupant }) => occupant === undefined) ?? moves[0];
  if (occupant !== undefined) return park(occupant, label);
  return { kind: "update", id, peerUrl, reason: `updating the peer URL of ${label}: it has moved to ${peerUrl}` };
}

function followPriority(roster: Roster): Decision | undefined {
  const { voters, learners, cluster, view: { own, leadingMs } } = roster;
  // A leader that is full or has a slow disk decides by itself when to hand over, and to which member.
  if (leadingMs < LEADER_SETTLING_MS || own.hasStalled) return undefined;
  // Keep the leadership while a learner catches up, because a new leader would restart the snapshot transfer.
  if (learners.some(({ report, isUp, absentMs }) => report && !isUp && absentMs < AWAY_REPLACEMENT_MS)) {
    return undefined;
  }
  const [best] = voters.filter((seat) =>
    seat.isUp && seat.connectedMs >= LEADER_SETTLING_MS && seat.report!.priority > own.priority &&
    seat.report!.cluster!.appliedIndex >= cluster.appliedIndex - SUCCESSOR_LAG_MAX &&
    !(voters.length > own.size && isDeparting(roster, seat))
  ).sort((a, b) => b.report!.priority - a.report!.priority);
  if (best === undefined) return undefined;
  const why = `its --leader-priority is ${best.report!.priority}, and that of ${own.name} is ${own.priority}`;
  return { kind: "transfer", id: best.id, reason: `transferring leadership to ${best.label}: ${why}` };
}

function noteAnomalies({ view, cluster, voters }: Roster): Decision[] {
  const conflicting = sidesOf(view).otherSide.map(({ peerUrl }) => peerUrl);
  const foreign = view.peers.filter((peer) =>
    peer.cluster !== undefined && peer.cluster.clusterId !== cluster.clusterId && !conflicting.includes(peer.peerUrl)
  );
  const unready = voters.filter(({ report }) => report?.cluster?.isReady === false);
  // A copy of a member's disk may have published another name and other client URLs under the same ID. The wrong values
  // stay, because a member publishes only when it starts.
  const misnamed = voters.find(({ name, report }) => report?.cluster?.isReady && name !== "" && name !== report.name);
  return [
    misnamed && wait("NAME_OUTDATED", { member: misnamed.report!.name, listedName: misnamed.name }),
    foreign.length > 0 && wait("PEERS_FOREIGN", { members: namesOf(foreign) }),
    sizeDisagreement(voters.flatMap(({ report }) => report ?? [])),
    ...voters.map(({ isAway, label }) => isAway && wait("VOTER_AWAY", { member: label })),
    unready.length > 0 && wait("VOTERS_UNREADY", { members: labelsOf(unready) }),
  ].flatMap((decision) => decision || []);
}

function noteLostQuorum({ voters, view }: Roster): Decision | undefined {
  const { own: { size }, peers, commands: { recover: recoverCommand } } = view;
  const away = voters.filter(({ isAway }) => isAway);
  const voterCount = voters.length;
  const neededCount = quorumOf(voterCount);
  if (away.length === 0 || voterCount - away.length >= neededCount) return undefined;
  const wiped = away.filter((seat) => peers.some(({ name, stage }) => name === seat.name && stage === "empty"));
  if (voterCount - wiped.length < neededCount) {
    return wait("QUORUM_WIPED", { voterCount, neededCount, members: labelsOf(wiped), recoverCommand });
  }
  // Suggest `recover` only after a while, or members that are merely starting together would suggest it.
  const isLasting = away.some(({ absentMs }) => absentMs >= AWAY_REMOVAL_MS);
  const advice = { ...size < neededCount && { size }, ...isLasting && { recoverCommand } };
  return wait("QUORUM_AWAY", { voterCount, neededCount, members: labelsOf(away), ...advice });
}
