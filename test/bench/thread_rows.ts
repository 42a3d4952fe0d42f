/** The leader's CPU time by thread. All clients call the leader of three members, with mTLS and authentication. */
import type { Cluster } from "../interop/cluster/cluster.ts";
import { agreedLeader } from "./cluster.ts";
import { type ClusterGroup, cpu, mainThread, type Row, type Scale } from "./definitions.ts";
import { enableAuth, FLEET_FLAGS, runFleet } from "./fleet.ts";
import { type Figures, mainThreadMicroseconds, memory, threadMicroseconds } from "./measure.ts";

/** These are the names in test/interop/fleet/saturate.go. */
const WORKS = ["put", "get", "event", "handshake"];
const CLIENT_COUNT = 200;
const FRONT_COUNT = 2;

const rowName = (work: string, frontCount: number): string => `threads-${work}${frontCount > 0 ? "-fronts" : ""}`;

export const THREAD_ROWS: Row[] = WORKS.flatMap((work) =>
  [0, FRONT_COUNT].map((frontCount) => ({
    name: rowName(work, frontCount),
    title: frontCount === 0 ? `${work} at the leader, by thread` : "the same with front threads",
    figures: {
      cpu: cpu(),
      main: mainThread,
      ...frontCount > 0 && { fronts: { ...mainThread, title: "its front threads together" } },
      rss: { title: "resident memory", unit: "MB", digits: 0 },
    },
  }))
);

export const THREAD_GROUPS: ClusterGroup[] = [
  group(0),
  { ...group(FRONT_COUNT), isOursAlone: true, memberFlags: [...FLEET_FLAGS, `--front-threads=${FRONT_COUNT}`] },
];

function group(frontCount: number): ClusterGroup {
  return {
    rows: WORKS.map((work) => rowName(work, frontCount)),
    isSecure: true,
    memberFlags: FLEET_FLAGS,
    needs: ["fleet"],
    rounds: ({ rounds }) => rounds,
    runOnCluster: (cluster, scale) => measure(cluster, scale, frontCount),
  };
}

async function measure(cluster: Cluster, scale: Scale, frontCount: number): Promise<Record<string, Figures>> {
  await enableAuth(cluster);
  const leader = await agreedLeader(cluster);
  const { pid } = leader;
  const read = (): Figures => ({
    cpu: threadMicroseconds(pid),
    // Go moves its work among threads, so none of etcd's is a limit.
    ...leader.kind !== "etcd" && { main: mainThreadMicroseconds(pid) },
    ...frontCount > 0 && { fronts: threadMicroseconds(pid, "front ") },
  });
  const rows: Record<string, Figures> = {};
  let before: Figures = {};
  const args = ["-count", String(CLIENT_COUNT), "-duration", `${scale.threadSeconds}s`, "saturate"];
  await runFleet(cluster, args, (step, { count }) => {
    if (step === "begin") return void (before = read());
    const times = Object.fromEntries(Object.entries(read()).map(([name, now]) => [name, (now - before[name]) / count]));
    if (times.fronts === 0) throw new Error("no thread has the name of a front thread");
    rows[rowName(step, frontCount)] = { ...times, count, rss: memory(pid).rssMegabytes };
  }, leader);
  if (await agreedLeader(cluster) !== leader) throw new Error("the leader changed during the measurement");
  return rows;
}
