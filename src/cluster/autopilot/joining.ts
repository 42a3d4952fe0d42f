/** The decision of a member whose disk is empty, or has a database without its WAL. */

import { type Decision, namesOf, type View, wait } from "./decision.ts";
import { decideFounding } from "./founding.ts";
import type { ClusterReport } from "./report.ts";

export function decideEmpty(view: View): Decision {
  const { own, peers } = view;
  const founder = peers.find(({ stage, plan }) =>
    stage !== "empty" && plan?.restores === false && plan.founders.some(({ disk }) => disk === own.disk)
  );
  if (founder !== undefined) {
    const plan = founder.plan!;
    const names = namesOf(plan.founders).join(", ");
    return { kind: "found", plan, reason: `founding the cluster: ${names} are empty and have agreed` };
  }
  const reports = peers.flatMap(({ cluster }) => cluster ?? []).sort((a, b) => b.appliedIndex - a.appliedIndex);
  if (reports.length === 0) return decideFounding(view);

  const admitting = reports.find(({ members }) => members.some(({ id }) => id === own.disk));
  if (admitting !== undefined) {
    const { clusterId, members } = admitting;
    return { kind: "join", clusterId, members, reason: `cluster ${clusterId} has added this member as a learner` };
  }
  if (reports.some(({ removed }) => removed.includes(own.disk))) {
    return { kind: "set_aside", reason: "the cluster removed this member before it had started" };
  }
  const ids = clusterIds(reports);
  const homes = clusterIds(reports.filter(({ members }) => members.some(({ name }) => name === own.name)));
  // Stay with the cluster that this member has already asked to join. Between the removal of its old identity and its
  // addition as a learner, no cluster lists its name.
  if (homes.length === 0) homes.push(...ids.filter((id) => id === own.joins));
  if (ids.length > 1 && homes.length !== 1) return wait("JOINING_AMBIGUOUS", { clusterIds: ids });
  const clusterId = homes[0] ?? ids[0];
  const home = reports.filter((report) => report.clusterId === clusterId);
  return { ...waitToJoin(view, home), kind: "apply", clusterId };
}

/**
 * Decides for a database whose WAL is missing. The WAL may be on a volume that is not mounted, and the database may be
 * the last copy of the keys. So it is set aside only if this member's cluster has a leader without it.
 */
export function decideWithoutWal({ own, peers }: View): Decision {
  const leader = peers.find(({ cluster }) =>
    cluster?.isLeader &&
    (cluster.removed.includes(own.disk) || cluster.members.some((member) => member.id === own.disk))
  );
  if (leader !== undefined) {
    return { kind: "set_aside", reason: `the WAL of this member is missing, and ${leader.name} leads its cluster` };
  }
  return wait("WAL_MISSING", {});
}

function clusterIds(reports: readonly ClusterReport[]): string[] {
  return [...new Set(reports.map(({ clusterId }) => clusterId))].sort();
}

/**
 * Returns a decision to wait until the leader adds this member, with any obstacle that this member can see. `home`
 * holds the reports of the cluster to join, the newest first.
 */
function waitToJoin(view: View, home: readonly ClusterReport[]): Decision {
  const { own, peers } = view;
  const [{ clusterId, members }] = home;
  if (!home.some(({ hasLeader }) => hasLeader)) {
    return wait("JOINING_LEADERLESS", { clusterId, recoverCommand: view.commands.recover });
  }
  const duplicate = peers.find(({ name, cluster }) => name === own.name && cluster?.clusterId === clusterId);
  if (duplicate !== undefined) {
    return wait("JOINING_NAME_TAKEN", { clusterId, otherUrl: duplicate.peerUrl, name: own.name });
  }
  const voters = members.filter(({ isLearner }) => !isLearner);
  const size = peers.find(({ cluster }) => cluster === home[0])!.size;
  const isSpare = voters.length >= size && !voters.some(({ name }) => name === own.name);
  if (isSpare) return wait("SPARE", { clusterId, size });
  const isOmitted = peers.every(({ cluster, listed }) => !cluster || listed?.includes(own.peerUrl) === false);
  return isOmitted
    ? wait("APPLICANT_UNLISTED", { applicant: own.name, peerUrl: own.peerUrl })
    : wait("JOINING", { clusterId });
}
