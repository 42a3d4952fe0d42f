/** What a member's data shows of its history and its log, from before it contacts a peer until it stops. */
import { hex } from "../../base/bytes.ts";
import { idFromText, idText, type LogPosition, type OpenedData } from "../../cluster/membership/mod.ts";
import { type Entry, EntryType, type RaftLog } from "../../cluster/raft/mod.ts";
import { readEntry } from "../../state/apply/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import type { Core, MemberOptions } from "../core/mod.ts";
import { HistoryFile } from "./history_file.ts";

const MARK_SIZE = 8;

/** Entries that members propose by themselves, or that change nothing which a client has stored. */
const UPKEEP: ReadonlySet<number> = new Set([
  RaftOperation.COMPACTION,
  RaftOperation.ALARM,
  RaftOperation.LEASE_CHECKPOINT,
  RaftOperation.AUTHENTICATE,
  RaftOperation.CLUSTER_VERSION_SET,
  RaftOperation.CLUSTER_MEMBER_ATTR_SET,
]);

export interface OpenedDataParts extends Pick<Core, "clusterId" | "raft" | "keyspace" | "membership"> {
  readonly dataDirectory: string;
  readonly isRestart: boolean;
}

/** An initial member draws its mark here, whichever program has founded or restored it. Rejects with DiskError. */
export async function openData({ disk, entropy, clock }: MemberOptions, parts: OpenedDataParts): Promise<OpenedData> {
  const { dataDirectory, clusterId, raft, keyspace, membership } = parts;
  const file = await HistoryFile.open(disk, dataDirectory, idText(clusterId));
  // What an operator has left behind of a deleted member says nothing of the new one.
  if (!parts.isRestart) {
    await file.update(({ history }) => ({
      history: { ...history, marks: {}, ancestors: [] },
      starts: [],
      supersededBy: undefined,
    }));
  }
  const memberId = idText(raft.id);
  // Every cluster begins with entries of term 1, and its first election brings term 2.
  if (raft.log.lastTerm === 1 && raft.term === 1 && file.record.history.marks[memberId] === undefined) {
    const mark = hex(entropy.fill(new Uint8Array(MARK_SIZE)));
    const { revision } = keyspace.store;
    const memberIds = membership.list().map(({ id }) => idText(id));
    // etcdutl records no ancestor. A restore with its command line has these member IDs, and this one is the later.
    const unrecorded = revision > 1
      ? [{ clusterId: "", marks: {}, memberIds, term: 0, index: 0, revision: 0, ms: clock.wallMs() }]
      : [];
    await file.update(({ history: { clusterId, marks, ancestors } }) => ({
      history: {
        clusterId,
        marks: { ...marks, [memberId]: mark },
        ancestors: ancestors.length > 0 ? ancestors : unrecorded,
      },
    }));
  }
  return {
    file,
    standing: () => ({
      ...file.record,
      memberId,
      term: raft.term,
      last: { term: raft.log.lastTerm, index: raft.log.lastIndex },
      lastWrite: lastWriteOf(raft.log),
      appliedIndex: raft.appliedIndex,
      revision: keyspace.store.revision,
      members: membership.list().map(({ id, name, peerUrls, isLearner }) => (
        { id: idText(id), name, peerUrls, isLearner }
      )),
      isChanging: raft.log.slice(Math.max(raft.appliedIndex, raft.log.offset), raft.log.lastIndex)
        .some(({ type }) => type !== EntryType.NORMAL),
    }),
    removedIds: () => membership.removedIds().map(idText),
    acknowledgedBy: (id) =>
      raft.role === "leader" ? raft.progress.members.find((one) => one.id === idFromText(id))?.match : undefined,
  };
}

/** If no entry in memory is a write, the one before them stands in for it. */
function lastWriteOf(log: RaftLog): LogPosition {
  let index = log.lastIndex;
  while (index > log.offset && !isWrite(log.entry(index))) index--;
  return { term: log.term(index), index };
}

function isWrite({ type, data }: Entry): boolean {
  return type === EntryType.NORMAL && data.length > 0 && !UPKEEP.has(readEntry(data).operation);
}
