/**
 * How Raft is set up for this driver, and what a restart must do with the WAL that it finds. A restart that finds a
 * received database also calls `syncWal` (storage/wal) before it installs that file.
 *
 * Raft's safety needs three things of a disk after a crash:
 *
 * A. It has every term, vote and entry on which a sent vote, vote request or acknowledgement relied.
 * B. Its commit index, and its state, cover only committed entries.
 * C. The member campaigns in a configuration that is at most one change behind its log. The paper needs no such rule,
 *    because a configuration takes effect there when it is appended. Here, as in etcd, it does when it is applied.
 *
 * These are the ways in which the disk can differ from etcd's after a crash, and why each keeps A, B and C:
 *
 *  1. The commit index is lower. A write's hard state commits none of its own entries (`Wal.append`), and a commit index
 *     alone is synced only after a tick. A lower index cannot break A or B. It would break C, so Raft raises it to the
 *     second-last membership change in the log (`State.commitEarlierChanges`), and applies that before it campaigns.
 *     `--force-new-cluster` drops the entries beyond the stored index, so it can keep fewer than etcd would.
 *  2. A membership change begins a write, behind the commit index of the earlier ones (`piecesOf`). So a program
 *     that takes over the directory, and does not raise the commit index, keeps C too. etcd's own WAL can lose that
 *     index in a torn write, which item 1 covers.
 *  3. The commit index of an applied membership change is durable (`CommittedEntries`), so the configuration never
 *     goes back. etcd's can.
 *  4. The WAL can lack entries that the member has applied, and has reported to clients. They were committed, so a
 *     quorum's WALs have them. This member's acknowledgement still waits for its WAL, which keeps A.
 *  5. The WAL can lack entries for which the member has sent a receipt, and the term in which it has rejected an append
 *     or responded to a heartbeat. A leader counts none of these toward a commit or an election. A heartbeat's response
 *     says that the member knew no later term, which was then true of its disk too.
 *  6. One write merges several Readys, so the disk never had the hard states between them, nor the entries that a
 *     queued snapshot superseded. Their messages are sent only once the merged write is durable. A peer cannot tell that
 *     from a member that wrote each Ready, and whose messages were delayed.
 *  7. A checkpoint's record can overtake queued writes. It repeats the WAL's own term and vote, and commits only entries
 *     that are applied and durable, which keeps B.
 *  8. The database is older, since only checkpoints write it. A restart replays the WAL up to the commit index. The
 *     database never has an entry that the WAL lacks. It can be ahead of the WAL's commit index, as in etcd, and a
 *     restart then takes that index from the database (`restartCommit`). It has only applied entries, which keeps B.
 *  9. A received snapshot is committed by a write of its own, before any entry that follows it. A crash leaves the old
 *     log, or the snapshot with its configuration, and the acknowledgement waits for the latter. A record that was not
 *     committed is superseded (`supersedeUncommitted`), so later entries cannot commit it.
 * 10. A start syncs what it reads, and cuts off only a tail that one interrupted write explains (storage/wal/tail.ts).
 *     So the member acknowledges nothing that only the page cache had, and drops nothing that it has acknowledged.
 * 11. A first start writes one change for each founder, and can leave them without a commit index. All members begin
 *     with the same entries, and none has voted yet, so the start is repeated. etcd would find no configuration in that
 *     WAL, and would wait for a leader. A founder that starts late gets these entries from the leader. Items 1 and 2
 *     treat them as one change, since a commit index among them would break C. A torn write can leave a part of them,
 *     so a follower takes no commit index until its log goes beyond them (`State.followCommit`). The write that
 *     continues the torn one can store an index among them, and Raft then raises it to the last of them.
 * 12. `--force-new-cluster` stores its removals and their commit index atomically (`Wal.appendAtomically`). No leader
 *     appended them, so without that index, item 1 would wrongly take them as proof of each other. etcd's can be torn:
 *     finish a forced start that etcd began, with the flag.
 * 13. A write that shortens the log begins a segment, atomically, so a crash leaves the old tail or the whole write. etcd
 *     would otherwise take the replaced tail for valid after a snapshot record at the new end, which a stop may write.
 *     On a full disk that write begins no segment. Keelson's reader is right either way, but etcd can then misread the
 *     WAL if it takes over the directory at that point.
 */
import type { OpenedWal, WalSnapshot } from "../storage/wal/mod.ts";

/** The options with which Raft replicates and applies entries while this member's disk is stalled. */
export const RAFT_EXTENSIONS = { appliesBeforeDurable: true, usesReceipts: true } as const;

/** The commit index of a restart. That of the WAL is a hint and may be behind, but all that was saved was committed. */
export function restartCommit({ commit }: OpenedWal["hardState"], savedIndex: number): number {
  return Math.max(commit, savedIndex);
}

/**
 * Writes the snapshot record `start` again if the WAL's last snapshot record is another one. Readers use the last
 * committed record, as etcd does, so they then ignore the other one.
 *
 * A crash can leave the record of a received snapshot without the hard state that commits it. Later entries could
 * commit that record. The next start would then need the snapshot's database and WAL segment, which are not kept.
 */
export async function supersedeUncommitted({ wal, snapshots }: OpenedWal, start: WalSnapshot): Promise<void> {
  if (snapshots.at(-1)!.index !== start.index) await wal.saveSnapshot(start);
}
