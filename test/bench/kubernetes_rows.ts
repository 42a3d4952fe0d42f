/**
 * The `kubernetes-*` rows send what kube-apiserver sends, through etcd's Go client (`test/interop/apiserver`). Writes
 * begin at planned times, and their latency counts from those; only the rows with 64 writers use a closed loop. Values
 * compress 4:1. A row fails if a watcher misses an event or the members' hashes differ.
 *
 *   row               nodes  pods                                     pod updates/s  events/s  members
 *   kubernetes-small  100    10,000 of 10 KB                          100            20        1
 *   kubernetes-large  5,000  150,000 of 10 KB                         1,000          250       3, with mTLS
 *   kubernetes-huge   5,000  1,000,000 of 15 KB, and as much history  500            250       1
 *
 * The store is first loaded, in large transactions, with the objects and the history that it would hold at a
 * compaction. The run then takes one of Kubernetes' compaction intervals, 5 minutes per server and round, with one
 * compaction and one list of all pods. `--kubernetes-seconds N` shortens the run and the interval, which favors
 * Keelson. `--alone` leaves out etcd. Restarts are measured with `kill -9` under load.
 *
 * `kubernetes-huge` and `kubernetes-8gb` run only if `--only` names them. `kubernetes-huge` needs 51 GB of free disk
 * space and runs the server in a memory cgroup of 4 GB, a child of the benchmark's own. It is skipped if it may not
 * create one.
 *
 * The rows of three members are in kubernetes_cluster_rows.ts.
 */
import { delay } from "../harness/until.ts";
import type { MemberProcess } from "../processes/member.ts";
import { age, fill, type Profile, requireSpace, run, scaled, type Store, withMemory } from "./api_server.ts";
import {
  atLeast,
  atMost,
  type Bar,
  bound,
  type FigureDefinition,
  type Group,
  latency,
  type Row,
  type Scale,
} from "./definitions.ts";
import { compact, endpointStatus, etcdctl } from "./etcdctl.ts";
import { type Figures, perSecond, printProgress } from "./measure.ts";

const SMALL: Profile = { nodes: 100, pods: 10_000, podSize: 10_000, podRate: 100, eventRate: 20 };
/** Kubernetes' supported limit. */
export const LARGE: Profile = { nodes: 5000, pods: 150_000, podSize: 10_000, podRate: 1000, eventRate: 250 };
/** 15 GB, and as much history. */
const HUGE: Profile = { ...LARGE, pods: 1_000_000, podSize: 15_000, podRate: 500, historySeconds: 2000 };
const HUGE_MEMORY_LIMIT = 4e9;

/** Objects of 4 KB and nothing else. */
function objects(megabytes: number): Profile {
  return { nodes: 0, pods: megabytes * 250, podSize: 4000, podRate: 1000, eventRate: 0 };
}

/** Kubernetes compacts this often. A shorter run has a shorter interval. */
const COMPACTION_SECONDS = 300;
const FREQUENT_COMPACTION_SECONDS = 10;
const CLOSED_LOOP_WRITERS = 64;
/** etcd takes a snapshot every 10,000 entries, and keeps 5,000 before it. */
const ETCD_KEPT_ENTRIES = 15_000;
/** The load runs for this share of a measurement before it. */
const WARM_UP_SHARE = 0.5;
export const QUOTA_FLAGS = [`--quota-backend-bytes=${64 * 2 ** 30}`];

export const figure = (title: string, unit: string, digits: number, bar?: Bar): FigureDefinition => ({
  ...{ title, unit, digits },
  ...(bar && { bar }),
});
const restart = (bar: Bar) => figure("restart after kill -9 in load", "s", 2, bar);
const anonymous = (bar?: Bar) => figure("peak of RssAnon", "MB", 0, bar);

export const PROFILE_FIGURES: Row["figures"] = {
  p50: latency("write p50"),
  p99: latency("write p99"),
  delivery: latency("write to event, p99"),
  consistent: latency("consistent list p99"),
  list: figure("list of all pods", "s", 2),
  cpu: figure("CPU time per second", "s", 3),
  anonymous: anonymous(),
  relists: figure("watchers compacted away", "", 0),
  interval: figure("compaction interval", "s", 1),
};

export const KUBERNETES_ROWS: Row[] = [
  { name: "kubernetes-small", title: "Kubernetes: 100 nodes, 10,000 pods", figures: PROFILE_FIGURES },
  {
    name: "kubernetes-cpu",
    title: "100 MB of 4 KB objects, 1,000 updates/s, 3 watchers",
    figures: {
      cpu: figure("CPU time per second", "s", 3, atMost(0.4)),
      cold: figure("the same while warming up", "s", 3),
      p99: latency("write p99"),
      coldP99: latency("write p99 while warming up"),
    },
  },
  {
    name: "kubernetes-1gb",
    title: "1 GB of 4 KB objects, 64 writers, 3 watchers",
    figures: {
      quiet: figure("updates, no compaction", "/s", 0, atLeast(3)),
      rewriting: figure("in compaction and rewrite", "%", 0, { kind: "value", least: 90 }),
      rewriteSeconds: figure("time of compaction and rewrite", "s", 1),
      compacting: figure("compaction every 10 s", "/s", 0, atLeast(5)),
      restart: restart(atMost(0.25)),
    },
  },
  {
    name: "kubernetes-uncached",
    title: "the same with a value cache of 32 MB",
    figures: { quiet: figure("updates, no compaction", "/s", 0, atLeast(2)), anonymous: anonymous() },
  },
  {
    name: "kubernetes-8gb",
    title: "the same with 8 GB and a value cache of 256 MB",
    isOptIn: true,
    figures: {
      quiet: figure("updates, no compaction", "/s", 0, atLeast(2)),
      anonymous: anonymous(atMost(1)),
      restart: restart(atMost(0.25)),
    },
  },
  {
    name: "kubernetes-huge",
    title: "1,000,000 pods, 30 GB in a cgroup of 4 GB",
    isOptIn: true,
    figures: {
      ...PROFILE_FIGURES,
      p99: latency("write p99", bound(100)),
      anonymous: anonymous(bound(HUGE_MEMORY_LIMIT / 2 ** 20)),
      restart: restart(bound(15)),
    },
  },
];

export const KUBERNETES_GROUPS: Group[] = [
  group("kubernetes-small", SMALL, runProfile),
  group("kubernetes-cpu", objects(100), cpuAtFixedRate),
  {
    ...group("kubernetes-1gb", objects(1000), async (store, profile, scale) => {
      const quiet = await inClosedLoop(store, profile, 0, async (server) => {
        const { quiet } = await quietRate(store, scale);
        const startMs = performance.now();
        const rewriting = await rateDuring(server, () => compactAndRewrite(server));
        const rewriteSeconds = (performance.now() - startMs) / 1000;
        // A server that is still warming up would make the share look better.
        const after = await rateDuring(server, () => delay(scale.besideSeconds * WARM_UP_SHARE * 1000));
        return { quiet, rewriteSeconds, rewriting: 100 * rewriting / Math.max(quiet, after) };
      });
      const compactionSeconds = Math.min(FREQUENT_COMPACTION_SECONDS, scale.besideSeconds / 2);
      const compacting = await inClosedLoop(store, profile, compactionSeconds, async (server) => ({
        compacting: await rateDuring(server, () => delay(3 * compactionSeconds * 1000)),
        restart: await restartSeconds(server),
      }));
      return { ...quiet, ...compacting };
    }),
    once: true,
  },
  {
    ...group(
      "kubernetes-uncached",
      objects(1000),
      (store, profile, scale) =>
        inClosedLoop(store, profile, 0, async (server) => {
          await restartAfterFill(server, scale);
          return await quietRate(store, scale);
        }),
    ),
    once: true,
    environment: valueCache(32e6),
  },
  {
    ...group(
      "kubernetes-8gb",
      objects(8000),
      (store, profile, scale) =>
        inClosedLoop(store, profile, 0, async (server) => ({
          restart: await restartAfterFill(server, scale),
          ...await quietRate(store, scale),
        })),
    ),
    once: true,
    environment: valueCache(256e6),
  },
  {
    ...group("kubernetes-huge", HUGE, async (store, profile, scale) => {
      const figures = await runProfile(store, profile, scale);
      printProgress("before the restart", figures);
      const during = async () => {
        await delay(scale.besideSeconds * WARM_UP_SHARE * 1000);
        figures["restart"] = await restartSeconds(store.servers[0]!);
      };
      await run(store, profile, { during });
      return figures;
    }),
    once: true,
    memoryLimit: HUGE_MEMORY_LIMIT,
  },
];

/** One row, on a member that was filled for it. */
function group(
  row: string,
  whole: Profile,
  measure: (store: Store, profile: Profile, scale: Scale) => Promise<Figures>,
): Group {
  return {
    rows: [row],
    once: false,
    needs: ["apiserver"],
    flags: () => Promise.resolve(QUOTA_FLAGS),
    async run(server, scale) {
      const store = { servers: [server], flags: ["--endpoints", server.endpoint] };
      const profile = scaled(whole, scale.kubernetesShare);
      requireSpace(store, profile, profile.historySeconds ?? 0);
      await fill(store, profile);
      return { [row]: await measure(store, profile, scale) };
    },
  };
}

/** The cache shrinks with the data of a short run. */
function valueCache(size: number): (scale: Scale) => Record<string, string> {
  return ({ kubernetesShare }) => ({ KEELSON_VALUE_CACHE_BYTES: String(Math.ceil(size * kubernetesShare)) });
}

/**
 * The whole load of a profile in its steady state. The store first gets the history that it would hold at a compaction.
 * A run of one interval then has one compaction, which removes an interval's history, and one list of all pods. See
 * PROFILE_FIGURES.
 */
export async function runProfile(store: Store, profile: Profile, { kubernetesSeconds }: Scale): Promise<Figures> {
  const interval = Math.min(COMPACTION_SECONDS, kubernetesSeconds);
  const compactTo = await age(store, profile, interval);
  await age(store, profile, (profile.historySeconds ?? 2 * interval) - interval);
  const result = await run(store, profile, {
    seconds: kubernetesSeconds,
    compactionSeconds: interval,
    listSeconds: interval,
    compactTo,
  });
  return {
    p50: result.writes.p50!,
    p99: result.writes.p99!,
    delivery: result.delivery.p99!,
    consistent: result.consistentLists.p99 ?? NaN,
    list: result.lists.p50! / 1000,
    cpu: result.cpuSeconds / result.seconds,
    anonymous: result.anonymousMegabytes,
    relists: result.relists,
    interval,
  };
}

/** At this rate the JIT compiler is busy for the first minute, so that period is reported apart. */
async function cpuAtFixedRate(store: Store, profile: Profile, { besideSeconds }: Scale): Promise<Figures> {
  const cold = await run(store, profile, { seconds: 3 * besideSeconds });
  const warm = await run(store, profile, { seconds: besideSeconds });
  return {
    cpu: warm.cpuSeconds / warm.seconds,
    cold: cold.cpuSeconds / cold.seconds,
    p99: warm.writes.p99!,
    coldP99: cold.writes.p99!,
  };
}

/** Measures while 64 writers update objects as fast as they can. */
async function inClosedLoop(
  store: Store,
  profile: Profile,
  compactionSeconds: number,
  measure: (server: MemberProcess) => Promise<Figures>,
): Promise<Figures> {
  let figures: Figures = {};
  const during = async () => {
    figures = await measure(store.servers[0]!);
    printProgress("before the checks", figures);
  };
  await run(store, profile, { writers: CLOSED_LOOP_WRITERS, compactionSeconds, during });
  return figures;
}

async function quietRate(store: Store, { besideSeconds }: Scale): Promise<{ quiet: number; anonymous: number }> {
  const [quiet, anonymous] = await withMemory(store, async () => {
    await delay(besideSeconds * WARM_UP_SHARE * 1000);
    return await rateDuring(store.servers[0]!, () => delay(besideSeconds * 1000));
  });
  return { quiet, anonymous };
}

/** Updates per second: each is one revision. */
function rateDuring(server: MemberProcess, work: () => Promise<void>): Promise<number> {
  return perSecond(async () => (await endpointStatus(server)).header.revision, work);
}

async function compactAndRewrite(server: MemberProcess): Promise<void> {
  await compact(server);
  await etcdctl(server, ["defrag"]);
}

/**
 * etcd keeps its last entries in memory and replays them at a start. Those of `fill` are a hundred times as large as an API
 * server's, and would count against it. So the load replaces them first, and a restart releases their memory.
 */
async function restartAfterFill(server: MemberProcess, { kubernetesShare }: Scale): Promise<number> {
  const revision = async () => (await endpointStatus(server)).header.revision;
  const wanted = await revision() + ETCD_KEPT_ENTRIES * kubernetesShare;
  while (await revision() < wanted) await delay(500);
  return await restartSeconds(server);
}

/** Call it under load: a member that has rested has no WAL to replay. */
async function restartSeconds(server: MemberProcess): Promise<number> {
  await server.stop("SIGKILL");
  const startMs = performance.now();
  await server.start();
  return (performance.now() - startMs) / 1000;
}
