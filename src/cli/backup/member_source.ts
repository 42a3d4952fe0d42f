/** Gives the archiver a member's status and database over gRPC. */

import { timeoutSignal } from "../../io/system/clock/mod.ts";
import type { BackupSource } from "../../backup/mod.ts";
import { Cluster, KV, Maintenance, type Member } from "../../client/messages/mod.ts";
import { EtcdError } from "../../client/mod.ts";
import { listsMembers, type Session } from "../../connection/mod.ts";
import { DIGEST_SIZE, SnapshotFile } from "../snapshot_file.ts";

export function memberSource(session: Pick<Session, "caller" | "deadline">): BackupSource {
  const { caller } = session;
  let { transport } = caller;
  let moveCount = 0;
  /**
   * Identifies the current connection, to detect restarts: a member that restarts drops its connections, so the caller
   * reconnects or moves to another transport.
   */
  const connectionOf = (): string => {
    if (transport !== caller.transport) moveCount++;
    transport = caller.transport;
    return `${moveCount} ${transport.connectionCount}`;
  };
  /** A linearizable read, and the connection on which it succeeded. */
  const read = async (signal: AbortSignal): Promise<{ connection: string; members?: readonly Member[] }> => {
    const list = await caller.call(Cluster.memberList, { linearizable: true }, { signal });
    if (listsMembers(list)) return { connection: connectionOf(), members: list.members };
    // A gRPC proxy has served MemberList without contacting the member. So send a linearizable Range, which a proxy
    // always forwards.
    await caller.call(KV.range, { key: Uint8Array.of(0), range_end: Uint8Array.of(0, 0), count_only: true }, {
      signal,
    });
    return { connection: connectionOf() };
  };
  return {
    async status(waitMs) {
      const confirmed = await read(timeoutSignal(waitMs)).catch(() => undefined);
      const signal = confirmed === undefined ? timeoutSignal(Math.max(waitMs, 1000)) : session.deadline().signal!;
      const response = await caller.call(Maintenance.status, {}, { signal });
      const { cluster_id: clusterId, member_id: memberId, revision } = response.header!;
      const connection = connectionOf();
      // A learner refuses linearizable reads, so it is trusted while it has a leader and nothing left to apply.
      const isLearnerCurrent = response.isLearner && response.leader !== 0n &&
        response.raftAppliedIndex >= response.raftIndex;
      return {
        clusterId,
        memberId,
        connection,
        isLeader: response.leader === memberId,
        isCurrent: confirmed?.connection === connection || isLearnerCurrent,
        term: Number(response.raftTerm),
        appliedIndex: Number(response.raftAppliedIndex),
        revision: Number(revision),
        members: confirmed?.members && {
          peerUrls: confirmed.members.flatMap(({ peerURLs }) => peerURLs),
          memberIds: confirmed.members.map(({ ID }) => ID.toString(16)),
        },
        memberNames: Object.fromEntries(confirmed?.members?.map(({ ID, name }) => [ID.toString(16), name]) ?? []),
        databaseSize: Number(response.dbSize),
      };
    },
    async saveDatabase(file) {
      const target = new SnapshotFile(file);
      try {
        for await (
          const { blob, remaining_bytes } of caller.stream(Maintenance.snapshot, {}, { isMaintenance: true })
        ) {
          // Set the final size first, because XFS preallocates up to twice the size of a growing file.
          if (target.size === 0) await file.truncate(blob.length + Number(remaining_bytes) + DIGEST_SIZE);
          await target.add(blob);
        }
      } catch (error) {
        if (!(error instanceof EtcdError) || error.reason !== "PERMISSION_DENIED") throw error;
        throw new Error(`${error.message}: a backup needs a user with the role root (--user)`, { cause: error });
      }
      await target.finish();
    },
  };
}
