/**
 * etcd's strict reconfiguration check: a membership change is allowed only if enough of the resulting voters have
 * started to form a quorum.
 */
import type { ClusterMember } from "./member.ts";

export function quorumOf(voterCount: number): number {
  return Math.floor(voterCount / 2) + 1;
}

/**
 * Whether enough voters have started to form a quorum once another voter is added, which has not started yet. A cluster
 * with a single voter is exempt, or it could never grow.
 */
export function canAddVoter(members: readonly ClusterMember[]): boolean {
  const voters = votersOf(members);
  const started = startedCount(voters);
  return started === 1 && voters.length === 1 || started >= quorumOf(voters.length + 1);
}

export function canRemoveVoter(members: readonly ClusterMember[], id: bigint): boolean {
  const left = votersOf(members).filter((voter) => voter.id !== id);
  return startedCount(left) >= quorumOf(left.length);
}

/**
 * Whether the started voters would be a quorum after a learner's promotion. The learner counts as started, since it has
 * caught up.
 */
export function canPromoteLearner(members: readonly ClusterMember[]): boolean {
  const voters = votersOf(members);
  return startedCount(voters) + 1 >= quorumOf(voters.length + 1);
}

export function votersOf(members: readonly ClusterMember[]): ClusterMember[] {
  return members.filter(({ isLearner }) => !isLearner);
}

function startedCount(voters: readonly ClusterMember[]): number {
  return voters.filter(({ name }) => name !== "").length;
}
