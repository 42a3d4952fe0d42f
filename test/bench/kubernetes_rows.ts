/** The rows of one member under what kube-apiserver sends. Every run also checks that no watcher misses an event. */
import type { Server } from "../interop/process.ts";
import { fill, type Profile, run, type RunResult, scaled, type Store } from "./api_server.ts";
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
import { compact, etcdctl } from "./etcdctl.ts";
import type { Figures } from "./measure.ts";

const SMALL: Profile = { nodes: 100, pods: 10_000, podSize: 10_000, podRate: 100, eventRate: 20 };
/** Kubernetes' supported limit. */
export const LARGE: Profile = { nodes: 5000, pods: 150_000, podSize: 10_000, podRate: 1000, eventRate: 250 };
/** 15 GB, and as much history. */
const HUGE: Profile = { nodes: 5000, pods: 1_000_000, podSize: 15_000, podRate: 500, eventRate: 250, versions: 2 };

/** Objects of 4 KB and nothing else. */
function objects(megabytes: number): Profile {
  return { nodes: 0, pods: megabytes * 250, podSize: 4000, podRate: 1000, eventRate: 0 };
}

/** Kubernetes compacts this often. A run that is too short for two such intervals shortens them. */
const COMPACTION_SECONDS = 300;
/** The first compaction removes nothing, and the second needs time to show its effect. */
const INTERVALS_PER_RUN = 2.2;
const FREQUENT_COMPACTION_SECONDS = 10;
const CLOSED_LOOP_WRITERS = 64;
export const QUOTA_FLAGS = [`--quota-backend-bytes=${64 * 2 ** 30}`];

export const figure = (title: string, unit: string, digits: number, bar?: Bar): FigureDefinition => ({
  ...{ title, unit, digits },
  ...(bar && { bar }),
});
const restart = (bar: Bar) => figure("restart after kill -9", "s", 2, bar);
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
    figures: { cpu: figure("CPU time per second", "s", 3, atMost(0.4)), p99: latency("write p99") },
  },
  {
    name: "kubernetes-1gb",
    title: "1 GB of 4 KB objects, 64 writers, 3 watchers",
    figures: {
      quiet: figure("updates, no compaction", "/s", 0, atLeast(3)),
      rewriting: figure("in compaction and rewrite", "%", 0, { kind: "value", least: 90 }),
      compacting: figure("compaction every 10 s", "/s", 0, atLeast(5)),
      anonymous: anonymous(),
      restart: restart(atMost(0.25)),
    },
  },
  {
    name: "kubernetes-8gb",
    title: "8 GB of 4 KB objects, 64 writers, 3 watchers",
    isOptIn: true,
    figures: {
      quiet: figure("updates, no compaction", "/s", 0, atLeast(2)),
      anonymous: anonymous(atMost(1)),
      restart: restart(atMost(0.25)),
    },
  },
  {
    name: "kubernetes-huge",
    title: "Kubernetes: 5,000 nodes, 1,000,000 pods, 30 GB",
    isOptIn: true,
    figures: {
      ...PROFILE_FIGURES,
      p99: latency("write p99", bound(100)),
      anonymous: anonymous(bound(4096)),
      restart: restart(bound(15)),
    },
  },
];

export const KUBERNETES_GROUPS: Group[] = [
  group("kubernetes-small", SMALL, false, runProfile),
  group("kubernetes-cpu", objects(100), false, async (store, profile, scale) => {
    const result = await run(store, profile, { seconds: scale.besideSeconds });
    return { cpu: result.cpuSeconds / result.seconds, p99: result.writes.p99! };
  }),
  group("kubernetes-1gb", objects(1000), true, async (store, profile, scale) => {
    const server = store.servers[0]!;
    const closed = { writers: CLOSED_LOOP_WRITERS };
    const quiet = await run(store, profile, { ...closed, seconds: scale.besideSeconds });
    const rewriting = await run(store, profile, { ...closed, during: () => compactAndRewrite(server) });
    const seconds = 2 * scale.besideSeconds;
    const compactionSeconds = Math.min(FREQUENT_COMPACTION_SECONDS, seconds / 4);
    const compacting = await run(store, profile, { ...closed, seconds, compactionSeconds });
    return {
      quiet: rateOf(quiet),
      rewriting: 100 * rateOf(rewriting) / rateOf(quiet),
      compacting: rateOf(compacting),
      anonymous: quiet.anonymousMegabytes,
      restart: await restartSeconds(server),
    };
  }),
  group("kubernetes-8gb", objects(8000), true, async (store, profile, scale) => {
    const quiet = await run(store, profile, { writers: CLOSED_LOOP_WRITERS, seconds: scale.besideSeconds });
    const restart = await restartSeconds(store.servers[0]!);
    return { quiet: rateOf(quiet), anonymous: quiet.anonymousMegabytes, restart };
  }),
  group("kubernetes-huge", HUGE, true, async (store, profile, scale) => ({
    ...await runProfile(store, profile, scale),
    restart: await restartSeconds(store.servers[0]!),
  })),
];

/** One row, on a member that was filled for it. */
function group(
  row: string,
  whole: Profile,
  once: boolean,
  measure: (store: Store, profile: Profile, scale: Scale) => Promise<Figures>,
): Group {
  return {
    rows: [row],
    once,
    needs: ["apiserver"],
    flags: () => Promise.resolve(QUOTA_FLAGS),
    async run(server, scale) {
      const store = { servers: [server], flags: ["--endpoints", server.endpoint] };
      const profile = scaled(whole, scale);
      await fill(store, profile);
      return { [row]: await measure(store, profile, scale) };
    },
  };
}

/** The whole load of a profile, with compactions and lists. See PROFILE_FIGURES. */
export async function runProfile(store: Store, profile: Profile, { kubernetesSeconds }: Scale): Promise<Figures> {
  const interval = Math.min(COMPACTION_SECONDS, kubernetesSeconds / INTERVALS_PER_RUN);
  const result = await run(store, profile, {
    seconds: kubernetesSeconds,
    compactionSeconds: interval,
    listSeconds: interval,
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

function rateOf({ podWrites, seconds }: RunResult): number {
  return podWrites / seconds;
}

async function compactAndRewrite(server: Server): Promise<void> {
  await compact(server);
  await etcdctl(server, ["defrag"]);
}

async function restartSeconds(server: Server): Promise<number> {
  await server.stop("SIGKILL");
  const startMs = performance.now();
  await server.start();
  return (performance.now() - startMs) / 1000;
}
