/**
 * A follower that was down under steady writes catches up from the leader's WAL. With `--guest` that follower is etcd.
 * KEELSON_CATCH_UP_MB sets the size of the data (at least 100), and KEELSON_CATCH_UP_SECONDS the time for which it is down.
 */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { delay, until } from "../../harness/until.ts";
import { bytes, Client, prefixEnd } from "../../processes/client.ts";
import { type Case, check } from "../context.ts";
import { Cluster, CLUSTER_SIZE, probe, statusOf, withClient } from "../cluster/cluster.ts";
import { LocalNetwork } from "../cluster/local_network.ts";
import {
  compareHashes,
  load,
  PREFIX,
  retry,
  seconds,
  SteadyWriter,
  STEP_MS_MAX,
  timed,
  VALUE_SIZE,
} from "../cluster/steady_load.ts";
import type { Server } from "../server.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";

/** With one segment allowed, only retention keeps what the follower needs. */
const FLAGS = ["--max-wals=1", "--quota-backend-bytes=-1"];

export const clusterCatchUp: Case = {
  name: "cluster_catch_up",
  about: "a follower that was down for 60 s at 4 MB/s catches up from the leader's WAL, without a snapshot",
  release: "takes two minutes",
  isTimed: true,
  async run(context) {
    const keyCount = setting("KEELSON_CATCH_UP_MB", context.settings.isLong ? 1500 : 300, 100) * 1e6 / VALUE_SIZE;
    const downMs = setting("KEELSON_CATCH_UP_SECONDS", 60, 1) * 1000;
    const cluster = new Cluster(context, new LocalNetwork(context, CLUSTER_SIZE), { flags: FLAGS });
    context.onEnd(() => {
      for (const { dataDirectory } of cluster.members) rmSync(dataDirectory, { recursive: true, force: true });
    });
    await cluster.start();
    const follower = cluster.members[0]!;
    await load(await leaderOtherThanFirst(cluster), keyCount);
    const leader = await leaderOtherThanFirst(cluster);
    const writer = new SteadyWriter(await Client.open(leader.port), keyCount);
    context.onEnd(() => void writer.stop());
    await untilCurrent(follower, writer, keyCount);

    await follower.stop("SIGKILL");
    const lineCount = leader.logLines().length;
    await delay(downMs);
    const retained = segmentsOf(leader);
    follower.spawn();
    const tookMs = await timed(() => untilCurrent(follower, writer, keyCount));
    const logged = leader.logLines().slice(lineCount).join("\n");
    check(!logged.includes("sending database snapshot"), "the leader sent a snapshot");
    check(logged.includes("sending entries from the WAL"), "the writes did not outrun the log in the leader's memory");
    await until(() => !segmentsOf(leader).includes(retained[0]!), `${retained[0]} is purged`, {
      timeoutMs: STEP_MS_MAX,
    });
    const written = writer.stop();
    await compareHashes(cluster.members);
    return `served after ${seconds(tookMs)}; the leader had ${retained.length} segments; ${written}`;
  },
};

function setting(name: string, usual: number, least: number): number {
  const value = Number(process.env[name] ?? usual);
  check(Number.isInteger(value) && value >= least, `${name} must be an integer of at least ${least}`);
  return value;
}

/** The first member is the guest, if there is one. */
function leaderOtherThanFirst(cluster: Cluster): Promise<Server> {
  return retry("moving the leader", STEP_MS_MAX, async () => {
    const number = await cluster.untilLeader();
    if (number !== 0) return cluster.members[number]!;
    const targetID = (await statusOf(cluster.members[1]!))?.header?.memberId;
    await withClient(cluster.members[0]!, (client) => client.call(Maintenance.method.moveLeader, { targetID }));
    throw new Error("the first member still led");
  });
}

/** Waits for a linearizable read, and checks it. */
async function untilCurrent(member: Server, writer: SteadyWriter, keyCount: number): Promise<void> {
  const expected = writer.revision;
  const range = { key: bytes(PREFIX), rangeEnd: prefixEnd(PREFIX), countOnly: true };
  const read = () => probe(member, (client) => client.call(KV.method.range, range));
  const { count, header } = await retry("a linearizable read on the follower", STEP_MS_MAX, read);
  check(count === BigInt(keyCount), `the follower has ${count} of ${keyCount} keys`);
  check(header!.revision >= expected, `the follower read at ${header!.revision} after ${expected} was acknowledged`);
}

function segmentsOf({ dataDirectory }: Server): string[] {
  return readdirSync(join(dataDirectory, "member", "wal")).filter((name) => name.endsWith(".wal")).sort();
}
