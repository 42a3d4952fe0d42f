/**
 * CPU time per request, relative to the last release. A machine's speed changes by more within seconds than a regression
 * costs, so both servers run at once and take the load in short, alternating slices. Each round gives one ratio.
 *
 * The rows `release-put`, `release-get`, `release-txn`, `release-compact`, `release-renewal`, `release-watch`,
 * `release-connect` and `release-connect-json` compare a single member with the last release, which is built from the
 * repository's history. The run exits with 1 if the median ratio of a row exceeds 1.05, or 1.10 for Connect. Single
 * rounds differ by about 3 %, so `.ci/report` runs nine. `release-leader-put` and `release-follower-put` compare two clusters
 * of three in the same way: the puts go to that member, and only its CPU time counts.
 *
 *   npm run bench -- --only release-put,release-get --rounds 5
 *   npm run bench -- --only release-get --reference /tmp/keelson-before   # against another executable
 */
import { dirname, join } from "node:path";
import { create, toBinary, toJsonString } from "@bufbuild/protobuf";
import { utf8 } from "../../src/base/bytes.ts";
import { KV, RangeRequestSchema } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { pathOf } from "../../src/transport/rpc/call/paths.ts";
import { builtCheckoutOf } from "../drill/site/programs.ts";
import { LAST_RELEASE } from "../runner/last_release.ts";
import { Server } from "../interop/process.ts";
import { bytes } from "../processes/client.ts";
import type { MemberProcess } from "../processes/member.ts";
import type { Requirement } from "../runner/mod.ts";
import { agreedLeader, placeCluster } from "./cluster.ts";
import type { ClusterGroup, Group, Row, Scale } from "./definitions.ts";
import {
  callLightly,
  type LightMethod,
  type LightTarget,
  putRequest,
  renewLightly,
  watchLightly,
} from "./light_client.ts";
import { cpuMicroseconds, type Figures } from "./measure.ts";

/** Rounds differ by about 3 %, and so can two builds of one commit. */
const RATIO_MAX = 1.05;
/** Much of a Connect call is spent in libraries. */
const CONNECT_RATIO_MAX = 1.1;
/** Measured slices for each server. Half as many come first, for the compilers. */
const SLICES = 20;
/** Batches as small as those of 100 clients on 10 connections, so that the work per read and per turn counts too. */
const OPEN_CALLS = 8;
const WATCHERS = 1000;
const LEASES = 64;
/** Seconds. No lease expires during a round. */
const LEASE_TTL = 3600n;
const CALL_TIMEOUT_MS = 60_000;

/** One slice of a load. It resolves to the number of requests or events. */
type Slice = () => Promise<number>;

interface Work {
  readonly title: string;
  /** Default: RATIO_MAX. */
  readonly ratioMax?: number;
  prepare(server: MemberProcess, scale: Scale): Promise<Slice>;
}

const WORKS: Record<string, Work> = {
  "release-put": { title: "put", prepare: (server, scale) => calls(server, "Put", scale.putTotal / SLICES) },
  "release-get": { title: "get", prepare: (server, scale) => calls(server, "Range", scale.rangeTotal / SLICES) },
  "release-compact": { title: "put with compactions", prepare: putsWithCompactions },
  "release-txn": { title: "transaction", prepare: (server, scale) => calls(server, "Txn", scale.putTotal / SLICES) },
  "release-watch": {
    title: "watch event",
    async prepare(server, scale) {
      const put = await watchLightly(targetOf(server), WATCHERS);
      const count = scale.singleTotal / 50;
      return () => put(count).then(() => count * WATCHERS);
    },
  },
  "release-renewal": { title: "lease renewal", prepare: renewals },
  "release-connect": {
    title: "get over Connect",
    ratioMax: CONNECT_RATIO_MAX,
    prepare: (server, scale) => connectGets(server, "proto", scale),
  },
  "release-connect-json": {
    title: "get over Connect in JSON",
    ratioMax: CONNECT_RATIO_MAX,
    prepare: (server, scale) => connectGets(server, "json", scale),
  },
};

/** The puts go to the member of three that the row measures. */
const CLUSTER_WORKS = {
  "release-leader-put": { title: "put at the leader of three", ratioMax: RATIO_MAX, isAtLeader: true },
  "release-follower-put": { title: "put at a follower of three", ratioMax: RATIO_MAX, isAtLeader: false },
};

export const RELEASE_ROWS: Row[] = Object.entries({ ...WORKS, ...CLUSTER_WORKS }).map((
  [name, { title, ratioMax = RATIO_MAX }],
) => ({
  name,
  title: `${title}, against the last release`,
  figures: {
    cpu: { title: "server CPU for each", unit: "us", digits: 2 },
    release: { title: "that of the release", unit: "us", digits: 2 },
    ratio: { title: "their ratio", unit: "", digits: 3, bar: { kind: "value", most: ratioMax, isRequired: true } },
  },
}));

const RELEASE: Requirement = { provide: () => void builtCheckoutOf(LAST_RELEASE) };

export const RELEASE_GROUPS: (Group | ClusterGroup)[] = [{
  rows: Object.keys(WORKS),
  once: false,
  isOursAlone: true,
  requirements: [RELEASE],
  async run(server, scale, wanted, reference) {
    const release = new Server({
      kind: "subject",
      command: reference ?? releaseCommand(),
      directory: dirname(server.dataDirectory),
      clientPort: server.port + 2,
      peerPort: server.port + 3,
    });
    try {
      await release.start();
      const figures: Record<string, Figures> = {};
      for (const [name, work] of Object.entries(WORKS)) {
        if (wanted(name)) figures[name] = await compare([server, release], work, scale);
      }
      return figures;
    } finally {
      await release.stop("SIGKILL");
    }
  },
}, {
  rows: Object.keys(CLUSTER_WORKS),
  isOursAlone: true,
  requirements: [RELEASE],
  rounds: ({ rounds }) => rounds,
  async runOnCluster(cluster, scale, wanted, { host, reference = releaseCommand() }) {
    const release = placeCluster(host, { command: reference.split(/\s+/) }, { filePrefix: "release-" });
    await release.start();
    const figures: Record<string, Figures> = {};
    for (const [name, { isAtLeader }] of Object.entries(CLUSTER_WORKS)) {
      if (!wanted(name)) continue;
      const members = await Promise.all([cluster, release].map(async (each) => {
        const leader = await agreedLeader(each);
        return each.members.find((member) => (member === leader) === isAtLeader)!;
      }));
      figures[name] = await compare(
        members,
        { prepare: (member) => calls(member, "Put", scale.putTotal / SLICES) },
        scale,
      );
    }
    return figures;
  },
}];

function releaseCommand(): string {
  return join(builtCheckoutOf(LAST_RELEASE), "dist", "keelson");
}

/** The CPU time between a server's slices counts too: checkpoints and collections continue there. */
async function compare(servers: readonly MemberProcess[], work: Pick<Work, "prepare">, scale: Scale): Promise<Figures> {
  const slices: Slice[] = [];
  for (const server of servers) slices.push(await work.prepare(server, scale));
  const alternate = async (sliceCount: number): Promise<number> => {
    let count = 0;
    for (let i = 0; i < sliceCount; i++) {
      count += await slices[i % 2]();
      await slices[1 - i % 2]();
    }
    return count;
  };
  await alternate(SLICES / 2);
  const before = servers.map(({ pid }) => cpuMicroseconds(pid));
  const count = await alternate(SLICES);
  const [cpu, release] = servers.map(({ pid }, i) => (cpuMicroseconds(pid) - before[i]) / count);
  return { cpu, release, ratio: cpu / release };
}

async function calls(server: MemberProcess, method: LightMethod, count: number): Promise<Slice> {
  // So that every get and comparison finds its key.
  await callLightly(targetOf(server), "Put", 10_000);
  return () => callLightly(targetOf(server), method, count, { openMax: OPEN_CALLS }).then(() => count);
}

/** Between two compactions a fifth of the keys is updated, at random, which leaves every slab partly dead. */
async function putsWithCompactions(server: MemberProcess, scale: Scale): Promise<Slice> {
  const count = scale.putTotal / SLICES;
  const all = Array.from({ length: 5 * count }, (_, i) => putRequest(utf8(`compacted${String(i).padStart(6, "0")}`)));
  await callLightly(targetOf(server), "Put", all.length, { requests: all });
  return async () => {
    const requests = Array.from({ length: count }, () => all[Math.floor(Math.random() * all.length)]);
    await callLightly(targetOf(server), "Put", count, { requests, openMax: OPEN_CALLS });
    await server.withClient(async (client) => {
      const { header } = await client.call(KV.method.range, { key: bytes("revision") });
      await client.call(KV.method.compact, { revision: header!.revision, physical: true });
    }, CALL_TIMEOUT_MS);
    return count;
  };
}

async function renewals(server: MemberProcess, scale: Scale): Promise<Slice> {
  const grants = await server.withClient(
    (client) =>
      Promise.all(Array.from({ length: LEASES }, () => client.call(Lease.method.leaseGrant, { TTL: LEASE_TTL }))),
    CALL_TIMEOUT_MS,
  );
  const ids = grants.map(({ ID }) => ID);
  const roundCount = Math.ceil(scale.rangeTotal / SLICES / LEASES);
  return () => renewLightly(targetOf(server), ids, roundCount).then(() => roundCount * LEASES);
}

/** Gets of one small value, on HTTP/1.1 connections that stay open. */
async function connectGets(server: MemberProcess, encoding: "proto" | "json", scale: Scale): Promise<Slice> {
  const key = bytes("connect");
  const value = new Uint8Array(256);
  const request = create(RangeRequestSchema, { key });
  await server.withClient((client) => client.call(KV.method.put, { key, value }), CALL_TIMEOUT_MS);
  const url = server.url + pathOf(KV.method.range);
  const headers = { "content-type": `application/${encoding}`, "connect-protocol-version": "1" };
  const body = encoding === "json" ? toJsonString(RangeRequestSchema, request) : toBinary(RangeRequestSchema, request);
  const countEach = Math.ceil(scale.rangeTotal / 8 / SLICES / OPEN_CALLS);
  const getInTurn = async (): Promise<void> => {
    for (let i = 0; i < countEach; i++) {
      const response = await fetch(url, { method: "POST", headers, body });
      const { byteLength } = await response.arrayBuffer();
      if (!response.ok || byteLength < value.length) {
        throw new Error(`a get returned status ${response.status} and ${byteLength} bytes`);
      }
    }
  };
  return () => Promise.all(Array.from({ length: OPEN_CALLS }, getInTurn)).then(() => countEach * OPEN_CALLS);
}

function targetOf({ port }: MemberProcess): LightTarget {
  return { port, isTls: false };
}
