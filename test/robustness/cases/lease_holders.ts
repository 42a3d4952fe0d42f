/** What becomes of a lease when its holder dies, pauses or is cut off, and when the leader that counts its time is lost. */
import { join } from "node:path";
import { connect } from "../../../src/client/grpc/mod.ts";
import type { Client } from "../../../src/client/mod.ts";
import { KV, Lease } from "../../../src/client/messages/mod.ts";
import { delay, until, within } from "../../harness/until.ts";
import { Process } from "../../processes/process.ts";
import { Cluster, CLUSTER_SIZE } from "../cluster/cluster.ts";
import { LocalNetwork } from "../cluster/local_network.ts";
import { type Case, check, type Context } from "../context.ts";

const TTL_SECONDS = 3;
/** Renewals come in thirds of the time, and this machine may be busy. */
const AT_LEAST_MS = TTL_SECONDS * 1000 / 3;
const ENDS_WITHIN_MS = 30_000;

export const leaseHolders: Case = {
  name: "lease_holders",
  about: "holders of leases killed and paused, the leader killed: keys go when the time is over, never before",
  nightly: "limits on latency or memory need a quiet machine",
  async run(context) {
    const cluster = new Cluster(context, new LocalNetwork(context, CLUSTER_SIZE));
    await cluster.start();
    const client = connect(cluster.endpoints);
    context.onEnd(() => client.close());

    const [killed, paused] = await Promise.all([
      hold(context, cluster, client, "killed"),
      hold(context, cluster, client, "paused"),
    ]);
    const [killedMs, pausedMs] = await Promise.all([
      untilGone(client, killed, "SIGKILL"),
      untilGone(client, paused, "SIGSTOP"),
    ]);
    // It learns that it has lost the lease as soon as it runs again.
    paused.process.signal("SIGCONT");
    const { code } = await within(ENDS_WITHIN_MS, paused.process.end);
    check(
      code === 0 && /expired or revoked/.test(paused.process.log()),
      `the paused holder says: ${paused.process.log()}`,
    );

    const keptMs = await loseLeader(cluster, client);
    await loseMajority(cluster, client);
    return `keys lived on for ${killedMs} ms after a kill, ${pausedMs} ms after a pause, ${keptMs} ms when the leader was lost`;
  },
};

interface Holder {
  readonly key: string;
  readonly process: Process;
}

/** A program that keeps a lease alive, on which a key hangs. */
async function hold(context: Context, cluster: Cluster, client: Client, key: string): Promise<Holder> {
  const id = await grant(client, key);
  const args = ["lease", "keep-alive", id.toString(16), "--endpoints", cluster.endpoints.join(",")];
  const process = new Process(join(context.directory, `${key}.log`)).launch([...context.settings.subject, ...args]);
  context.onEnd(() => process.signal("SIGKILL"));
  await delay(TTL_SECONDS * 1500);
  check(await client.get(key) !== undefined, "a lease ended although it was renewed");
  return { key, process };
}

async function grant(client: Client, key: string): Promise<bigint> {
  const { ID } = await client.call(Lease.grant, { TTL: BigInt(TTL_SECONDS) });
  await client.call(KV.put, { key: new TextEncoder().encode(key), lease: ID });
  return ID;
}

async function untilGone(client: Client, { key, process }: Holder, signal: NodeJS.Signals): Promise<number> {
  process.signal(signal);
  const ms = await lifeOf(client, key);
  check(ms >= AT_LEAST_MS, `the key went ${ms} ms after ${signal}, before its time was over`);
  return ms;
}

/** The leader is killed when half of the time is over: the next one begins it again. */
async function loseLeader(cluster: Cluster, client: Client): Promise<number> {
  await grant(client, "orphan");
  await delay(TTL_SECONDS * 500);
  await cluster.kill(await cluster.untilLeader());
  const ms = await lifeOf(client, "orphan");
  check(ms >= TTL_SECONDS * 1000, `the key went ${ms} ms after the leader, which had counted half of its time`);
  return ms;
}

/** One member is gone already. The last one cannot end leases, since nothing can be written. */
async function loseMajority(cluster: Cluster, client: Client): Promise<void> {
  await grant(client, "frozen");
  const [, last] = [...cluster.members.keys()].filter((member) => cluster.members[member]!.isRunning);
  await cluster.kill(...cluster.members.keys().filter((member) => member !== last));
  await delay(TTL_SECONDS * 2000);
  const lone = connect(cluster.members[last!]!.endpoint);
  check(await lone.get("frozen", { isSerializable: true }) !== undefined, "a lease ended without a majority");
  lone.close();
}

async function lifeOf(client: Client, key: string): Promise<number> {
  const beganMs = performance.now();
  const isGone = async () => await client.get(key) === undefined;
  await until(isGone, `${key} is deleted`, { timeoutMs: ENDS_WITHIN_MS, pollMs: 50 });
  return Math.round(performance.now() - beganMs);
}
