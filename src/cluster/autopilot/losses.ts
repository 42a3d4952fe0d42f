/** Disks that their own history has left behind: they were removed, or lack entries that they had acknowledged. */

import { quorumOf } from "../membership/mod.ts";
import { byName, type Decision, hold, namesOf } from "./decision.ts";
import {
  GONE_ADVICE,
  type Holder,
  type Holders,
  isFreshRestore,
  keepAdvice,
  knowsStarts,
  setAside,
  votersOf,
} from "./holders.ts";

const REVERTED = "the disk of this member has lost entries that it had acknowledged";

export function judgeLoss(holders: Holders): Decision | undefined {
  return judgeBypassed(holders) ?? judgeRemoval(holders) ?? judgeByLeader(holders) ?? judgeRevertedQuorum(holders);
}

/** The voters among `voterIds` that are known to lack the entry `index`. Undefined unless this member and a quorum do. */
export function quorumLacking({ own, fellows }: Holders, voterIds: string[], index: number): Holder[] | undefined {
  const lacking = [own, ...fellows].filter(({ memberId, last }) => voterIds.includes(memberId) && last.index < index);
  const count = new Set(lacking.map(({ memberId }) => memberId)).size;
  return lacking.includes(own) && count >= quorumOf(voterIds.length) ? lacking : undefined;
}

/** By its own member list nothing can be committed without this member, and yet the others have moved on. */
function judgeBypassed(holders: Holders): Decision | undefined {
  const { own, fellows, view } = holders;
  const voters = votersOf(own);
  if (own.isChanging || voters.length > 2 || !voters.includes(own.memberId)) return undefined;
  const ahead = fellows.filter((fellow) =>
    fellow.appliedIndex > own.last.index || fellow.cluster?.removed.includes(own.memberId) ||
    votersOf(fellow).some((id) => !voters.includes(id) && !view.removed.includes(id))
  );
  if (ahead.length === 0) return undefined;
  const text = `${REVERTED}: the cluster has continued on ${namesOf(ahead)}`;
  const isAlone = voters.length === 1;
  if (isAlone && (own.state !== "held" || !ahead.some((fellow) => knowsStarts(fellow, own.starts)))) {
    const reason = `${text}, and this member has served alone since, so it may hold writes that they lack`;
    return isFreshRestore(own) ? setAside(own, text) : hold(`${reason}. ${keepAdvice(own)}`, "disk");
  }
  const leader = ahead.find(({ cluster }) => cluster?.isLeader);
  if (leader !== undefined && servesWithout(holders, leader)) return setAside(own, text);
  // One of two voters cannot serve alone, and the other may need its vote.
  if (!isAlone) return undefined;
  return isFreshRestore(own)
    ? setAside(own, text)
    : hold(`${text}; it joins them once they have a leader. ${GONE_ADVICE}`, "disk");
}

function judgeRemoval({ own, fellows }: Holders): Decision | undefined {
  const isRemoved = fellows.some(({ cluster }) => cluster?.removed.includes(own.memberId));
  return isRemoved ? setAside(own, "the cluster has removed this member") : undefined;
}

/** A leader remembers how far each log matches its own. An earlier leader's knowledge may be out of date. */
function judgeByLeader(holders: Holders): Decision | undefined {
  const { own, fellows } = holders;
  const leader = fellows.find(({ cluster, term }) => cluster?.isLeader && term >= own.term);
  if (leader === undefined) return undefined;
  // The log of a running member may have grown since the leader's report.
  if (own.state === "held" && own.appliedIndex > leader.last.index) {
    const text = `the leader ${leader.name} lacks entries that this member has committed, so its disk was reverted`;
    return hold(`${text}. ${keepAdvice(own)}`, "disk");
  }
  if ((leader.cluster!.acknowledged ?? 0) <= own.last.index) return undefined;
  if (servesWithout(holders, leader)) return setAside(own, REVERTED);
  return hold(`${REVERTED}; waiting until the others have a quorum without it, or elect a leader again`, "round");
}

/** A quorum of reverted disks could elect one of themselves, and overwrite what only a minority still holds. */
function judgeRevertedQuorum(holders: Holders): Decision | undefined {
  const { own, fellows } = holders;
  if ([own, ...fellows].some(({ cluster }) => cluster?.hasLeader)) return undefined;
  for (const witness of fellows) {
    const voters = votersOf(witness);
    const lacking = quorumLacking(holders, voters, witness.appliedIndex);
    if (lacking === undefined) continue;
    if (isFreshRestore(own)) return setAside(own, `${witness.name} holds later entries under the same cluster ID`);
    // One less than a quorum take part, so that only a member with the entries can win.
    if (lacking.sort(byName).indexOf(own) + 1 < quorumOf(voters.length)) continue;
    const text = `the disks of ${namesOf(lacking)} lack entries that ${witness.name} has committed`;
    return hold(`${text}; waiting until a member that has them leads`, "round");
  }
  return undefined;
}

/** Without that the cluster could not remove this member's identity, and so could not take it back. */
function servesWithout({ fellows }: Holders, leader: Holder): boolean {
  const voters = votersOf(leader);
  const ready = voters.filter((id) => fellows.some(({ memberId, cluster }) => memberId === id && cluster?.isReady));
  return ready.length >= quorumOf(voters.length);
}
