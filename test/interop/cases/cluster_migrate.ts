import { delay, until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import type { Case, Context } from "../context.ts";
import { goProgram, programPath } from "../tools.ts";
import { Cluster, SETTLING } from "../cluster/cluster.ts";
import type { Kind, Member } from "../cluster/member.ts";
import { Traffic } from "../cluster/traffic.ts";

const CALM_MS = 300;
/** With these flags, each program finds snapshots and truncated WALs that the other has written. */
const FLAGS = ["--snapshot-count", "200", "--snapshot-catchup-entries", "20"];

export const clusterMigrate: Case = {
  name: "cluster_migrate",
  about: "a cluster of etcd 3.6 moves to the server under test member by member, and back to 3.7 and 3.6, under load",
  needs: [goProgram("etcd-3.6")],
  run: migrate,
};

/** The cluster version stays 3.6 until the last etcd 3.6 has left, and until then any member can return to etcd 3.6. */
async function migrate(context: Context): Promise<string> {
  const cluster = await Cluster.start(context, ["etcd-3.6", "etcd-3.6", "etcd-3.6"], { flags: FLAGS });
  const traffic = await Traffic.start(context, cluster);
  const [a, b, c] = cluster.members as [Member, Member, Member];
  await exchange(cluster, a, "subject");
  await exchange(cluster, b, "subject");
  await cluster.moveLeader(a);
  await exchange(cluster, b, "etcd-3.6");
  await expectClusterVersion(cluster, "3.6.0");
  for (const member of [b, c]) await exchange(cluster, member, "subject");
  await expectClusterVersion(cluster, "3.7.0");
  for (const kind of ["etcd", "subject"] as const) await exchange(cluster, a, kind);
  // The cluster is downgraded to etcd 3.6 by the operator's procedure.
  await executeOrThrow(programPath("etcdctl"), ["--endpoints", a.endpoint, "downgrade", "enable", "3.6"]);
  await expectClusterVersion(cluster, "3.6.0");
  for (const member of cluster.members) await exchange(cluster, member, "etcd-3.6");
  await expectClusterVersion(cluster, "3.6.0");
  return await traffic.judge();
}

/** etcd is killed, because after SIGTERM it waits 8 s for its watches to end. */
async function exchange(cluster: Cluster, member: Member, kind: Kind): Promise<void> {
  await member.stop(member.kind === "subject" ? "SIGTERM" : "SIGKILL");
  member.kind = kind;
  await cluster.restart(member);
  await cluster.compare();
  await delay(CALM_MS);
}

async function expectClusterVersion(cluster: Cluster, version: string): Promise<void> {
  for (const member of cluster.members) {
    await until(
      async () => {
        const answer = await fetch(`${member.url}/version`);
        return (await answer.json() as { etcdcluster: string }).etcdcluster === version;
      },
      `${member} is in a cluster of version ${version}`,
      SETTLING,
    );
  }
}
