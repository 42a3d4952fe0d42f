/**
 * How Raft is set up for this driver, and what a restart must do with the WAL that it finds. A restart that finds a
 * received database also calls `syncWal` (storage/wal) before it installs that file.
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
