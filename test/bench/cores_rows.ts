/** Saturated throughput of three members with mTLS and default flags, on machines with emulated cores. */
import { clientTlsFlags } from "../interop/cluster/certificates.ts";
import type { Cluster } from "../interop/cluster/cluster.ts";
import { fill, type Profile, run } from "./api_server.ts";
import { atLeast, type ClusterGroup, cpu, mainThread, type Row, type Scale, throughput } from "./definitions.ts";
import { seeingCores, SlowCores, THREAD_CGROUPS } from "./emulated_cores.ts";
import { etcdctl } from "./etcdctl.ts";
import { benchmark, type Figures, withCpu } from "./measure.ts";

const CORE_COUNTS = [4, 8, 16];
/** Time passes twenty or forty times more slowly for the members, so their timeouts are longer. */
const MEMBER_FLAGS = [
  ...["--heartbeat-interval=500", "--election-timeout=5000"],
  ...["--warning-unary-request-duration=1m", "--warning-apply-duration=1m"],
];

const MANY = ["--conns=99", "--clients=1000"];
const PUT = ["put", "--key-size=8", "--val-size=256", "--key-space-size=100000"];
const WATCHER_COUNT = 990;
const WATCHED_KEY_COUNT = 10;
const PODS: Profile = { nodes: 10, pods: 1000, podSize: 4000, podRate: 1, eventRate: 1 };
const POD_WRITER_COUNT = 300;

interface Work {
  readonly title: string;
  /** Default: all of CORE_COUNTS. */
  readonly coreCounts?: readonly number[];
  measure(cluster: Cluster, scale: Scale): Promise<Figures>;
}

const WORKS: Record<string, Work> = {
  put: { title: "put, 256 B", measure: calls([...MANY, ...PUT]) },
  get: { title: "linearizable get", measure: calls([...MANY, "range", "a"], 3) },
  txn: {
    title: "transaction, 4 KB",
    measure: calls([...MANY, "txn-put", "--key-size=8", "--val-size=4000", "--key-space-size=10000"], 1 / 2),
  },
  few: {
    title: "put, 256 B, one connection to each member",
    coreCounts: [8],
    measure: calls(["--conns=3", "--clients=1000", ...PUT], 1 / 2),
  },
  event: { title: `watch event, ${WATCHER_COUNT} watchers`, coreCounts: [8], measure: events },
  kubernetes: { title: "Kubernetes' pod updates, with their watches", coreCounts: [8], measure: podUpdates },
};

const worksOf = (coreCount: number): [string, Work][] =>
  Object.entries(WORKS).filter(([, { coreCounts }]) => coreCounts?.includes(coreCount) ?? true)
    .map(([name, work]) => [`cores-${coreCount}-${name}`, work]);

export const CORES_ROWS: Row[] = CORE_COUNTS.flatMap((coreCount) =>
  worksOf(coreCount).map(([name, { title }]) => ({
    name,
    title: `${coreCount} emulated cores: ${title}`,
    figures: {
      throughput: throughput(atLeast(coreCount < 16 ? 2 : 1)),
      cpu: cpu(),
      main: { ...mainThread, title: "the three main threads" },
    },
    isOptIn: true,
  }))
);

export const CORES_GROUPS: ClusterGroup[] = CORE_COUNTS.map((coreCount) => ({
  rows: worksOf(coreCount).map(([name]) => name),
  isSecure: true,
  memberFlags: MEMBER_FLAGS,
  memberWrapper: (directory) => seeingCores(coreCount, directory),
  needs: ["apiserver"],
  requirements: [THREAD_CGROUPS],
  rounds: ({ rounds }) => rounds,
  async runOnCluster(cluster, scale, wanted) {
    await etcdctl(cluster.members[0], ["put", "a", "v".repeat(256)]);
    // The warm-up also starts the threads of both programs.
    await WORKS.put.measure(cluster, { ...scale, coresTotal: scale.coresTotal / 4 });
    const rows: Record<string, Figures> = {};
    using _slow = new SlowCores(coreCount, cluster.members.map(({ pid }) => pid));
    for (const [name, { measure }] of worksOf(coreCount)) if (wanted(name)) rows[name] = await measure(cluster, scale);
    return rows;
  },
}));

const endpointsOf = ({ members }: Cluster): string => members.map(({ secureUrl }) => secureUrl).join(",");

/** `factor` makes the loads last about equally long. */
function calls(args: readonly string[], factor = 1): Work["measure"] {
  return (cluster, { coresTotal }) => {
    const count = factor * coresTotal;
    const flags = [...clientTlsFlags(cluster.directory), ...args, `--total=${count}`];
    return withCpu(cluster.members, count, () => benchmark({ endpoint: endpointsOf(cluster) }, flags));
  };
}

/** The CPU times include the creation of the watchers, and the throughput does not. */
function events(cluster: Cluster, { coresTotal }: Scale): Promise<Figures> {
  const putCount = coresTotal / 20;
  const flags = [
    ...[...clientTlsFlags(cluster.directory), "--conns=99", "--clients=99", "watch", "--streams=99"],
    ...[`--watch-per-stream=${WATCHER_COUNT / 99}`, `--watched-key-total=${WATCHED_KEY_COUNT}`, "--sequential-keys"],
    ...[`--key-space-size=${WATCHED_KEY_COUNT}`, `--put-total=${putCount}`, "--put-rate=1000000"],
  ];
  const count = putCount * WATCHER_COUNT / WATCHED_KEY_COUNT;
  return withCpu(cluster.members, count, () => benchmark({ endpoint: endpointsOf(cluster) }, flags));
}

async function podUpdates(cluster: Cluster, { besideSeconds }: Scale): Promise<Figures> {
  const flags = ["--endpoints", endpointsOf(cluster), ...clientTlsFlags(cluster.directory)];
  const store = { servers: cluster.members, flags };
  await fill(store, PODS);
  const { podWrites, seconds, cpuSeconds } = await run(store, PODS, {
    seconds: besideSeconds / 2,
    writers: POD_WRITER_COUNT,
  });
  return { throughput: podWrites / seconds, cpu: 1e6 * cpuSeconds / podWrites };
}
