/**
 * Whether a member's data may take part in a cluster: a decision table, of which the first row that matches decides. It
 * is consulted before the member contacts a peer or a client, and again in every round. Only evidence stops a member: a
 * peer or a backup that is out of reach stops none.
 *
 *   this disk, and what it meets                                    result
 *   is held, and no serving cluster has all its writes              stays held
 *   ran alone and unused, and now starts in a larger cluster        set aside
 *   was restored and never served, and the other side serves        held
 *   has a copy with a better claim to its member ID                 stops until it is restarted
 *   must yield to a serving cluster that has all its writes         set aside
 *   was replaced by a restore or `recover`                          held
 *   has forked from a serving quorum, while its own side has none   held
 *   was replaced, or has forked, according to the backup            held, unless its side serves
 *   was the only voter, and lacks committed entries                 set aside if no write is lost, or else held
 *   was removed                                                     set aside
 *   lacks entries that it had acknowledged to the leader            set aside, once the others can do without it
 *   does not serve, and the other side does or could                waits
 *
 * A held member keeps its data, but neither takes part in Raft nor serves clients. A member whose data is set aside
 * starts again empty. "The other side" means the disks of a forked or competing cluster (sides.ts).
 *
 * If no row matches, the member takes part in Raft. The floor, which is the log position known to be committed
 * (membership/floor.ts), then keeps a reverted quorum from electing itself. If both sides serve, both continue, and
 * report it (conflicts.ts).
 */

import { condition, fill } from "../../base/conditions/condition.ts";
import { OTHERS } from "../../base/conditions/table.ts";
import { assert } from "../../base/assert.ts";
import {
  areForked,
  areRelated,
  compareLogs,
  descentOf,
  isSameIncarnation,
  lacksCommitted,
  quorumOf,
} from "../membership/mod.ts";
import { ownTimelineOf, successorOfDisk } from "./archived.ts";
import { describe, hold, keepHold, pause, stop } from "./conflicts.ts";
import { byName, type Decision, type View } from "./decision.ts";
import {
  type DataDisk,
  hasAllWrites,
  isFreshRestore,
  isOnlyVoter,
  isTakingPart,
  isUnused,
  serves,
  type Sides,
  sidesOf,
  votersOf,
} from "./sides.ts";

type Row = (sides: Sides) => Decision | undefined;

const TABLE: readonly Row[] = [
  stillHeld,
  unused,
  restoredBesideServing,
  copied,
  containedInOtherSide,
  replaced,
  forkedFromServing,
  outdatedByBackup,
  onlyVoterReverted,
  removed,
  lostAcknowledged,
  contested,
];

const REVERTED = "the disk of this member has lost entries that it had acknowledged";

/** Returns a "hold" or "set_aside" decision, or undefined if this data may take part in the cluster. */
export function judgeData(view: View): Decision | undefined {
  const sides = sidesOf(view);
  for (const row of TABLE) {
    const verdict = row(sides);
    if (verdict !== undefined) return row === stillHeld ? verdict : checked(verdict, sides);
  }
  return undefined;
}

/**
 * Keeps a hold until a serving cluster has all of the disk's writes. Example: db3 was held with the only copy of some
 * writes. Then the others restart, write more than they had lost, or replace db3 by a spare. None of that brings the
 * writes back, so none of it lifts the hold.
 */
function stillHeld(sides: Sides): Decision | undefined {
  const { own, ownSide, otherSide } = sides;
  if (own.supersededBy === undefined) return undefined;
  if ([...ownSide, ...otherSide].some((other) => serves(other) && hasAllWrites(other, own))) return undefined;
  return keepHold(sides);
}

/**
 * Sets aside the data of a single member that was never used. Example: a user tries plain `keelson` on each machine,
 * and then starts a cluster there. Each disk is a cluster of one, and must yield before it meets another. Otherwise it
 * would serve, and enabling authentication would be its first write.
 *
 * A disk that has a backup is kept, because that backup would keep empty members from founding a cluster. So is a disk
 * with a `--wal-dir`, whose files cannot be renamed out of a mount point.
 */
function unused({ own, view }: Sides): Decision | undefined {
  if (!view.isAdopting || view.own.size === 1 || isTakingPart(own) || !isUnused(own)) return undefined;
  if (view.isWalDirDedicated || ownTimelineOf(own, view.archived) !== undefined) return undefined;
  return { kind: "set_aside", isUnused: true, reason: "this member ran alone, and never held a key, user or lease" };
}

/**
 * Holds restored data while another cluster serves. Example: an operator restores yesterday's snapshot on db1 while db2
 * and db3 serve. If db1 only waited, it would serve the snapshot as soon as it lost sight of them.
 */
function restoredBesideServing(sides: Sides): Decision | undefined {
  const serving = sides.otherSide.filter(serves);
  if (!isFreshRestore(sides.own) || sides.isServing || serving.length === 0) return undefined;
  return hold(sides, "HELD_RESTORED_BESIDE", describe(serving));
}

/**
 * Stops the copy of a disk that has the weaker claim to the member ID. Example: the machine db3 is cloned, and both
 * run. They could vote twice in a term, and each acknowledge what the other lacks.
 */
function copied({ own, copies }: Sides): Decision | undefined {
  const original = copies.find((other) => other.state !== "stopped" && compareClaims(other, own) > 0);
  return original &&
    stop(
      "process",
      condition("ID_TAKEN", { other: original.name, otherUrl: original.peerUrl, memberId: own.memberId }),
    );
}

/**
 * Sets data aside if the cluster that serves in its place has all its writes. Example: db2 was away while the cluster
 * was recovered from db1, which had every write of db2. Or a reverted db2 has held an election with another reverted
 * disk, but accepted no write. Nothing is lost if it starts again empty.
 */
function containedInOtherSide(sides: Sides): Decision | undefined {
  const winners = [...successorsOf(sides), ...servingForksOf(sides)];
  const winner = winners.find((other) => serves(other) && hasAllWrites(other, sides.own));
  const reason = `${OTHERS} serves in place of this data, and has all of its writes`;
  return winner && setAside(sides, fill(reason, describe([winner])));
}

/**
 * Holds data that a restore or `recover` has replaced. Example: two volumes fail to mount, and the operator recovers
 * the cluster from the third. When the two return they are a quorum, and would serve the old data.
 */
function replaced(sides: Sides): Decision | undefined {
  const successors = successorsOf(sides);
  return successors.length === 0 ? undefined : hold(sides, "HELD_REPLACED", describe(successors));
}

/**
 * Holds a log that has forked from a serving quorum. Example: db1 and db2 were reverted, reached no peer or backup that
 * could reveal it, and serve. Then db3 returns with the writes that they have lost. If it joined them, Raft or
 * self-repair would overwrite those.
 */
function forkedFromServing(sides: Sides): Decision | undefined {
  const forks = servingForksOf(sides);
  return forks.length === 0 ? undefined : hold(sides, "HELD_FORKED", describe(forks));
}

/**
 * Holds data that the backup shows to be replaced or forked. Example: the volume of a single member fails to mount, so
 * `--restore-if-empty` restores the backup, and clients continue to write. Later the old volume is mounted in place of
 * the new one. Only the backup knows.
 */
function outdatedByBackup(sides: Sides): Decision | undefined {
  const { own, isServing, view: { archived, backupUrl } } = sides;
  if (isServing) return undefined;
  const successor = successorOfDisk(own, archived);
  if (successor !== undefined) {
    const { history: { clusterId: otherClusterId }, revision: otherRevision } = successor;
    return hold(sides, "HELD_REPLACED_IN_BACKUP", { backupUrl, otherClusterId, otherRevision });
  }
  const timeline = ownTimelineOf(own, archived);
  if (timeline === undefined || !areForked(timeline.log, own.log)) return undefined;
  return hold(sides, "HELD_FORKED_IN_BACKUP", { backupUrl, otherRevision: timeline.revision });
}

/**
 * Stops an only voter that lacks committed entries. Example: a cluster grows from one member to three, and then db1 is
 * reverted to the time when it was alone. It needs no vote, so the floor cannot keep it from electing itself.
 */
function onlyVoterReverted(sides: Sides): Decision | undefined {
  const { own, ownSide, view: { witnesses } } = sides;
  const witness = witnesses.find(({ log }) => lacksCommitted(own.log, log));
  if (!isOnlyVoter(own) || own.state === "serving" || witness === undefined) return undefined;
  if (ownSide.some((other) => serves(other) && hasAllWrites(other, own))) return setAside(sides, REVERTED);
  return hold(sides, "HELD_REVERTED", { witness: witness.name, witnessRevision: witness.revision });
}

/**
 * Sets aside the data of a removed member. Example: db3 was away for long, and a spare has taken its place. Only peers
 * in `ownSide` are believed, because a removal by a forked cluster does not count.
 */
function removed(sides: Sides): Decision | undefined {
  const isRemoved = sides.ownSide.some(({ cluster }) => cluster?.removed.includes(sides.own.memberId));
  return isRemoved ? setAside(sides, "the cluster has removed this member") : undefined;
}

/**
 * Handles a follower that was reverted while the leader kept running. The leader remembers which entries the follower
 * had acknowledged, and never sends them again. So the follower needs a new identity, which the others can give it only
 * while they have a quorum without it.
 */
function lostAcknowledged(sides: Sides): Decision | undefined {
  const { own, ownSide } = sides;
  // A leader of an earlier term is ignored, because a later leader may have replaced the entries that it remembers.
  const leader = ownSide.find(({ cluster, term }) => cluster?.isLeader && term >= own.term);
  if (leader === undefined || (leader.cluster!.acknowledged ?? 0) <= own.last.index) return undefined;
  if (isQuorum(ownSide.filter(({ cluster }) => cluster?.isReady), leader)) return setAside(sides, REVERTED);
  return pause(sides, "DISK_REVERTED", {});
}

/**
 * Waits while a competing cluster serves or could serve. Example: all volumes fail to mount, so the members found an
 * empty cluster, and then one volume returns. Or the disks of two restores start at the same time. Nothing proves which
 * data is wanted, so no lasting hold is recorded. The member waits so that two clusters do not begin to serve.
 */
function contested(sides: Sides): Decision | undefined {
  const { own, otherSide, isServing } = sides;
  // Whether `other` gives way to this disk. Its own verdict will then hold it, or make it wait under this rule.
  const yields = (other: DataDisk): boolean =>
    !isFreshRestore(other) && (isFreshRestore(own) || descentOf(own, other) !== undefined);
  // An only voter that has passed this table elects itself before it polls its peers again.
  const willServe = (other: DataDisk): boolean => serves(other) || (isOnlyVoter(other) && isTakingPart(other));
  const contestant = otherSide.find((other) => willServe(other) || (!yields(other) && isQuorum(otherSide, other)));
  if (isServing || contestant === undefined) return undefined;
  const { name: other, peerUrl: otherUrl, history } = contestant;
  return pause(sides, "CONTESTED", { other, otherUrl, otherClusterId: history.clusterId });
}

/**
 * Returns the disks of clusters that a restore or `recover` has made from this disk's data. While this disk's own
 * cluster serves, it returns only those that were made by `recover` and have already elected a leader.
 */
function successorsOf({ own, otherSide, isServing }: Sides): DataDisk[] {
  // Restored data that has never served has no successors, even if another cluster was restored from a snapshot with
  // the same member IDs.
  if (isFreshRestore(own)) return [];
  return otherSide.filter((other) => {
    const ancestor = descentOf(other, own);
    return ancestor !== undefined && (!isServing || (ancestor.isRecovery && !isFreshRestore(other)));
  });
}

/**
 * Returns the serving disks that share a past with this disk, unless this disk's side serves too. A cluster from which
 * this disk was recovered is left out, because that cluster is the one that has to stop.
 */
function servingForksOf({ own, otherSide, isServing }: Sides): DataDisk[] {
  if (isServing) return [];
  return otherSide.filter((other) => serves(other) && areRelated(other, own) && !descentOf(own, other)?.isRecovery);
}

/** Whether `disks` include a quorum of the voters that `member` lists. */
function isQuorum(disks: readonly DataDisk[], member: DataDisk): boolean {
  const voters = votersOf(member);
  return voters.filter((id) => disks.some(({ memberId }) => memberId === id)).length >= quorumOf(voters.length);
}

/**
 * Compares two disks with the same member ID. The result is positive if `a` keeps the ID. Both members pick the same
 * disk.
 */
function compareClaims(a: DataDisk, b: DataDisk): number {
  const rank = ({ state }: DataDisk) => ["held", "running", "serving"].indexOf(state);
  const isRecorded = ({ members, memberId, peerUrl }: DataDisk) =>
    Number(members.some(({ id, peerUrls }) => id === memberId && peerUrls.includes(peerUrl)));
  // Only the logs of held members are compared, because the logs of running members change between two reports.
  const newer = a.state === "held" ? a.term - b.term || compareLogs(a.last, b.last) : 0;
  return rank(a) - rank(b) || newer || isRecorded(a) - isRecorded(b) ||
    byName({ name: b.peerUrl }, { name: a.peerUrl });
}

/** Sets the data aside. Freshly restored data is held instead, because only an operator may discard it. */
function setAside(sides: Sides, reason: string): Decision {
  if (!isFreshRestore(sides.own)) return { kind: "set_aside", reason };
  return hold(sides, "HELD_RESTORED_BEHIND", describe(sides.ownSide));
}

/** Returns `verdict`, after asserting that a decision to set data aside or hold it keeps the invariants of mod.ts. */
function checked(verdict: Decision, { own, ownSide, otherSide, view }: Sides): Decision {
  if (verdict.kind === "set_aside") {
    const isContained = isUnused(own) || ownSide.length > 0 || otherSide.some((other) => hasAllWrites(other, own));
    assert(isContained, "data is set aside only for a cluster that is not known to lack its writes");
  } else if (verdict.kind === "hold" && verdict.lasts === "disk") {
    const others = [...otherSide, ...view.archived];
    const isRecovered = otherSide.some((other) => descentOf(other, own)?.isRecovery);
    assert(own.state !== "serving" || isRecovered || isFreshRestore(own), "only recover stops a serving quorum");
    const differs = ({ history, log }: (typeof others)[number]): boolean =>
      !isSameIncarnation(history, own.history) || areForked(log, own.log);
    const isReverted = view.witnesses.some(({ log }) => lacksCommitted(own.log, log));
    assert(others.some(differs) || isReverted || isFreshRestore(own), "only a reverted or restored disk causes a hold");
  }
  return verdict;
}
