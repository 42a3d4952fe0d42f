/**
 * `failover_etcd` changes each member's program from etcd and back, while leaders are moved, frozen
 * and killed. Calls may fail there, but no write may be lost, and no request may be in the WAL twice.
 */
import { delay } from "../../harness/until.ts";
import { Cluster } from "../cluster/cluster.ts";
import type { Member } from "../cluster/member.ts";
import type { Case, Context } from "../context.ts";
import { grpc } from "../failover/callers.ts";
import { Load, type Pipeline } from "../failover/load.ts";
import { expectNoRepeatedEntry, successorOf, whileFrozen } from "../failover/operator.ts";
import { deletion, lease, transaction } from "../failover/scripts.ts";

const PAUSE_MS = 15;
/** It continues while its lost writes wait for the request timeout. */
export const PIPELINE: Pipeline = { pauseMs: PAUSE_MS, openCountMax: 2000, isOrdered: false };
/** Between two transfers, and before a fault, so that writes are on their way to the leader again. */
const STEP_MS = 150;
/** A member that was away catches up from the log, so every WAL stays complete. */
export const LONG_LOG = ["--snapshot-count", "1000000", "--snapshot-catchup-entries", "1000000"];

export const failoverBesideEtcd: Case = {
  name: "failover_etcd",
  about: "members change from etcd and back while leaders move, die and freeze: no write is lost or applied twice",
  isTimed: true,
  run: upAndBack,
};

/** Calls may fail here, because etcd cannot tell a member that a write was not applied. */
async function upAndBack(context: Context): Promise<string> {
  const cluster = await Cluster.start(context, ["etcd", "etcd", "etcd"], { flags: LONG_LOG });
  const load = new Load();
  for (const { name, url } of cluster.members) {
    load.pipeline(name, grpc({ url }), PIPELINE);
    for (const script of [transaction, deletion, lease]) load.repeat(name, grpc({ url }), script, PAUSE_MS);
  }
  await load.during(async () => {
    for (const [kind, signal] of [["subject", "SIGTERM"], ["etcd", "SIGKILL"]] as const) {
      for (const member of cluster.members) {
        // The member leads when it stops, so its peers still have writes for it when the other program starts.
        await lead(cluster, member);
        await member.stop(signal);
        member.kind = kind;
        await cluster.restart(member);
        if (cluster.members.some((each) => each.kind !== kind)) await disturb(cluster);
      }
    }
  });
  const leader = await cluster.leader();
  await load.verify(grpc({ url: leader.url }), context.directory);
  await cluster.compare();
  await expectNoRepeatedEntry(leader);
  const failedCount = load.calls.filter(({ error }) => error !== undefined).length;
  return `${load.calls.length} calls, ${failedCount} failed`;
}

/** Moves the leadership between all members in both directions. Then it freezes and kills a leader of each program. */
async function disturb(cluster: Cluster): Promise<void> {
  const { members } = cluster;
  for (const n of [0, 1, 2, 0, 2, 1, 0]) await lead(cluster, members[n]);
  for (const [member] of Map.groupBy(members, ({ kind }) => kind).values()) {
    await lead(cluster, member);
    await whileFrozen(member, () => successorOf(cluster, member));
    await lead(cluster, member);
    await member.stop("SIGKILL");
    await cluster.restart(member);
  }
}

async function lead(cluster: Cluster, member: Member): Promise<void> {
  await cluster.moveLeader(member);
  await delay(STEP_MS);
}
