/**
 * What etcd's Go client sees while one member of three runs with a bad disk or link. These rows need root.
 *
 * The rows `degraded-EVENT` and `degraded-tls-EVENT` use that client with all three endpoints, its defaults and no
 * retries. Eight callers put new keys and four make linearizable gets, each with a pause of 20 ms and a deadline of
 * 20 s. A watcher at each member times the events. A row gives the failed calls, and the p99 and maximum latency,
 * during the event and 2 s after it. A caller that waits makes no further calls, so one long wait may show only in the
 * maximum. A row fails if a write is lost or applied twice, or if a watcher misses an event. The `tls` rows add TLS and
 * tokens.
 *
 *   nothing                           no fault, for 3 s
 *   slow-follower, slow-leader        its disk pauses 20 times for 250 ms
 *   stalled-follower, stalled-leader  its disk stalls for 15 s
 *   resets, stall-resets              a follower's peer connections are reset for 0.4 s, alone or during a stall
 *                                     of 12 s
 *   cut-4s, cut-15s, cut-15s-leader   a follower, or the leader, loses its peers for that time
 *
 *   npm run bench -- --only 'degraded-*' --rounds 1   # about 12 minutes
 */
import { delay, until } from "../harness/until.ts";
import { type Cluster, SETTLING } from "../interop/cluster/cluster.ts";
import { MACHINES, type Machines } from "../interop/cluster/machines.ts";
import type { Member } from "../interop/cluster/member.ts";
import { bystanders } from "../interop/failover/bystanders.ts";
import { type CallRecord, describeFailures } from "../interop/failover/load.ts";
import { APPLICATION } from "../interop/failover/operator.ts";
import { agreedLeader } from "./cluster.ts";
import { bound, type ClusterGroup, type Row } from "./definitions.ts";
import { authenticate, SERVER_TLS_FLAGS } from "./failover_rows.ts";
import type { Figures } from "./measure.ts";

/** The clients run for this time before the first event, before each other one, and after each. */
const WARM_UP_MS = 5000;
const BEFORE_MS = 500;
const AFTER_MS = 2000;
const PAUSE_COUNT = 20;
const PAUSE_MS = 250;
const BETWEEN_PAUSES_MS = 20;
const RESETS_MS = 400;
const KINDS = ["put", "get", "event"];

/** What can happen to the unwell member, each for a time. */
type Faults = Record<"wait" | "stall" | "reset" | "drop", (ms: number) => Promise<void>>;

interface Event {
  readonly title: string;
  readonly isAtLeader?: true;
  /** The goal for the longest call. An event without one is a stated limit, and its calls may also fail. */
  readonly longestMs?: number;
  happen(faults: Faults): Promise<unknown>;
}

async function slowDisk({ stall, wait }: Faults): Promise<void> {
  for (let i = 0; i < PAUSE_COUNT; i++) await stall(PAUSE_MS).then(() => wait(BETWEEN_PAUSES_MS));
}

const stalledDisk = ({ stall }: Faults) => stall(15_000);
const cutOff = ({ drop }: Faults) => drop(15_000);

const EVENTS: Record<string, Event> = {
  "nothing": { title: "no fault", longestMs: 300, happen: ({ wait }) => wait(3000) },
  "slow-follower": { title: "a follower's disk pauses", longestMs: 300, happen: slowDisk },
  "slow-leader": { title: "the leader's disk pauses", isAtLeader: true, longestMs: 300, happen: slowDisk },
  "stalled-follower": { title: "a follower's disk stalls, 15 s", longestMs: 300, happen: stalledDisk },
  "stalled-leader": { title: "the leader's disk stalls, 15 s", isAtLeader: true, longestMs: 1500, happen: stalledDisk },
  "resets": { title: "a follower's links are reset", longestMs: 1500, happen: ({ reset }) => reset(RESETS_MS) },
  "stall-resets": {
    title: "the same in a stall of 12 s",
    longestMs: 1500,
    happen: ({ stall, wait, reset }) => Promise.all([stall(12_000), wait(2000).then(() => reset(RESETS_MS))]),
  },
  // Its calls wait for the link, up to the request timeout.
  "cut-4s": { title: "a follower is cut off, 4 s", longestMs: 7000, happen: ({ drop }) => drop(4000) },
  "cut-15s": { title: "a follower is cut off, 15 s", happen: cutOff },
  "cut-15s-leader": { title: "the leader is cut off, 15 s", isAtLeader: true, happen: cutOff },
};

const rowsOf = (prefix: string, title: string): Row[] =>
  Object.entries(EVENTS).map(([name, { title: event, longestMs }]) => ({
    name: `${prefix}-${name}`,
    title: `${title}: ${event}`,
    figures: {
      failed: { title: "failed calls", unit: "", digits: 0, isWorst: true, ...longestMs && { bar: bound(0) } },
      ...Object.fromEntries(KINDS.flatMap((kind) => [
        [`${kind}P99`, { title: `p99 of ${kind}s`, unit: "ms", digits: 1 }],
        [`${kind}Longest`, {
          title: `longest ${kind}`,
          unit: "ms",
          digits: 0,
          ...longestMs && { bar: bound(longestMs) },
        }],
      ])),
    },
  }));

export const DEGRADED_ROWS: Row[] = [
  ...rowsOf("degraded", "etcd's client"),
  ...rowsOf("degraded-tls", "with TLS and tokens"),
];

export const DEGRADED_GROUPS: ClusterGroup[] = [eventGroup("degraded", false), eventGroup("degraded-tls", true)];

function eventGroup(prefix: string, isSecure: boolean): ClusterGroup {
  return {
    rows: Object.keys(EVENTS).map((name) => `${prefix}-${name}`),
    isSecure,
    memberFlags: isSecure ? SERVER_TLS_FLAGS : [],
    hasMachines: true,
    needs: ["bystanders"],
    requirements: MACHINES,
    rounds: ({ rounds }) => rounds,
    async runOnCluster(cluster, { eventShare }, wanted, { machines }) {
      if (isSecure) await authenticate(cluster);
      const urls = cluster.members.map((member) => isSecure ? member.secureUrl : member.url);
      const login = ["-cacert", cluster.path("ca.crt"), "-user", `${APPLICATION.name}:${APPLICATION.password}`];
      const figures: Record<string, Figures> = {};
      for (const [name, event] of Object.entries(EVENTS)) {
        if (!wanted(`${prefix}-${name}`)) continue;
        const leader = await until(() => agreedLeader(cluster), "the members agree on a leader", SETTLING);
        const unwell = event.isAtLeader ? leader : cluster.members.find((member) => member !== leader)!;
        const faults = faultsOf(cluster, machines!, unwell, eventShare);
        let beganMs = 0;
        const calls = await bystanders(cluster.directory, urls, isSecure ? login : [], async () => {
          await faults.wait(Object.keys(figures).length === 0 ? WARM_UP_MS : BEFORE_MS);
          beganMs = Date.now();
          await event.happen(faults);
          await faults.wait(AFTER_MS);
        });
        figures[`${prefix}-${name}`] = figuresOf(calls.filter(({ endMs }) => endMs >= beganMs));
      }
      return figures;
    },
  };
}

function faultsOf({ members }: Cluster, machines: Machines, unwell: Member, share: number): Faults {
  const wait = (ms: number) => delay(ms * share);
  return {
    wait,
    stall: (ms) => machines.diskOf(unwell).frozen(() => wait(ms)),
    reset: (ms) => machines.cutOff(unwell, members, "reset", () => wait(ms)),
    drop: (ms) => machines.cutOff(unwell, members, "drop", () => wait(ms)),
  };
}

function figuresOf(calls: readonly CallRecord[]): Figures {
  for (const line of describeFailures(calls)) console.error(`  ${line}`);
  const figures: Figures = { failed: calls.filter(({ error }) => error !== undefined).length };
  for (const [kind, own] of Map.groupBy(calls, ({ kind }) => kind)) {
    const sorted = own.map(({ startMs, endMs }) => endMs - startMs).sort((a, b) => a - b);
    figures[`${kind}P99`] = sorted[Math.floor(sorted.length * 0.99)];
    figures[`${kind}Longest`] = sorted.at(-1)!;
  }
  return figures;
}
