/**
 * Validates membership changes when they are applied. The result depends on the current membership and on
 * `--max-learners`, so it is the same on all members that have the same value of that flag.
 */
import { MembershipError } from "./error.ts";
import { type ChangeContext, changeContextFromJson, type ClusterMember, idText, isMemberId } from "./member.ts";
import { votersOf } from "./strict_check.ts";

/** raftpb.ConfChangeType (frozen). */
export const ChangeType = { ADD_NODE: 0, REMOVE_NODE: 1, UPDATE_NODE: 2, ADD_LEARNER_NODE: 3 } as const;

/** Why a committed change has no effect. The proposer gets this error, and Raft gets a no-op change for member 0. */
export type ChangeError =
  | "member_removed"
  | "member_exists"
  | "member_not_found"
  | "peer_url_exists"
  | "member_not_learner"
  | "too_many_learners"
  /** No voter would be left. */
  | "no_voter_left"
  /** The entry cannot be read as a membership change. */
  | "invalid_change";

export interface MembershipChange {
  /** A ChangeType. */
  readonly type: number;
  readonly id: bigint;
  /** The member's description. Undefined for a removal. */
  readonly context: ChangeContext | undefined;
}

/** Parses a change from a log entry. Throws MembershipError if it is malformed or contradicts itself. */
export function readChange(type: number, id: bigint, contextJson: string): MembershipChange {
  if (!Object.values<number>(ChangeType).includes(type)) {
    throw new MembershipError(`a membership change of type ${type}, which this version does not know`);
  }
  if (!isMemberId(id)) throw new MembershipError("a membership change that is about no member");
  if (type === ChangeType.REMOVE_NODE) return { type, id, context: undefined };
  const context = readContext(contextJson);
  if (context.member.id === id) return { type, id, context };
  throw new MembershipError(
    `a membership change that is about member ${idText(id)} and describes ${idText(context.member.id)}`,
  );
}

function readContext(json: string): ChangeContext {
  try {
    return changeContextFromJson(json);
  } catch (error) {
    throw new MembershipError(`a membership change that describes no member: ${(error as Error).message}`);
  }
}

/** The membership before a change is applied. */
export interface CurrentMembers {
  readonly members: ReadonlyMap<bigint, ClusterMember>;
  readonly removed: ReadonlySet<bigint>;
  /** How many learners there may be. */
  readonly learnersMax: number;
}

/** Returns why the change is refused, or undefined if it takes effect. */
export function judgeChange(current: CurrentMembers, change: MembershipChange): ChangeError | undefined {
  const { members, removed } = current;
  if (removed.has(change.id)) return "member_removed";
  const member = members.get(change.id);
  const { context } = change;
  if (context === undefined) {
    if (member === undefined) return "member_not_found";
    return isOnlyVoter(members, member) ? "no_voter_left" : undefined;
  }
  if (change.type === ChangeType.UPDATE_NODE) {
    if (member === undefined) return "member_not_found";
    return hasPeerUrlOfAnother(members, context.member) ? "peer_url_exists" : undefined;
  }
  if (context.isPromote) {
    if (member === undefined) return "member_not_found";
    return member.isLearner ? undefined : "member_not_learner";
  }
  if (member !== undefined) return "member_exists";
  if (hasPeerUrlOfAnother(members, context.member)) return "peer_url_exists";
  if (change.type !== ChangeType.ADD_LEARNER_NODE) return undefined;
  if (members.size === 0) return "no_voter_left";
  // etcd enforces the learner limit only if the change's context also marks the member as a learner.
  return context.member.isLearner && learnerCount(members) >= current.learnersMax ? "too_many_learners" : undefined;
}

function isOnlyVoter(members: ReadonlyMap<bigint, ClusterMember>, { isLearner }: ClusterMember): boolean {
  return !isLearner && votersOf([...members.values()]).length === 1;
}

function hasPeerUrlOfAnother(members: ReadonlyMap<bigint, ClusterMember>, { id, peerUrls }: ClusterMember): boolean {
  for (const other of members.values()) {
    if (other.id !== id && other.peerUrls.some((url) => peerUrls.includes(url))) return true;
  }
  return false;
}

function learnerCount(members: ReadonlyMap<bigint, ClusterMember>): number {
  let count = 0;
  for (const { isLearner } of members.values()) if (isLearner) count++;
  return count;
}
