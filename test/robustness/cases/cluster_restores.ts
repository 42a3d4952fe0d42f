/** Members that are restored from different snapshots, or of which only some are restored: they do not mix, and lose nothing. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { bytes, Client, prefixEnd } from "../../processes/client.ts";
import { type Case, check, type Context } from "../context.ts";
import { Cluster, CLUSTER_SIZE, probe } from "../cluster/cluster.ts";
import { LocalNetwork } from "../cluster/local_network.ts";
import type { Server } from "../server.ts";
import { until } from "../../harness/until.ts";
import { Tool } from "../tool.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { AlarmType, Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";

const PREFIX = "/precious/";
const OLDER_KEY_COUNT = 20;
const NEWER_KEY_COUNT = 25;

export const clusterRestores: Case = {
  name: "cluster_restores",
  about: "one member restored and two empty, or from an older snapshot: kept apart, CORRUPT is raised, no data is lost",
  nightly: "test/member/integrity has the same rules",
  async run(context) {
    const { older, newer } = await saveSnapshots(context);
    await mistake(context, "one-restored", newer, undefined);
    await mistake(context, "one-ahead", newer, older);
    return "both mistakes were reported, and the cluster served the restored keys once they were corrected";
  },
};

async function saveSnapshots(context: Context): Promise<{ older: string; newer: string }> {
  const server = context.server({ name: "source" });
  await server.start();
  const client = await Client.open(server.port);
  const save = async (from: number, to: number): Promise<string> => {
    for (let i = from; i < to; i++) {
      await client.call(KV.method.put, { key: bytes(`${PREFIX}${i}`), value: bytes("x") });
    }
    const path = join(context.directory, `${to}.db`);
    new Tool(context, ["snapshot", "save", path, "--endpoints", server.endpoint]).succeeds();
    return path;
  };
  const snapshots = { older: await save(0, OLDER_KEY_COUNT), newer: await save(OLDER_KEY_COUNT, NEWER_KEY_COUNT) };
  client.close();
  await server.stop("SIGKILL");
  return snapshots;
}

/** The first member is restored from `right`, and the others from `wrong` or not at all. */
async function mistake(context: Context, name: string, right: string, wrong: string | undefined): Promise<void> {
  const network = new LocalNetwork(context, CLUSTER_SIZE);
  const cluster = new Cluster(context, network, { name });
  const [odd, ...others] = cluster.members as [Server, ...Server[]];
  const initialCluster = cluster.members.map((_, i) => `m${i}=${network.peerUrlOf(i)}`).join(",");
  const restore = (member: Server, snapshot: string): void => {
    const i = cluster.members.indexOf(member);
    rmSync(member.dataDirectory, { recursive: true, force: true });
    new Tool(context, [
      ...["snapshot", "restore", snapshot, "--data-dir", member.dataDirectory, "--name", `m${i}`],
      ...["--initial-cluster", initialCluster, "--initial-cluster-token", name],
      ...["--initial-advertise-peer-urls", network.peerUrlOf(i)],
    ]).succeeds();
  };
  restore(odd, right);
  if (wrong !== undefined) { for (const member of others) restore(member, wrong); }
  for (const member of cluster.members) member.spawn();
  await until(async () => {
    const response = await probe(others[0]!, (client) => client.call(Maintenance.method.alarm, {})).catch(
      () => {},
    );
    return response?.alarms.some(({ alarm }) => alarm === AlarmType.CORRUPT) ?? false;
  }, `${name}: CORRUPT is raised`);
  const hasReason = (member: Server): boolean => member.logLines().some((line) => line.includes("different data"));
  await until(() => cluster.members.every(hasReason), `${name}: every member logs the reason`);
  check(await countKeys(odd) === undefined, `${name}: the member that differs serves reads`);

  // The remedy. The member with the right data keeps running.
  await cluster.kill(1, 2);
  for (const member of others) restore(member, right);
  for (const member of others) member.spawn();
  for (const member of cluster.members) {
    await until(async () => await countKeys(member) === NEWER_KEY_COUNT, `${name}: all restored keys are served`);
  }
  await cluster.works();
  await cluster.kill(0, 1, 2);
}

/** Undefined if the member does not serve. */
async function countKeys(member: Server): Promise<number | undefined> {
  const range = { key: bytes(PREFIX), rangeEnd: prefixEnd(PREFIX), countOnly: true };
  return await probe(member, (client) => client.call(KV.method.range, range))
    .then(({ count }) => Number(count), () => undefined);
}
