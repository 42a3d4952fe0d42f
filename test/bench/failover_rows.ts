/**
 * What clients that never retry see while the leader or the roles change.
 *
 * The rows `failover-EVENT` and `failover-tls-EVENT` count the calls that fail, and give the longest call. The events
 * are `kill`, `freeze` (for 4 s), `stop` (SIGTERM), `move` and `roles` (ten unrelated roles are added). Eight gRPC
 * writers at each surviving member put new keys, with a deadline of 20 s. The `tls` rows add TLS and tokens. "Slowest
 * after recovery" is the longest time that a call took after the election, which the server log dates. At the frozen
 * leader, it counts from that member's return.
 *
 * `failover-haproxy` restarts each member in turn behind the manual's HAProxy
 * (docs/protocols.md#behind-haproxy-or-nginx). Its 24 writers use Connect over HTTP/1.1 with TLS, or etcd's JSON
 * gateway. Every row fails if a write is lost or applied twice.
 *
 *   npm run bench -- --only 'failover-*' --rounds 3   # about 3 minutes a round
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Auth } from "../../src/gen/etcdserverpb/auth_pb.ts";
import { delay, until } from "../harness/until.ts";
import type { Cluster } from "../interop/cluster/cluster.ts";
import type { Member } from "../interop/cluster/member.ts";
import { connect, grpc, jsonGateway } from "../interop/failover/callers.ts";
import { describeFailures, Load, longestMs } from "../interop/failover/load.ts";
import {
  APPLICATION,
  enableAuth,
  logIn,
  moveOn,
  ROOT,
  successorOf,
  whileFrozen,
} from "../interop/failover/operator.ts";
import { put } from "../interop/failover/scripts.ts";
import { MANUAL_HAPROXY } from "../interop/reverse_proxies.ts";
import { agreedLeader } from "./cluster.ts";
import { bound, type ClusterGroup, type Row } from "./definitions.ts";
import type { Figures } from "./measure.ts";

const WRITERS_PER_MEMBER = 8;
const PAUSE_MS = 5;
/** The writers run for this time before and after an event. */
const MARGIN_MS = 1000;
const FREEZE_MS = 4000;
const ROLE_COUNT = 10;
const ROLE_PAUSE_MS = 100;
/** The server log gives the time of an election. */
const LOG_FLAGS = ["--log-level", "info"];
/** Clients show no certificate. etcd's gateway and HAProxy's checks could not use one. */
export const SERVER_TLS_FLAGS = [...LOG_FLAGS, "--client-cert-auth=false", "--trusted-ca-file="];

interface Event {
  readonly title: string;
  readonly stopsLeader?: true;
  /** It needs authentication, and causes no election. */
  readonly changesRoles?: true;
  /** Resolves to the Unix time at which a frozen leader continued. */
  happen(cluster: Cluster, leader: Member): Promise<number | void>;
}

const stopWith = (signal: NodeJS.Signals) => async (cluster: Cluster, leader: Member) => {
  await leader.stop(signal);
  await successorOf(cluster, leader);
};

/** The event that changes roles comes last, because it leaves authentication enabled. */
const EVENTS: Record<string, Event> = {
  kill: { title: "the leader is killed", stopsLeader: true, happen: stopWith("SIGKILL") },
  freeze: {
    title: "the leader is frozen for 4 s",
    happen: (_, leader) => whileFrozen(leader, () => delay(FREEZE_MS)).then(Date.now),
  },
  stop: { title: "the leader gets SIGTERM", stopsLeader: true, happen: stopWith("SIGTERM") },
  move: { title: "the leadership is moved", happen: async (cluster, leader) => void await moveOn(cluster, leader) },
  roles: {
    title: "unrelated roles are added",
    changesRoles: true,
    async happen({ token }, { url }) {
      for (let i = 0; i < ROLE_COUNT; i++) {
        await jsonGateway({ url, token }).call(Auth.method.roleAdd, { name: `unrelated-${i}` });
        await delay(ROLE_PAUSE_MS);
      }
    },
  },
};

const FIGURES: Row["figures"] = {
  failed: { title: "failed calls", unit: "", digits: 0, bar: bound(0), isWorst: true },
  longest: { title: "longest call", unit: "ms", digits: 0 },
};
const AFTER_ELECTION: Row["figures"] = {
  late: { title: "slowest after recovery", unit: "ms", digits: 0, bar: bound(300) },
};

const rowsOf = (prefix: string, title: string): Row[] =>
  Object.entries(EVENTS).map(([name, event]) => ({
    name: `${prefix}-${name}`,
    title: `${title}: ${event.title}`,
    figures: { ...FIGURES, ...!event.changesRoles && AFTER_ELECTION },
  }));

export const FAILOVER_ROWS: Row[] = [
  ...rowsOf("failover", "puts, no retries"),
  ...rowsOf("failover-tls", "with TLS and tokens"),
  { name: "failover-haproxy", title: "Connect behind HAProxy: a rolling restart", figures: FIGURES },
];

export const FAILOVER_GROUPS: ClusterGroup[] = [eventGroup("failover", false), eventGroup("failover-tls", true), {
  rows: ["failover-haproxy"],
  isSecure: true,
  memberFlags: SERVER_TLS_FLAGS,
  requirements: [MANUAL_HAPROXY.program],
  rounds: ({ rounds }) => rounds,
  runOnCluster: async (cluster) => ({ "failover-haproxy": await behindHaproxy(cluster) }),
}];

function eventGroup(prefix: string, isSecure: boolean): ClusterGroup {
  return {
    rows: Object.keys(EVENTS).map((name) => `${prefix}-${name}`),
    isSecure,
    memberFlags: isSecure ? SERVER_TLS_FLAGS : LOG_FLAGS,
    rounds: ({ rounds }) => rounds,
    async runOnCluster(cluster, _, wanted) {
      const figures: Record<string, Figures> = {};
      for (const [name, event] of Object.entries(EVENTS)) {
        if (!wanted(`${prefix}-${name}`)) continue;
        for (const member of cluster.members) if (!member.isRunning) await member.start();
        if (isSecure || event.changesRoles) await authenticate(cluster);
        figures[`${prefix}-${name}`] = await measure(cluster, event, isSecure ? caOf(cluster) : undefined);
      }
      return figures;
    },
  };
}

/** A member of etcd forgets its tokens when it restarts, so each event needs a new login. */
export async function authenticate(cluster: Cluster): Promise<void> {
  if (cluster.token === undefined) await enableAuth(cluster.members[0]);
  cluster.login = `${ROOT.name}:${ROOT.password}`;
  cluster.token = await logIn(cluster.members[0], ROOT);
}

async function measure(cluster: Cluster, event: Event, ca: string | undefined): Promise<Figures> {
  const leader = await agreedLeader(cluster);
  const load = new Load();
  const token = cluster.token && await logIn(leader, APPLICATION);
  for (const member of cluster.members.filter((member) => member !== leader || !event.stopsLeader)) {
    const url = ca === undefined ? member.url : member.secureUrl;
    for (let i = 0; i < WRITERS_PER_MEMBER; i++) load.repeat(member.endpoint, grpc({ url, ca, token }), put, PAUSE_MS);
  }
  const [eventMs, continuedMs] = await load.during(async () => {
    await delay(MARGIN_MS);
    const times = [Date.now(), await event.happen(cluster, leader)] as const;
    await delay(MARGIN_MS);
    return times;
  });
  const figures = await judge(cluster, load);
  if (event.changesRoles) return figures;
  // A member recovers when the new leader is elected, and a frozen one when it continues. Later calls count from their start.
  const electedMs = electionAfter(cluster, eventMs);
  const sinceRecovery = load.calls.map((call) => {
    const recoveredMs = call.member === leader.endpoint && continuedMs || electedMs;
    return { ...call, startMs: Math.max(call.startMs, recoveredMs) };
  });
  return { ...figures, late: longestMs(sinceRecovery) };
}

/** The Unix time of the first election that was won after `sinceMs`. */
function electionAfter({ members }: Cluster, sinceMs: number): number {
  const lines = members.flatMap((member) => member.logLines()).filter((line) =>
    line.includes(" became leader at term ")
  );
  const times = lines.map((line) => Date.parse(JSON.parse(line).ts)).filter((ms) => ms >= sinceMs);
  if (times.length === 0) throw new Error("no member has logged an election");
  return Math.min(...times);
}

/** etcd does not serve Connect, so its writers use the JSON gateway. */
async function behindHaproxy(cluster: Cluster): Promise<Figures> {
  const { members } = cluster;
  const { endpoint, process: haproxy } = await cluster.startBalancer(MANUAL_HAPROXY);
  const isUp = (n: number) => !haproxy.logLines().findLast((line) => line.includes(`/db${n} is `))?.includes("is DOWN");
  const load = new Load();
  const protocol = members[0].kind === "etcd" ? jsonGateway : connect;
  const caller = protocol({ url: `https://${endpoint}`, ca: caOf(cluster) });
  for (let i = 0; i < WRITERS_PER_MEMBER * members.length; i++) load.repeat("HAProxy", caller, put, PAUSE_MS);
  await load.during(async () => {
    await delay(MARGIN_MS);
    // The leader comes first, so that every run restarts one.
    const leader = await agreedLeader(cluster);
    for (const member of [leader, ...members.filter((member) => member !== leader)]) {
      await member.restart("SIGTERM");
      await until(() => isUp(members.indexOf(member) + 1), `HAProxy uses ${member} again`);
      await delay(MARGIN_MS);
    }
  });
  return await judge(cluster, load);
}

async function judge({ members, token, directory }: Cluster, load: Load): Promise<Figures> {
  await load.verify(grpc({ url: `http://${members.find(({ isRunning }) => isRunning)!.endpoint}`, token }), directory);
  for (const line of describeFailures(load.calls)) console.error(`  ${line}`);
  return { failed: load.calls.filter(({ error }) => error !== undefined).length, longest: longestMs(load.calls) };
}

function caOf({ directory }: Cluster): string {
  return readFileSync(join(directory, "ca.crt"), "utf8");
}
