import { create, toBinary } from "@bufbuild/protobuf";
import { utf8 } from "../../base/bytes.ts";
import { ConfChangeSchema, type ConfChangeType } from "../../gen/raftpb/raft_pb.ts";
import { ChangeType, idText, memberJson, type Membership, promotionJson } from "../../cluster/membership/mod.ts";
import { type Entry, EntryType } from "../../cluster/raft/mod.ts";
import { type DataDirectory, DataDirectoryError } from "../../storage/data_directory.ts";
import type { Disk } from "../../io/disk.ts";
import { readQuarantine } from "../integrity/mod.ts";

/** Rejects with DataDirectoryError if the member is in quarantine. Without peers, its data could never be verified. */
export async function refuseQuarantined(disk: Disk, { snapshots, database }: DataDirectory): Promise<void> {
  if ((await readQuarantine(disk, snapshots.path)).isOver) return;
  throw new DataDirectoryError(
    "--force-new-cluster is refused: this member is in quarantine because its data differs from that of the majority, " +
      "or is damaged. Force the new cluster from another member, or restore a backup. To use this data anyway, run " +
      `"keelson snapshot restore ${database.path} --skip-hash-check --initial-cluster-token NEW_TOKEN"`,
  );
}

/**
 * Returns the entries after `last` that make this member the only one (`--force-new-cluster`). As in etcd, there is one
 * removal for each other member. If this member is not a voter, an entry that makes it one comes first, since there
 * must always be a voter. Throws DataDirectoryError if this member was removed.
 */
export function entriesOfLoneMember(
  memberId: bigint,
  membership: Membership,
  peerUrls: readonly string[],
  last: { readonly term: number; readonly index: number },
): Entry[] {
  if (membership.isRemoved(memberId)) {
    throw new DataDirectoryError(
      `member ${
        idText(memberId)
      } was removed from its cluster, and a removed member never comes back; make a cluster of ` +
        "this data with a snapshot of it (etcdutl snapshot restore member/snap/db --skip-hash-check --initial-cluster-token NEW_TOKEN)",
    );
  }
  const changes: Uint8Array[] = [];
  const own = membership.get(memberId);
  if (own === undefined) {
    const member = { id: memberId, name: "", peerUrls, clientUrls: [], isLearner: false };
    changes.push(encodeChange(ChangeType.ADD_NODE, memberId, memberJson(member)));
  } else if (own.isLearner) {
    changes.push(encodeChange(ChangeType.ADD_NODE, memberId, promotionJson(memberId)));
  }
  for (const { id } of membership.list()) {
    if (id !== memberId) changes.push(encodeChange(ChangeType.REMOVE_NODE, id, ""));
  }
  return changes.map((data, i) => ({
    term: last.term,
    index: last.index + 1 + i,
    type: EntryType.CONF_CHANGE,
    data,
  }));
}

function encodeChange(type: number, nodeId: bigint, context: string): Uint8Array {
  const change = { type: type as ConfChangeType, nodeId, context: utf8(context) };
  return toBinary(ConfChangeSchema, create(ConfChangeSchema, change));
}
