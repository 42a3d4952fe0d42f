/** The work of applications, on three members with mTLS and authentication. Each service has a connection of its own. */
import type { Cluster } from "../interop/cluster/cluster.ts";
import { agreedLeader } from "./cluster.ts";
import {
  atMost,
  bound,
  type ClusterGroup,
  cpu,
  type FigureDefinition,
  latency,
  type Row,
  type Scale,
  throughput,
} from "./definitions.ts";
import { enableAuth, FLEET_FLAGS, measureSteps, runServices } from "./fleet.ts";
import type { Figures } from "./measure.ts";

/**
 * These are the names in test/interop/fleet/calls.go. Compactions come last, since watches would miss their history.
 */
const KINDS = [
  ...["put", "get", "serializable-get", "list", "delete", "txn", "watch", "event"],
  ...["grant", "keep-alive", "keep-alive-once", "time-to-live", "leases"],
  ...["lock", "campaign", "proclaim", "leader", "observe", "login", "members", "status", "alarms"],
  ...["grpc-health", "health", "livez", "readyz", "version", "json-put", "json-range", "compact", "physical-compact"],
];

const none = (title: string): FigureDefinition => ({ title, unit: "", digits: 0, bar: bound(0), isWorst: true });
const seconds = (title: string, most: number): FigureDefinition => ({ title, unit: "s", digits: 1, bar: atMost(most) });
const LOSSES = { lost: none("leases lost"), gaps: none("gaps in watches"), ended: none("watches ended") };

export const FLEET_ROWS: Row[] = [
  {
    name: "fleet-services",
    title: "services through kills and a rolling restart",
    figures: {
      ...LOSSES,
      follower: seconds("all watch, follower killed", 1),
      leader: seconds("all watch, leader killed", 1),
      rolling: seconds("all watch, member stopped", 1),
      cpu: seconds("CPU of all members", 0.7),
    },
  },
  {
    name: "fleet-leases",
    title: "leases of 30 s, renewed through a follower",
    figures: { lost: LOSSES.lost, cpu: cpu(atMost(0.3)) },
  },
  { name: "fleet-distant", title: "services, with 100 ms between members", figures: LOSSES },
  { name: "fleet-lock", title: "200 contenders for one lock", figures: { cpu: cpu(atMost(1)) } },
  {
    name: "fleet-tenants",
    title: "another client's put, while ten tenants a second are added",
    figures: {
      p50: latency("p50 latency", atMost(1)),
      p99: latency("p99 latency", atMost(1)),
      longest: latency("longest wait", atMost(1)),
      failed: none("puts failed"),
      elections: none("elections"),
    },
  },
  {
    name: "fleet-fresh",
    title: "small calls and compactions, after a start",
    figures: {
      first: { ...throughput(), title: "in the first second" },
      all: { ...throughput(), title: "in eight seconds" },
    },
  },
  {
    name: "fleet-calls",
    title: "server CPU of each call, one at a time",
    figures: Object.fromEntries(KINDS.map((kind) => [kind, { ...cpu(atMost(0.9)), title: kind }])),
  },
];

function group(row: string, run: (cluster: Cluster, scale: Scale) => Promise<Figures>, peerDelayMs = 0): ClusterGroup {
  return {
    rows: [row],
    isSecure: true,
    peerDelayMs,
    memberFlags: FLEET_FLAGS,
    needs: ["fleet"],
    rounds: ({ rounds }) => rounds,
    async runOnCluster(cluster, scale) {
      await enableAuth(cluster);
      return { [row]: await run(cluster, scale) };
    },
  };
}

export const FLEET_GROUPS: ClusterGroup[] = [
  group(
    "fleet-services",
    (cluster, { services }) => runServices(cluster, services, 15, ["follower", "leader", "rolling"]),
  ),
  group("fleet-leases", async (cluster, { leases }) => {
    const leader = await agreedLeader(cluster);
    const follower = cluster.members.find((member) => member !== leader);
    const { measured, end } = await measureSteps(cluster, ["-count", String(leases), "-ttl", "30", "leases"], follower);
    return { ...measured, ...end };
  }),
  group("fleet-distant", (cluster, { services }) => runServices(cluster, Math.ceil(services / 3), 15, ["leader"]), 50),
  group("fleet-lock", async (cluster) => (await measureSteps(cluster, ["-count", "200", "lock"])).measured),
  group("fleet-tenants", async (cluster, { tenants, addingSeconds }) => {
    return (await measureSteps(cluster, ["-count", String(tenants), "-duration", `${addingSeconds}s`, "tenants"])).end;
  }),
  group("fleet-fresh", async (cluster) => (await measureSteps(cluster, ["mix"])).end),
  group("fleet-calls", async (cluster, { callsPerKind }) => {
    const counts = ["-count", String(callsPerKind), "-warm-up", String(3 * callsPerKind)];
    const steps = await measureSteps(cluster, [...counts, "-kinds", KINDS.join(","), "calls"]);
    return Object.fromEntries(KINDS.map((kind) => [kind, steps[kind].cpu]));
  }),
];
