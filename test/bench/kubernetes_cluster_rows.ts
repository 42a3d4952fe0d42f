/** The rows of three members with mTLS under Kubernetes' large profile, disturbed in one way at a time. */
import { delay } from "../harness/until.ts";
import { clientTlsFlags } from "../interop/cluster/certificates.ts";
import type { Cluster } from "../interop/cluster/cluster.ts";
import type { Member } from "../interop/cluster/member.ts";
import {
  compareHashes,
  fill,
  type Profile,
  requireSpace,
  run,
  type RunResult,
  scaled,
  type Store,
} from "./api_server.ts";
import { agreedLeader } from "./cluster.ts";
import { atLeast, bound, type ClusterGroup, latency, type Row, type Scale } from "./definitions.ts";
import { compact, etcdctl } from "./etcdctl.ts";
import { figure, LARGE, PROFILE_FIGURES, QUOTA_FLAGS, runProfile } from "./kubernetes_rows.ts";
import { type Figures, load, printProgress } from "./measure.ts";

const WRITES: Row["figures"] = { p99: latency("write p99"), longest: latency("longest write") };
const snapshots = (most: number) => figure("snapshots sent", "", 0, bound(most));

export const KUBERNETES_CLUSTER_ROWS: Row[] = [
  { name: "kubernetes-large", title: "3 members, mTLS: 5,000 nodes, 150,000 pods", figures: PROFILE_FIGURES },
  {
    name: "kubernetes-rate",
    title: "the same: highest rate with write p99 under 100 ms",
    figures: { rate: figure("writes", "/s", 0, atLeast(3)) },
  },
  {
    name: "kubernetes-away",
    title: "the same at 4 MB/s: a follower is down for 60 s",
    figures: { ...WRITES, time: figure("until it has caught up", "s", 2, bound(10)), snapshots: snapshots(0) },
  },
  {
    name: "kubernetes-join",
    title: "the same at 10 MB/s: a new member joins",
    figures: {
      ...WRITES,
      time: figure("until it has caught up", "s", 2),
      snapshots: snapshots(1),
      wire: figure("on the wire, of the pods' size", "%", 0, bound(100 / 3)),
    },
  },
];

interface Bench {
  readonly cluster: Cluster;
  readonly profile: Profile;
  readonly scale: Scale;
}

/** The order matters, because the last row leaves four members. */
const MEASURES: Record<string, (bench: Bench) => Promise<Figures>> = {
  "kubernetes-large": ({ cluster, profile, scale }) => runProfile(storeOf(cluster), profile, scale),
  "kubernetes-rate": highestRate,
  "kubernetes-away": stopFollower,
  "kubernetes-join": addMember,
};

export const KUBERNETES_CLUSTER_GROUPS: ClusterGroup[] = [{
  rows: Object.keys(MEASURES),
  isSecure: true,
  needs: ["apiserver"],
  memberFlags: QUOTA_FLAGS,
  rounds: () => 1,
  async runOnCluster(cluster, scale, wanted) {
    const profile = scaled(LARGE, scale.kubernetesShare);
    requireSpace(storeOf(cluster), profile, wanted("kubernetes-large") ? 2 * scale.kubernetesSeconds : 0);
    await fill(storeOf(cluster), profile);
    const figures: Record<string, Figures> = {};
    for (const [row, measure] of Object.entries(MEASURES)) {
      if (!wanted(row)) continue;
      await compact(await agreedLeader(cluster));
      figures[row] = await measure({ cluster, profile, scale });
      printProgress("before the hashes", figures[row]);
      await compareHashes(cluster.members);
    }
    return figures;
  },
}];

function storeOf(cluster: Cluster, servers: readonly Member[] = [...cluster.members]): Store {
  const endpoints = servers.map((member) => member.secureUrl).join(",");
  return { servers, flags: ["--endpoints", endpoints, ...clientTlsFlags(cluster.directory)] };
}

function writesOf({ writes }: RunResult): Figures {
  return { p99: writes.p99!, longest: writes.max! };
}

const WRITE_P99_MS_MAX = 100;
/** The search doubles or halves the rate at most this many times, and then bisects to within a tenth. */
const RATE_DOUBLINGS_MAX = 6;
const RATE_BISECTIONS = 3;
/** An attempt far above what the machine can serve takes minutes to drain, so the search begins low. */
const FIRST_RATE_SHARE = 1 / 4;
const LEASE_RENEWAL_SECONDS = 10;

/** The rates of all kinds of writes vary together. 0 if no rate meets the limit. */
async function highestRate({ cluster, profile, scale }: Bench): Promise<Figures> {
  let [met, missed] = [0, Infinity];
  const fullRate = profile.podRate + profile.eventRate + profile.nodes / LEASE_RENEWAL_SECONDS;
  const runAt = (rate: number) => {
    const attempted = { ...scaled(profile, rate / fullRate), pods: profile.pods };
    return run(storeOf(cluster), attempted, { seconds: scale.besideSeconds / 2 });
  };
  const attempt = async (rate: number) => {
    await compact(await agreedLeader(cluster));
    const { writes } = await runAt(rate);
    printProgress("attempt", { rate, p99: writes.p99! });
    if (writes.p99! < WRITE_P99_MS_MAX) met = rate;
    else missed = rate;
  };
  // A warm-up: the search never tries a higher rate than one that has missed the limit.
  await runAt(fullRate * FIRST_RATE_SHARE);
  await attempt(fullRate * FIRST_RATE_SHARE);
  for (let step = 0; step < RATE_DOUBLINGS_MAX && (met === 0 || missed === Infinity); step++) {
    await attempt(met === 0 ? missed / 2 : met * 2);
  }
  for (let step = 0; step < RATE_BISECTIONS && met > 0 && missed < Infinity; step++) {
    await attempt(Math.sqrt(met * missed));
  }
  return { rate: met };
}

/** Together with the nodes' leases and the events, this share gives about 4 MB/s. */
const AWAY_POD_RATE_SHARE = 0.325;

async function stopFollower({ cluster, profile, scale }: Bench): Promise<Figures> {
  const leader = await agreedLeader(cluster);
  const follower = cluster.members.find((member) => member !== leader)!;
  const store = storeOf(cluster, cluster.members.filter((member) => member !== follower));
  let figures: Figures = {};
  const during = async () => {
    await follower.stop("SIGKILL");
    await delay(scale.awaySeconds * 1000);
    figures = await catchUp(follower, leader);
  };
  const result = await run(store, { ...profile, podRate: profile.podRate * AWAY_POD_RATE_SHARE }, { during });
  return { ...writesOf(result), ...figures };
}

/** A member is added only when all have been connected for 5 s. */
const CONNECTED_MS = 6000;
/**
 * The 10 MB/s of pod updates come as fewer, larger writes. At 1,000 a second, three members and the load leave a fourth on
 * two cores hardly more CPU time than it needs to keep pace.
 */
const JOIN_SIZE_FACTOR = 4;
const WIRE_BYTES = "keelson_snapshot_sent_wire_bytes_total";

async function addMember({ cluster, profile }: Bench): Promise<Figures> {
  await delay(CONNECTED_MS);
  const leader = await agreedLeader(cluster);
  // The rows before this one have left free pages, which a snapshot would include.
  await etcdctl(leader, ["defrag"]);
  const fileSize = await metricSum(leader, "etcd_mvcc_db_total_size_in_bytes");
  let figures: Figures = {};
  const during = async () => {
    const before = await metricSum(leader, WIRE_BYTES);
    const newcomer = cluster.place({ flags: ["--initial-cluster-state", "existing"] });
    await etcdctl(leader, ["member", "add", newcomer.name, "--peer-urls", newcomer.peerUrl]);
    figures = await catchUp(newcomer, leader);
    // A small store may be sent as its WAL.
    if (figures["snapshots"] === 0) return;
    // etcd sends its database file as it is.
    const size = leader.kind === "etcd"
      ? fileSize * figures["snapshots"]!
      : await metricSum(leader, WIRE_BYTES) - before;
    figures["wire"] = 100 * size / (profile.pods * profile.podSize);
  };
  const { podRate, podSize } = profile;
  const writes = { nodes: 0, eventRate: 0, podRate: podRate / JOIN_SIZE_FACTOR, podSize: podSize * JOIN_SIZE_FACTOR };
  const result = await run(storeOf(cluster), { ...profile, ...writes }, { during, apiServers: 1 });
  return { ...writesOf(result), ...figures };
}

const CATCH_UP_SECONDS_MAX = 180;

/** Starts a member, and waits until it serves what the leader had a moment before. */
async function catchUp(member: Member, leader: Member): Promise<Figures> {
  const before = await snapshotsSent(leader);
  const startMs = Date.now();
  const [{ readyUnixMs }] = await Promise.all([
    load(member, "caught-up", ["--with", leader.endpoint, "--timeout", `${CATCH_UP_SECONDS_MAX}s`]),
    member.start(),
  ]);
  return { time: (readyUnixMs! - startMs) / 1000, snapshots: await snapshotsSent(leader) - before };
}

function snapshotsSent(leader: Member): Promise<number> {
  return metricSum(leader, "etcd_network_snapshot_send_(?:success|failures)");
}

const METRICS_TIMEOUT_MS = 60_000;

/** Sums the series, with all labels, of the metrics whose names match a regular expression. */
async function metricSum(server: Member, name: string): Promise<number> {
  const response = await fetch(`${server.url}/metrics`, { signal: AbortSignal.timeout(METRICS_TIMEOUT_MS) });
  const samples = (await response.text()).matchAll(new RegExp(`^${name}(?:\\{[^}]*\\})? (\\S+)$`, "gm"));
  return [...samples].reduce((sum, found) => sum + Number(found[1]), 0);
}
