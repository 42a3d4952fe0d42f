/** Saturated throughput of three members with mTLS and default flags, on machines with emulated cores. */
import { delay } from "../harness/until.ts";
import { clientTlsFlags } from "../interop/cluster/certificates.ts";
import type { Cluster } from "../interop/cluster/cluster.ts";
import { programPath } from "../interop/tools.ts";
import { execute } from "../processes/execute.ts";
import { fill, type Profile, run } from "./api_server.ts";
import { atLeast, type ClusterGroup, cpu, mainThread, type Row, type Scale, throughput } from "./definitions.ts";
import { seeingCores, SlowCores, THREAD_CGROUPS } from "./emulated_cores.ts";
import { etcdctl } from "./etcdctl.ts";
import { benchmark, type Figures, LOAD_TIMEOUT_MS, withCpu } from "./measure.ts";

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
const PUT_COUNTER = "etcd_mvcc_put_total";
const GET_COUNTER = "etcd_mvcc_range_total";
/** More calls than any load makes before it is ended. */
const ENDLESS = "--total=3000000";

interface Work {
  readonly title: string;
  /** Default: all of CORE_COUNTS. */
  readonly coreCounts?: readonly number[];
  measure(cluster: Cluster, scale: Scale): Promise<Figures>;
}

const WORKS: Record<string, Work> = {
  put: { title: "put, 256 B", measure: calls([...MANY, ...PUT]) },
  get: { title: "linearizable get", measure: calls([...MANY, "range", "a"], GET_COUNTER) },
  txn: {
    title: "transaction, 4 KB",
    measure: calls([...MANY, "txn-put", "--key-size=8", "--val-size=4000", "--key-space-size=10000"]),
  },
  few: {
    title: "put, 256 B, one connection to each member",
    coreCounts: [8],
    measure: calls(["--conns=3", "--clients=1000", ...PUT]),
  },
  event: { title: `watch event, ${WATCHER_COUNT} watchers`, coreCounts: [8], measure: events },
  kubernetes: { title: "Kubernetes' pod updates, with their watches", measure: podUpdates },
  // This row comes last, because authentication stays enabled.
  auth: {
    title: "the same as a user with a certificate and a prefix",
    coreCounts: [8],
    measure: (cluster, scale) => enableAuthentication(cluster).then(() => podUpdates(cluster, scale)),
  },
};

const worksOf = (coreCount: number): [string, Work][] =>
  Object.entries(WORKS).filter(([, { coreCounts }]) => coreCounts?.includes(coreCount) ?? true)
    .map(([name, work]) => [`cores-${coreCount}-${name}`, work]);

export const CORES_ROWS: Row[] = CORE_COUNTS.flatMap((coreCount) =>
  worksOf(coreCount).map(([name, { title }]) => ({
    name,
    title: `${coreCount} emulated cores: ${title}`,
    figures: {
      throughput: throughput(atLeast(coreCount < 16 ? 2 : 1.5)),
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
    await benchmark({ endpoint: endpointsOf(cluster) }, [
      ...clientTlsFlags(cluster.directory),
      ...MANY,
      ...PUT,
      "--total=3000",
    ]);
    const rows: Record<string, Figures> = {};
    using _slow = new SlowCores(coreCount, cluster.members.map(({ pid }) => pid));
    for (const [name, { measure }] of worksOf(coreCount)) if (wanted(name)) rows[name] = await measure(cluster, scale);
    return rows;
  },
}));

const endpointsOf = ({ members }: Cluster): string => members.map(({ secureUrl }) => secureUrl).join(",");

/**
 * Counts the operations of a load that is already running, so that connecting is left out. Every member counts every
 * put, but only its own gets.
 */
async function whileRunning({ members }: Cluster, { coresSeconds }: Scale, counter: string): Promise<Figures> {
  const counting = counter === PUT_COUNTER ? members.slice(0, 1) : members;
  const count = async (): Promise<number> =>
    (await Promise.all(counting.map((member) => member.metrics()))).reduce((sum, page) => sum + page[counter], 0);
  await delay(coresSeconds * 1000 / 2);
  const before = await count();
  const startMs = performance.now();
  const { cpu, main, operations } = await withCpu(members, 1, async () => {
    await delay(coresSeconds * 1000);
    return { operations: await count() - before };
  });
  if (!(operations > 0)) throw new Error(`${counter} has not grown under the load`);
  const throughput = 1000 * operations / (performance.now() - startMs);
  return { throughput, cpu: cpu / operations, ...main !== undefined && { main: main / operations } };
}

function calls(args: readonly string[], counter = PUT_COUNTER): Work["measure"] {
  return async (cluster, scale) => {
    const flags = ["--endpoints", endpointsOf(cluster), ...clientTlsFlags(cluster.directory), ...args, ENDLESS];
    const end = new AbortController();
    const load = execute(programPath("benchmark"), flags, { signal: end.signal, timeoutMs: LOAD_TIMEOUT_MS });
    try {
      return await whileRunning(cluster, scale, counter);
    } finally {
      end.abort();
      await load;
    }
  };
}

/** The CPU times include the creation of the watchers, and the throughput does not. */
function events(cluster: Cluster, { coresPuts: putCount }: Scale): Promise<Figures> {
  const flags = [
    ...[...clientTlsFlags(cluster.directory), "--conns=99", "--clients=99", "watch", "--streams=99"],
    ...[`--watch-per-stream=${WATCHER_COUNT / 99}`, `--watched-key-total=${WATCHED_KEY_COUNT}`, "--sequential-keys"],
    ...[`--key-space-size=${WATCHED_KEY_COUNT}`, `--put-total=${putCount}`, "--put-rate=1000000"],
  ];
  const count = putCount * WATCHER_COUNT / WATCHED_KEY_COUNT;
  return withCpu(cluster.members, count, () => benchmark({ endpoint: endpointsOf(cluster) }, flags));
}

async function podUpdates(cluster: Cluster, scale: Scale): Promise<Figures> {
  const flags = ["--endpoints", endpointsOf(cluster), ...clientTlsFlags(cluster.directory)];
  const store = { servers: cluster.members, flags };
  let figures: Figures = {};
  await fill(store, PODS);
  const during = async (): Promise<void> => void (figures = await whileRunning(cluster, scale, PUT_COUNTER));
  await run(store, PODS, { writers: POD_WRITER_COUNT, during });
  return figures;
}

/** As in docs/production.md, the application logs in with its certificate, and may use only its prefix. */
async function enableAuthentication(cluster: Cluster): Promise<void> {
  const commands = [
    ["del", "--prefix", "/registry/"],
    ["role", "add", "application"],
    ["role", "grant-permission", "application", "--prefix", "readwrite", "/registry/"],
    ["user", "add", "client", "--no-password"],
    ["user", "grant-role", "client", "application"],
    ["user", "add", "root", "--no-password"],
    ["auth", "enable"],
  ];
  for (const command of commands) await etcdctl(cluster.members[0], command);
}
