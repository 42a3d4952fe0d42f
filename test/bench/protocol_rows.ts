/**
 * Unary calls in each HTTP protocol, beside the same call of etcd's JSON gateway: 32 connections with one call in flight each, values
 * of 256 bytes, and the headers of a page on another origin. test/interop/protocols sends them and checks every response.
 *
 * etcd is measured once for all rows of a call, on HTTP/1.1: without TLS, it passes every HTTP/2 connection to its gRPC server. In
 * the row protocols-secure, both servers use HTTP/2.
 *
 * The rows `protocols-PROTOCOL-CALL-hVERSION` compare the CPU time and throughput of unary calls with those of etcd's
 * JSON gateway. The protocols are `connect`, `connect-json`, `grpc-web`, `gateway` and `kv`, and the calls are `get`,
 * `put` and `list` (20 keys). `protocols-secure` is a Connect get on three members, with TLS and a token.
 *
 *   npm run bench -- --only 'protocols-*' --rounds 3          # about 8 minutes
 *   npm run bench -- --only 'protocols-connect-get-*' --alone
 *   go -C test/interop run ./protocols -protocol connect -call get -http 2 -pids PID   # against a running member
 */
import { join } from "node:path";
import type { Cluster } from "../interop/cluster/cluster.ts";
import type { Member } from "../interop/cluster/member.ts";
import type { Server } from "../interop/process.ts";
import { programPath } from "../interop/tools.ts";
import { executeOrThrow } from "../processes/execute.ts";
import { agreedLeader } from "./cluster.ts";
import {
  atLeast,
  atMost,
  type ClusterGroup,
  cpu,
  type Group,
  mainThread,
  type Row,
  type Scale,
  throughput,
} from "./definitions.ts";
import type { Figures } from "./measure.ts";

/** etcd refuses an origin without a port. */
const ORIGIN = "https://app.example.com:8443";
const ROOT = { name: "root", password: "bench" };
const USER = "page:bench";
/**
 * Warm-ups, in multiples of `protocolSeconds`. Keelson's JIT compiler needs longest on a new member, and again for the first row of
 * each protocol. The other rows share most of their code with an earlier one.
 */
const WARM_UPS = { newMember: 6, newProtocol: 2, usual: 0.5 };

/**
 * The keys are the calls' names in test/interop/protocols. Puts come last, so that their checkpoints do not count
 * towards reads.
 */
const CALLS = { get: "get", list: "list of 20 keys", put: "put" };
const PROTOCOLS = {
  "connect": "Connect",
  "connect-json": "Connect in JSON",
  "grpc-web": "gRPC-Web",
  "gateway": "the gateway",
  "kv": "/kv",
};
const HTTP_VERSIONS = { 1: "HTTP/1.1", 2: "HTTP/2" };

interface Load {
  readonly call: string;
  readonly protocol: string;
  readonly http: string;
  /** More flags for the load generator. */
  readonly flags?: readonly string[];
}

const LOADS = Object.entries(CALLS).flatMap(([call, callTitle]) =>
  Object.entries(PROTOCOLS).flatMap(([protocol, protocolTitle]) =>
    Object.entries(HTTP_VERSIONS).map(([http, httpTitle]) => ({
      name: `protocols-${protocol}-${call}-h${http}`,
      title: `${callTitle} over ${protocolTitle}, ${httpTitle}`,
      call,
      protocol,
      http,
    }))
  )
);

export const PROTOCOL_ROWS: Row[] = [
  ...LOADS.map(({ name, title, call, protocol }) => ({
    name,
    title,
    figures: {
      cpu: cpu(atMost(0.5)),
      throughput: throughput(protocol.startsWith("connect") && call !== "list" ? atLeast(2) : undefined),
    },
  })),
  {
    name: "protocols-secure",
    title: "get over Connect, HTTP/2, TLS, a token, 3 members",
    figures: { cpu: cpu(atMost(0.5)), main: mainThread, throughput: throughput() },
  },
];

export const PROTOCOL_GROUPS: (Group | ClusterGroup)[] = [
  {
    rows: LOADS.map(({ name }) => name),
    once: false,
    needs: ["protocols"],
    environment: () => ({ KEELSON_HTTP_KEYS: "true" }),
    flags: async () => ["--cors", ORIGIN],
    run: onOneMember,
  },
  {
    rows: ["protocols-secure"],
    isSecure: true,
    // Clients have no certificates: with authentication, etcd's gateway refuses one that names a user.
    memberFlags: ["--cors", ORIGIN, "--client-cert-auth=false", "--trusted-ca-file="],
    needs: ["protocols"],
    rounds: ({ rounds }) => rounds,
    runOnCluster: async (cluster, scale) => ({ "protocols-secure": await onSecureCluster(cluster, scale) }),
  },
];

async function onOneMember(
  server: Server,
  { protocolSeconds: seconds }: Scale,
  wanted: (row: string) => boolean,
): Promise<Record<string, Figures>> {
  const loads = LOADS.filter(({ name }) => wanted(name));
  const figures: Record<string, Figures> = {};
  const run = (load: Load, warmUp: number) => measure([server], [server.url], load, warmUp, seconds);
  if (server.kind === "etcd") {
    const byCall: Record<string, Figures> = {};
    for (const { name, call } of loads) {
      figures[name] = byCall[call] ??= await run({ call, protocol: "gateway", http: "1" }, WARM_UPS.usual);
    }
    return figures;
  }
  const warm = new Set<string>();
  for (const load of loads) {
    const state = warm.size === 0 ? "newMember" : warm.has(load.protocol) ? "usual" : "newProtocol";
    figures[load.name] = await run(load, WARM_UPS[state]);
    warm.add(load.protocol);
  }
  return figures;
}

/** The connections are spread over all members, and CPU time is their sum. */
async function onSecureCluster(cluster: Cluster, { protocolSeconds: seconds }: Scale): Promise<Figures> {
  const commands = [
    `user add ${ROOT.name}:${ROOT.password}`,
    `user add ${USER}`,
    "role add page",
    "role grant-permission page --prefix readwrite protocols/",
    "user grant-role page page",
    "auth enable",
  ];
  for (const command of commands) await cluster.etcdctl(...command.split(" "));
  cluster.login = `${ROOT.name}:${ROOT.password}`;
  const leader = await agreedLeader(cluster);
  const isEtcd = leader.kind === "etcd";
  // The leader is first in both clusters, so that it has the same number of connections.
  const members = [leader, ...cluster.members.filter((member) => member !== leader)];
  const flags = ["-cacert", join(cluster.directory, "ca.crt"), "-user", USER];
  const load = { call: "get", protocol: isEtcd ? "gateway" : "connect", http: "2", flags };
  const urls = members.map((member) => `https://${member.secureHttpEndpoint}`);
  return await measure(members, urls, load, isEtcd ? WARM_UPS.usual : WARM_UPS.newMember, seconds);
}

async function measure(
  servers: readonly (Server | Member)[],
  urls: readonly string[],
  { call, protocol, http, flags = [] }: Load,
  warmUp: number,
  seconds: number,
): Promise<Figures> {
  const { stdout } = await executeOrThrow(programPath("protocols"), [
    ...["-url", urls.join(), "-pids", servers.map(({ pid }) => pid).join(), "-origin", ORIGIN],
    ...["-protocol", protocol, "-call", call, "-http", http, ...flags],
    ...["-warm-up", `${warmUp * seconds}s`, "-duration", `${seconds}s`],
  ]);
  const { main, ...figures }: Figures = JSON.parse(stdout);
  // A Go program has no main thread that limits it.
  return servers[0].kind === "etcd" ? figures : { ...figures, main };
}
