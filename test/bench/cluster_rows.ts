/** The rows of three members on one machine: what replication costs, in cleartext and with mTLS. */
import { delay } from "../harness/until.ts";
import { clientTlsFlags } from "../interop/cluster/certificates.ts";
import type { Cluster } from "../interop/cluster/cluster.ts";
import type { Member } from "../interop/cluster/member.ts";
import { execute } from "../processes/execute.ts";
import { agreedLeader } from "./cluster.ts";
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
    name: "cluster-put-one",
    title: "3 members: put, 1 client on the leader",
    figures: { p50: latency("p50", atMost(1)), p99: latency("p99"), cpu: totalCpu() },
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
];

const CLIENTS = ["--clients", "100", "--conns", "10"];
const ONE_CLIENT = ["--clients", "1", "--conns", "1"];
const KEY_SIZE = 8;
const VALUE_SIZE = 256;
const KEY_SPACE = 100_000;
/** This is long enough for the garbage collection and the flushes that follow a load. */
const SETTLE_MS = 3_000;
const PUT_SHAPE = [
  ...["put", "--key-size", String(KEY_SIZE)],
  ...["--val-size", String(VALUE_SIZE), "--key-space-size", String(KEY_SPACE)],
];

export const CLUSTER_GROUPS: ClusterGroup[] = [
  {
    rows: ["cluster-put", "cluster-fresh", "cluster-put-one", "cluster-idle"],
    rounds: (scale) => scale.rounds,
    runOnCluster: underLoad,
  },
  {
    rows: ["cluster-tls-put", "cluster-tls-fresh", "cluster-tls-put-one", "cluster-tls-range"],
    isSecure: true,
    rounds: (scale) => scale.rounds,
    runOnCluster: underSecureLoad,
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
  const leader = await agreedLeader(cluster);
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
  if (wanted("cluster-put-one")) {
    const single = [...ONE_CLIENT, ...PUT_SHAPE];
    figures["cluster-put-one"] = await measured(leader, scale.singleTotal, single);
  }
  if (wanted("cluster-idle")) figures["cluster-idle"] = await idle(cluster, scale);
  if (await agreedLeader(cluster) !== leader) throw new Error("the leader changed while the cluster was measured");
  return figures;
}

async function underSecureLoad(cluster: Cluster, scale: Scale): Promise<Record<string, Figures>> {
  const leader = await agreedLeader(cluster);
  const all = [leader, ...cluster.members.filter((member) => member !== leader)];
  const measured = (members: Member[], count: number, args: string[]) => {
    const endpoint = members.map((member) => member.secureUrl).join(",");
    const flags = [...clientTlsFlags(cluster.directory), ...args, "--total", String(count)];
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
async function rangeOfOneKey(leader: Member): Promise<string[]> {
  await load(leader, "put", [...ONE_CLIENT, "--total", "1", "--keys", "sequential", "--key-size", String(KEY_SIZE)]);
  return [...CLIENTS, "range", "0".repeat(KEY_SIZE), "--consistency", "l"];
}

/**
 * The bytes of peer messages as the servers count them, without HTTP's overhead. Undefined if they do not count them.
 */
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
