/** Data directories like those of `snapshot restore`, on simulated disks. */
import { Applier } from "../../src/state/apply/mod.ts";
import { EMPTY_BYTES, utf8 } from "../../src/base/bytes.ts";
import { newKeyspace, newMembership } from "../../src/member/common/mod.ts";
import type { InitialMember, Member, MemberOptions } from "../../src/member/mod.ts";
import { bootstrap } from "../../src/member/startup/mod.ts";
import { NO_ROW } from "../../src/state/mvcc/mod.ts";
import { EntryType } from "../../src/cluster/raft/mod.ts";

export interface RestoredState {
  readonly initial: readonly InitialMember[];
  /** Each key is one revision. */
  readonly keyCount: number;
  /** A program that does not compare initial states has run the member before, and elected a leader. */
  readonly hasRun: boolean;
}

/** Leaves a database with keys, and the log of a new cluster. */
export async function writeRestoredState(
  options: MemberOptions,
  { initial, keyCount, hasRun }: RestoredState,
): Promise<void> {
  const [keyspace, membership] = [newKeyspace(options), newMembership(options)];
  for (let i = 0; i < keyCount; i++) {
    const transaction = keyspace.store.beginWrite();
    transaction.put(restoredKey(i), utf8("restored"), 0n);
    transaction.commit();
  }
  const target = { applier: new Applier(keyspace, membership), keyspace, membership };
  const { wal, directory } = await bootstrap({ ...options, origin: () => Promise.resolve({ initial }) }, target);
  if (hasRun) {
    const entry = { term: 2, index: initial.length + 1, type: EntryType.NORMAL, data: EMPTY_BYTES };
    await wal.append({ term: 2, vote: 0n, commit: initial.length }, [entry], true);
  }
  await wal.close();
  await directory.close();
}

export function restoredKeyCount({ keyspace: { store } }: Member): number {
  let count = 0;
  while (store.getRow(restoredKey(count), 0) !== NO_ROW) count++;
  return count;
}

function restoredKey(number: number): Uint8Array {
  return utf8(`restored/${number}`);
}
