import { idText } from "../../cluster/membership/mod.ts";
import { ProgressState, type Raft, type Role } from "../../cluster/raft/mod.ts";

export const ROLE_NAMES: Readonly<Record<Role, string>> = {
  follower: "StateFollower",
  "pre-candidate": "StatePreCandidate",
  candidate: "StateCandidate",
  leader: "StateLeader",
};

export const PROGRESS_NAMES: Readonly<Record<ProgressState, string>> = {
  [ProgressState.PROBE]: "StateProbe",
  [ProgressState.REPLICATE]: "StateReplicate",
  [ProgressState.SNAPSHOT]: "StateSnapshot",
};

/** Returns Raft's status in etcd's format. Only a leader reports the progress of other members. */
export function raftDetails(raft: Raft, appliedIndex: number): Readonly<Record<string, unknown>> {
  const members = raft.role === "leader" ? raft.progress.members : [];
  const progress = members.map(({ id, match, next, state }) => [
    idText(id),
    { match, next, state: PROGRESS_NAMES[state] },
  ]);
  return {
    id: idText(raft.id),
    term: raft.term,
    vote: idText(raft.hardState.vote),
    commit: raft.commitIndex,
    lead: idText(raft.leader),
    raftState: ROLE_NAMES[raft.role],
    applied: appliedIndex,
    progress: Object.fromEntries(progress),
    leadtransferee: idText(raft.transferee),
  };
}
