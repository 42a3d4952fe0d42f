/** Election timeouts that are too short, or too long, for what happens to a leader. */
import { connect } from "../../../src/client/grpc/mod.ts";
import { delay } from "../../harness/until.ts";
import { Cluster, CLUSTER_SIZE, statusOf } from "../cluster/cluster.ts";
import { LocalNetwork } from "../cluster/local_network.ts";
import { type Case, check, type Context } from "../context.ts";

/** As long as a leader may stand still on a busy machine, or behind a slow network. */
const PAUSE_MS = 1000;
const SHORT_MS = 100;
const LONG_MS = 5000;

export const clusterTimeouts: Case = {
  name: "cluster_timeouts",
  about:
    "a leader stands still for a second: with short election timeouts it is replaced, with long ones all wait for it",
  nightly: "waits for many elections and timeouts",
  async run(context) {
    const short = await pauseLeader(context, "short", SHORT_MS);
    check(short.terms > 0, `nobody replaced the leader, with an election timeout of ${SHORT_MS} ms`);
    const long = await pauseLeader(context, "long", LONG_MS);
    check(long.terms === 0, `the leader was replaced, with an election timeout of ${LONG_MS} ms`);
    check(long.silenceMs >= PAUSE_MS / 2, `a write took ${long.silenceMs} ms while the leader stood still`);
    return `${short.terms} elections with ${SHORT_MS} ms, none with ${LONG_MS} ms, where a write took ${long.silenceMs} ms`;
  },
};

/** Returns how far the term has grown, and how long a write took that was asked for meanwhile. */
async function pauseLeader(context: Context, name: string, timeoutMs: number) {
  const flags = ["--election-timeout", String(timeoutMs), "--heartbeat-interval", String(timeoutMs / 10)];
  const cluster = new Cluster(context, new LocalNetwork(context, CLUSTER_SIZE), { name, flags });
  await cluster.start();
  await cluster.works();
  const leader = await cluster.untilLeader();
  const others = cluster.members.filter((_, member) => member !== leader);
  const client = connect(others.map(({ endpoint }) => endpoint));
  const termOf = async () => (await statusOf(others[0]!))?.raftTerm ?? 0n;
  const before = await termOf();
  cluster.members[leader]!.signal("SIGSTOP");
  const beganMs = performance.now();
  const write = client.put("while", "it stands still").then(
    () => Math.round(performance.now() - beganMs),
    () => undefined,
  );
  await delay(PAUSE_MS);
  cluster.members[leader]!.signal("SIGCONT");
  const silenceMs = await write ?? Infinity;
  await cluster.works();
  const terms = Number(await termOf() - before);
  client.close();
  await cluster.kill(...cluster.members.keys());
  return { terms, silenceMs };
}
