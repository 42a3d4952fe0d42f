/**
 * Builds `OpenedData`, which describes a member's incarnation (the bootstrap or restore that its data comes from) and
 * its log. It is available from before the first contact with a peer until the member stops.
 */
import { Floor, hasServed, idFromText, idText, type OpenedData } from "../../cluster/membership/mod.ts";
import { EntryType } from "../../cluster/raft/mod.ts";
import type { Common, MemberOptions } from "../common/mod.ts";
import type { FailoverFile } from "./failover_file.ts";
import { IncarnationFile } from "./incarnation_file.ts";

const MARK_SIZE = 8;

export interface OpenedDataParts extends Pick<Common, "clusterId" | "raft" | "keyspace" | "membership"> {
  readonly dataDirectory: string;
  readonly failover: FailoverFile;
  /**
   * Whether a WAL existed, even from an interrupted first start. Peers may then already know this member's mark, the
   * random value that identifies the bootstrap or restore of its data.
   */
  readonly hadWal: boolean;
}

/**
 * Opens the incarnation file. An initial member generates its random mark here, whichever program bootstrapped or
 * restored its data. Rejects with DiskError.
 */
export async function openData({ disk, entropy, clock }: MemberOptions, parts: OpenedDataParts): Promise<OpenedData> {
  const { dataDirectory, clusterId, raft, keyspace, membership, failover } = parts;
  const file = await IncarnationFile.open(disk, dataDirectory, idText(clusterId));
  // Without a WAL, an existing file is left over from a deleted member, and does not describe this one.
  if (!parts.hadWal) {
    await file.update(({ history }) => ({
      history: { ...history, marks: {}, ancestors: [] },
      supersededBy: undefined,
      hold: undefined,
    }));
  }
  const memberId = idText(raft.id);
  // This excludes a joining member, which either has no entry yet or has seen a leader's term.
  const isInitial = raft.log.lastIndex > 0 && raft.term > 0 && !hasServed(raft.term);
  if (isInitial && file.record.history.marks[memberId] === undefined) {
    const mark = entropy.fill(new Uint8Array(MARK_SIZE)).toHex();
    const { revision } = keyspace.store;
    const memberIds = membership.list().map(({ id }) => idText(id));
    // Data that already has revisions was restored. etcdutl does not record the source cluster, so assume that it had
    // the same member IDs, as it does if the restore used the original command line.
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
    failover: {
      current: () => failover.summarize(raft.commitIndex).log,
      expectSnapshot: (ranges) => failover.expectSnapshot(ranges),
      save: () => failover.save(raft.commitIndex),
      saveNewTerm: () => failover.saveNewTerm(raft.commitIndex),
    },
    floor: new Floor(),
    forkedPeers: new Set(),
    standing: () => ({
      ...file.record,
      memberId,
      term: raft.term,
      last: { term: raft.log.lastTerm, index: raft.log.lastIndex },
      ...failover.summarize(raft.commitIndex),
      appliedIndex: raft.appliedIndex,
      revision: keyspace.store.revision,
      members: membership.list().map(({ id, name, peerUrls, isLearner }) => (
        { id: idText(id), name, peerUrls, isLearner }
      )),
      isChanging: raft.log.slice(Math.max(raft.appliedIndex, raft.log.offset), raft.log.lastIndex)
        .some(({ type }) => type !== EntryType.NORMAL),
    }),
    acknowledgedBy: (id) =>
      raft.role === "leader" ? raft.progress.members.find((one) => one.id === idFromText(id))?.match : undefined,
  };
}
