/**
 * What simple tokens cost a cluster of three with mTLS between peers. Gets are serializable, so all traffic between peers
 * beyond that of the idle cluster is due to tokens. To compare with an earlier release, pass it as --reference.
 */
import { Auth } from "../../src/gen/etcdserverpb/auth_pb.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Code } from "../../src/transport/rpc/call/mod.ts";
import type { Cluster } from "../interop/cluster/cluster.ts";
import type { Member } from "../interop/cluster/member.ts";
import { bytes, Client, encode, pathOf } from "../processes/client.ts";
import { executeOrThrow } from "../processes/execute.ts";
import { agreedLeader } from "./cluster.ts";
import { type ClusterGroup, cpu, type FigureDefinition, type Row, type Scale } from "./definitions.ts";
import { cpuMicroseconds, type Figures } from "./measure.ts";

const LOGIN = { name: "root", password: "bench" };
const GET = encode(KV.method.range.input, { key: bytes("a"), serializable: true });
const OPEN_CALLS = 96;
/** Each token is used once in this time. */
const PERIOD_MS = 2500;

const traffic: FigureDefinition = { title: "traffic between all peers", unit: "kB/s", digits: 1 };
const others: FigureDefinition = { title: "CPU of each other member", unit: "ms/s", digits: 1 };

export const TOKEN_ROWS: Row[] = [
  {
    name: "tokens-idle",
    title: "20,000 tokens, no requests",
    figures: { traffic, others: { ...others, title: "CPU of each member" } },
  },
  { name: "tokens-invalid", title: "gets with invalid tokens at a follower", figures: { traffic, others } },
  { name: "tokens-in-use", title: "gets with 20,000 tokens at all members", figures: { traffic, cpu: cpu() } },
];

export const TOKEN_GROUPS: ClusterGroup[] = [{
  rows: TOKEN_ROWS.map(({ name }) => name),
  isSecure: true,
  memberFlags: ["--bcrypt-cost", "4", "--log-level", "error"],
  rounds: ({ rounds }) => rounds,
  runOnCluster,
}];

/** At the full scale, `idleSeconds` is the interval at which members publish the use of each token. */
async function runOnCluster(cluster: Cluster, { tokens: count, idleSeconds }: Scale): Promise<Record<string, Figures>> {
  const { members } = cluster;
  const leader = await agreedLeader(cluster);
  const follower = members.findIndex((one) => one !== leader);
  await cluster.etcdctl("user", "add", `${LOGIN.name}:${LOGIN.password}`);
  await cluster.etcdctl("auth", "enable");
  const clients = await Promise.all(members.map(({ port }) => Client.open(port)));
  const tokens: string[] = [];
  await forEach(count, async (i) => tokens[i] = (await clients[i % 3].call(Auth.method.authenticate, LOGIN)).token);

  const repeat = async (seconds: number, call: (i: number) => Promise<void>): Promise<number> => {
    let total = 0;
    for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs; total += count) {
      await Promise.all([forEach(count, call), Bun.sleep(PERIOD_MS)]);
    }
    return total;
  };
  const valid = (i: number) => get(clients[i % 3], tokens[i], Code.OK);
  const invalid = (i: number) => get(clients[follower], `0${tokens[i].slice(1)}`, Code.UNAUTHENTICATED);
  const shortSeconds = idleSeconds / 3;
  const figures: Record<string, Figures> = {};
  await Bun.sleep(shortSeconds * 1000);
  figures["tokens-idle"] = await measure(cluster, members, () => repeat(shortSeconds, async () => {}));
  figures["tokens-invalid"] = await measure(
    cluster,
    members.toSpliced(follower, 1),
    () => repeat(shortSeconds, invalid),
  );
  await repeat(shortSeconds, valid);
  figures["tokens-in-use"] = await measure(cluster, members, () => repeat(idleSeconds, valid));
  for (const client of clients) client.close();
  return figures;
}

async function get({ connection }: Client, token: string, expected: number): Promise<void> {
  const stream = connection.open(pathOf(KV.method.range), [["token", token]]);
  stream.sendMessage(GET, true);
  const { code, message } = await stream.done;
  if (code !== expected) throw new Error(`a get ends with code ${code} instead of ${expected}: ${message}`);
}

async function forEach(count: number, call: (i: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  await Promise.all(Array.from({ length: OPEN_CALLS }, async () => {
    while (next < count) await call(next++);
  }));
}

/** `load` resolves to the number of its calls. The CPU time is that of `measured`. */
async function measure(cluster: Cluster, measured: readonly Member[], load: () => Promise<number>): Promise<Figures> {
  const microseconds = () => measured.reduce((sum, { pid }) => sum + cpuMicroseconds(pid), 0);
  const before = await peerBytes(cluster);
  const cpuBefore = microseconds();
  const startMs = performance.now();
  const callCount = await load();
  const used = microseconds() - cpuBefore;
  const tookMs = performance.now() - startMs;
  let size = 0;
  for (const [connection, total] of await peerBytes(cluster)) size += total - (before.get(connection) ?? 0);
  return { traffic: size / tookMs, cpu: used / callCount, others: used / tookMs / measured.length };
}

/** The kernel's count for each open connection to a peer port, in both directions. */
async function peerBytes({ members }: Cluster): Promise<Map<string, number>> {
  const filter = members.map(({ peerUrl }) => `sport = :${new URL(peerUrl).port}`).join(" or ");
  const { stdout } = await executeOrThrow("ss", ["-tinHO", "state", "established", filter]);
  return new Map(
    stdout.trim().split("\n").map((line) => [
      line.split(/\s+/).slice(2, 4).join(),
      line.matchAll(/bytes_(?:sent|received):(\d+)/g).reduce((sum, [, size]) => sum + Number(size), 0),
    ]),
  );
}
