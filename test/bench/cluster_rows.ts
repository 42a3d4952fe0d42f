/** The rows of three members on one machine: what agreeing costs, what the loss of a leader costs, and a member that joins. */
import { delay } from "../harness/until.ts";
import type { Server } from "../interop/process.ts";
import { execute } from "../processes/execute.ts";
import type { Cluster } from "./cluster.ts";
import {
  atLeast,
  atMost,
  type Bar,
  type ClusterGroup,
  cpu,
  type FigureDefinition,
  latency,
  type Row,
  type Scale,
  throughput,
} from "./definitions.ts";
import { benchmark, cpuMicroseconds, type Figures, load, memory, perSecond, type Target, withCpu } from "./measure.ts";
import { BURST_CLIENTS, watchDelivery } from "./member_rows.ts";

const totalCpu = (bar?: Bar): FigureDefinition => ({ ...cpu(bar), title: "CPU of all three per request" });
const megabytes = (title: string): FigureDefinition => ({ title, unit: "MB", digits: 0 });
const FRESH_FIGURES = {
  throughput: throughput(atLeast(1.8)),
  cpu: totalCpu(atMost(0.5)),
  p99: latency("p99", atMost(1)),
};

export const CLUSTER_ROWS: Row[] = [
  {
    name: "cluster-idle",
    title: "3 idle members, after a load",
    figures: { cpu: { title: "CPU of all three per second", unit: "ms", digits: 1, bar: atMost(1) } },
  },
  { name: "cluster-fresh", title: "3 fresh members: their first 20,000 puts", figures: FRESH_FIGURES },
  {
    name: "cluster-put",
    title: "3 members: put, 256 B, 100 clients on all of them",
    figures: {
      throughput: throughput(atLeast(2.8)),
      cpu: totalCpu(atMost(0.28)),
      p99: latency("p99"),
      leader: megabytes("RSS of the leader"),
      follower: megabytes("RSS of the larger follower"),
      sent: { title: "bytes between members per user byte", unit: "", digits: 2 },
    },
  },
  {
    name: "cluster-put-leader",
    title: "the same, all of them on the leader",
    figures: { throughput: throughput(atLeast(1.5)), cpu: totalCpu(atMost(0.5)), p99: latency("p99") },
  },
  {
    name: "cluster-put-one",
    title: "3 members: put, 1 client on the leader",
    figures: { p50: latency("p50", atMost(1)), p99: latency("p99"), cpu: totalCpu() },
  },
  {
    name: "cluster-range",
    title: "3 members: linearizable range, 100 clients on all",
    figures: { throughput: throughput(atLeast(2)), cpu: totalCpu(atMost(0.25)), p99: latency("p99") },
  },
  { name: "cluster-tls-fresh", title: "3 fresh members, mTLS: their first 20,000 puts", figures: FRESH_FIGURES },
  {
    name: "cluster-tls-put",
    title: "3 members, mTLS: put, 256 B, 100 clients on all",
    figures: { throughput: throughput(atLeast(1.5)), cpu: totalCpu(), p99: latency("p99") },
  },
  {
    name: "cluster-tls-put-one",
    title: "3 members, mTLS: put, 1 client on the leader",
    figures: { p50: latency("p50", atMost(0.6)), p99: latency("p99", atMost(1)), cpu: totalCpu() },
  },
  {
    name: "cluster-tls-range",
    title: "3 members, mTLS: linearizable range, 100 clients",
    figures: { throughput: throughput(atLeast(1.3)), cpu: totalCpu(), p99: latency("p99") },
  },
  {
    name: "cluster-txn",
    title: "3 members: txn, 100 clients on the leader",
    figures: { throughput: throughput(), cpu: totalCpu(), p99: latency("p99") },
  },
  {
    name: "cluster-burst",
    title: "3 members: 5,000 puts at once on one connection",
    figures: { throughput: throughput(), cpu: totalCpu() },
  },
  {
    name: "cluster-watch",
    title: "3 members: 10,000 watchers on a follower, 200 puts/s",
    figures: {
      p99: latency("delivery p99"),
      p50: latency("delivery p50"),
      efficiency: { title: "events per CPU second of all", unit: "", digits: 0 },
    },
  },
  {
    name: "cluster-kill",
    title: "3 members: kill -9 of the leader",
    figures: {
      gap: latency("without a leader, median", atMost(1)),
      longest: { ...latency("without a leader, maximum", atMost(1)), isWorst: true },
    },
  },
  {
    name: "cluster-join",
    title: "keys of 32 B + 256 B, a 4th member joins",
    figures: {
      time: { title: "until it has caught up", unit: "s", digits: 2, bar: atMost(1 / 1.5) },
      read: { title: "until its first linearizable read", unit: "s", digits: 2 },
      rss: megabytes("leader's RSS grows by"),
      anonymous: megabytes("leader's RssAnon grows by"),
      put: latency("longest put meanwhile"),
    },
  },
];

const CLIENTS = ["--clients", "100", "--conns", "10"];
const ONE_CLIENT = ["--clients", "1", "--conns", "1"];
const KEY_SIZE = 8;
const VALUE_SIZE = 256;
const KEY_SPACE = 100_000;
const PUT_SHAPE = [
  ...["put", "--key-size", String(KEY_SIZE)],
  ...["--val-size", String(VALUE_SIZE), "--key-space-size", String(KEY_SPACE)],
];

export const CLUSTER_GROUPS: ClusterGroup[] = [
  {
    rows: [
      "cluster-put",
      "cluster-fresh",
      "cluster-put-leader",
      "cluster-put-one",
      "cluster-range",
      "cluster-txn",
      "cluster-burst",
      "cluster-watch",
      "cluster-idle",
    ],
    rounds: (scale) => scale.rounds,
    runOnCluster: underLoad,
  },
  {
    rows: ["cluster-tls-put", "cluster-tls-fresh", "cluster-tls-put-one", "cluster-tls-range"],
    isSecure: true,
    rounds: (scale) => scale.rounds,
    runOnCluster: underSecureLoad,
  },
  {
    rows: ["cluster-kill"],
    rounds: (scale) => scale.killRounds,
    async runOnCluster(cluster, scale) {
      const kills: Figures[] = [];
      for (let kill = 0; kill < scale.killsPerRound; kill++) kills.push(await killLeader(cluster));
      return { "cluster-kill": kills };
    },
  },
  {
    rows: ["cluster-join"],
    rounds: () => 1,
    runOnCluster: async (cluster, scale) => ({ "cluster-join": await joinCluster(cluster, scale) }),
  },
];

/** Includes the full garbage collection that follows a load, and the JIT compiler's work on the idle path. */
async function idle({ members }: Cluster, { idleSeconds }: Scale): Promise<Figures> {
  const used = () => members.reduce((sum, { pid }) => sum + cpuMicroseconds(pid), 0);
  await delay(SETTLE_MS);
  return { cpu: await perSecond(used, () => delay(idleSeconds * 1000)) / 1000 };
}

async function underLoad(
  cluster: Cluster,
  scale: Scale,
  wanted: (row: string) => boolean,
): Promise<Record<string, Figures>> {
  const figures: Record<string, Figures> = {};
  const leader = await cluster.leader();
  const followers = cluster.members.filter((member) => member !== leader);
  // The tool spreads its connections over the endpoints in turn: the leader, first in both clusters, has one more.
  const all: Target = { endpoint: [leader, ...followers].map((member) => member.endpoint).join(",") };
  const measured = (target: Target, count: number, args: string[]) =>
    withCpu(cluster.members, count, () => benchmark(target, [...args, "--total", String(count)]));
  figures["cluster-fresh"] = await measured(all, scale.warmUpTotal, [...CLIENTS, ...PUT_SHAPE]);
  if (wanted("cluster-put")) {
    const before = await sentBytes(cluster);
    const puts = await measured(all, scale.putTotal, [...CLIENTS, ...PUT_SHAPE]);
    const userBytes = scale.putTotal * (KEY_SIZE + VALUE_SIZE);
    const after = await sentBytes(cluster);
    figures["cluster-put"] = {
      ...puts,
      leader: memory(leader.pid).rssMegabytes,
      follower: Math.max(...followers.map((member) => memory(member.pid).rssMegabytes)),
      ...(before !== undefined && after !== undefined && { sent: (after - before) / userBytes }),
    };
  }
  if (wanted("cluster-put-leader")) {
    figures["cluster-put-leader"] = await measured(leader, scale.putTotal, [...CLIENTS, ...PUT_SHAPE]);
  }
  if (wanted("cluster-put-one")) {
    const single = [...ONE_CLIENT, ...PUT_SHAPE];
    figures["cluster-put-one"] = await measured(leader, scale.singleTotal, single);
  }
  if (wanted("cluster-range")) {
    figures["cluster-range"] = await measured(all, scale.rangeTotal, await rangeOfOneKey(leader));
  }
  if (wanted("cluster-txn")) {
    const shape = ["--val-size", String(VALUE_SIZE), "--key-space-size", String(KEY_SPACE)];
    figures["cluster-txn"] = await withCpu(cluster.members, scale.putTotal, async () => {
      const { perSecond, p99Ms } = await load(leader, "txn", [...CLIENTS, ...shape, "--total", String(scale.putTotal)]);
      return { throughput: perSecond, p99: p99Ms };
    });
  }
  if (wanted("cluster-burst")) {
    figures["cluster-burst"] = await measured(leader, scale.putTotal, [...BURST_CLIENTS, ...PUT_SHAPE]);
  }
  if (wanted("cluster-watch")) figures["cluster-watch"] = await watchDelivery(followers[0]!, cluster.members, scale);
  if (wanted("cluster-idle")) figures["cluster-idle"] = await idle(cluster, scale);
  if (await cluster.leader() !== leader) throw new Error("the leader changed while the cluster was measured");
  return figures;
}

async function underSecureLoad(cluster: Cluster, scale: Scale): Promise<Record<string, Figures>> {
  const leader = await cluster.leader();
  const all = [leader, ...cluster.members.filter((member) => member !== leader)];
  const measured = (members: Server[], count: number, args: string[]) => {
    const endpoint = members.map((member) => cluster.secureEndpoint(member)).join(",");
    const flags = [...cluster.clientTlsFlags, ...args, "--total", String(count)];
    return withCpu(cluster.members, count, () => benchmark({ endpoint }, flags));
  };
  return {
    "cluster-tls-fresh": await measured(all, scale.warmUpTotal, [...CLIENTS, ...PUT_SHAPE]),
    "cluster-tls-put": await measured(all, scale.putTotal, [...CLIENTS, ...PUT_SHAPE]),
    "cluster-tls-put-one": await measured([leader], scale.singleTotal, [...ONE_CLIENT, ...PUT_SHAPE]),
    "cluster-tls-range": await measured(all, scale.rangeTotal, await rangeOfOneKey(leader)),
  };
}

/** Writes a key, since those of etcd's tool are random bytes, and returns the tool's arguments for reading it. */
async function rangeOfOneKey(leader: Server): Promise<string[]> {
  await load(leader, "put", [...ONE_CLIENT, "--total", "1", "--keys", "sequential", "--key-size", String(KEY_SIZE)]);
  return [...CLIENTS, "range", "0".repeat(KEY_SIZE), "--consistency", "l"];
}

/** As a server counts them, where it does: what its messages hold, without what HTTP adds. */
async function sentBytes(cluster: Cluster): Promise<number | undefined> {
  let sum: number | undefined;
  for (const member of cluster.members) {
    const { stdout } = await execute("curl", ["--silent", "--max-time", "5", `${member.url}/metrics`]);
    for (const found of stdout.matchAll(/^etcd_network_peer_sent_bytes_total\{[^}]*\} ([\d.e+]+)$/gm)) {
      sum = (sum ?? 0) + Number(found[1]);
    }
  }
  return sum;
}

/** A member that has just come back may not be connected to everybody yet. */
const RECONNECT_MS = 1_000;

async function killLeader(cluster: Cluster): Promise<Figures> {
  await delay(RECONNECT_MS);
  const leader = await cluster.leader();
  const survivors = cluster.members.filter((member) => member !== leader).map((member) => member.endpoint);
  const { maxMs } = await load({ endpoint: survivors.join(",") }, "leaderless", ["--pid", String(leader.pid)]);
  await leader.restart();
  return { gap: maxMs, longest: maxMs };
}

const JOIN_KEY_SIZE = 32;
const MEMORY_POLL_MS = 50;

async function joinCluster(cluster: Cluster, scale: Scale): Promise<Figures> {
  const leader = await cluster.leader();
  await benchmark(leader, [
    ...CLIENTS,
    ...["put", "--key-size", String(JOIN_KEY_SIZE), "--val-size", String(VALUE_SIZE), "--sequential-keys"],
    ...["--key-space-size", String(scale.largeKeys), "--total", String(scale.largeKeys)],
  ]);
  await delay(SETTLE_MS);
  const before = memory(leader.pid);
  const figures: Figures = { rss: 0, anonymous: 0 };
  const poll = setInterval(() => {
    const now = memory(leader.pid);
    figures["rss"] = Math.max(figures["rss"]!, now.rssMegabytes - before.rssMegabytes);
    figures["anonymous"] = Math.max(figures["anonymous"]!, now.anonymousMegabytes - before.anonymousMegabytes);
  }, MEMORY_POLL_MS);
  try {
    let hasJoined = false;
    const joined = timeToJoin(cluster, leader).finally(() => hasJoined = true);
    const put = await longestPutMs(leader, () => hasJoined);
    return { ...(await joined), ...figures, put };
  } finally {
    clearInterval(poll);
  }
}

/** Long enough for what a load has left behind to be collected or flushed. */
const SETTLE_MS = 3_000;

/** Seconds from the request to add it. */
async function timeToJoin(cluster: Cluster, leader: Server): Promise<Figures> {
  const beganMs = Date.now();
  const member = await cluster.add();
  const started = member.start();
  const [caughtUp] = await Promise.all([
    load(member, "caught-up", ["--with", leader.endpoint, "--timeout", `${JOIN_SECONDS_MAX}s`]),
    started,
  ]);
  return { time: (caughtUp.readyUnixMs! - beganMs) / 1000, read: (Date.now() - beganMs) / 1000 };
}

const JOIN_SECONDS_MAX = 300;

const PUT_RATE = 200;

/** Puts at a fixed rate, a second at a time, until it is over. */
async function longestPutMs(leader: Server, isOver: () => boolean): Promise<number> {
  let longest = 0;
  while (!isOver()) {
    const puts = await load(leader, "put", [
      ...["--rate", String(PUT_RATE), "--duration", "1s", "--clients", "100", "--conns", "2"],
      ...["--key-size", String(JOIN_KEY_SIZE), "--val-size", String(VALUE_SIZE)],
    ]);
    longest = Math.max(longest, puts.maxMs);
  }
  return longest;
}
