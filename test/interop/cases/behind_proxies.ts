/** Bursts beyond the memory for requests in transit, beside watches and keep-alives, through a reverse proxy. */
import { Buffer } from "node:buffer";
import { connect } from "node:http2";
import { fromBinary } from "@bufbuild/protobuf";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import {
  Lease,
  LeaseKeepAliveRequestSchema,
  LeaseKeepAliveResponseSchema,
} from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Watch, WatchRequestSchema, WatchResponseSchema } from "../../../src/gen/etcdserverpb/watch_pb.ts";
import { until, within } from "../../harness/until.ts";
import { bytes, Client, encode, pathOf, prefixEnd } from "../../processes/client.ts";
import type { Case, Context } from "../context.ts";
import { commandOf, memberFlags, Program } from "../forms.ts";
import { HAPROXY, NGINX, type Ports, type ReverseProxy, TRAEFIK } from "../reverse_proxies.ts";

const VALUE = Buffer.alloc(1_000_000, "value");
/** With the watch and the keep-alive, fewer than the 100 streams that HAProxy allows a connection. */
const BURST_COUNT = 90;
const WATCHED = "watched/";
const LEASE_TTL_SECONDS = 8n;
const KEEP_ALIVE_MS = 250;
const BURST_MS_MAX = 60_000;

export const behindHaproxy: Case = behind("haproxy", HAPROXY);
export const behindNginx: Case = behind("nginx", NGINX);
export const behindTraefik: Case = behind("traefik", TRAEFIK);

function behind(name: string, proxy: ReverseProxy): Case {
  return {
    name: `behind_${name}`,
    about: `bursts of large requests, watches and keep-alives all succeed through ${name}`,
    release: `installs ${name}, and writes 360 MB`,
    needs: [proxy.program],
    run: (context) => serve(context, proxy),
  };
}

/** Returns the durations of the bursts, as text. */
async function serve(context: Context, proxy: ReverseProxy): Promise<string> {
  const { flags, client: url } = memberFlags(context);
  const member = new Program(context, [...commandOf(context, "subject"), ...flags]);
  const ports = { member: Number(new URL(url).port), http1: context.takePort(), http2: context.takePort() };
  const front = new Program(context, [proxy.program.path, ...proxy.configure(context.directory, ports)]);
  await member.serves();
  await until(async () => (await postHttp1(ports, "kv/range", { key: btoa("a") })).ok, "the proxy serves", {
    retriesErrors: true,
  });
  const clients = await Promise.all([0, 1, 2].map(() => Client.open(ports.http2)));
  try {
    return `the bursts took ${(await burstsBesideStreams(clients, ports)).join(", ")} ms`;
  } finally {
    for (const client of clients) client.close();
    await Promise.all([front.stop(), member.stop()]);
  }
}

async function burstsBesideStreams(clients: readonly Client[], ports: Ports): Promise<number[]> {
  const [client] = clients;
  const endLease = await keepLeaseAlive(client);
  const watches = { gRPC: await watchGrpc(client), JSON: await watchJson(ports) };
  const put = (each: Client, key: string) => each.call(KV.method.put, { key: bytes(key), value: VALUE });
  const jsonPut = (i: number) => ({ key: btoa(`json/${i}`), value: VALUE.toString("base64") });
  const session = connect(`http://127.0.0.1:${ports.http2}`, { maxSessionMemory: 1000 }).on("error", () => {});
  const postHttp2 = (request: object) =>
    new Promise<void>((resolve, reject) => {
      const stream = session.request({ ":method": "POST", ":path": "/v3/kv/put" }).on("error", reject);
      stream.on("response", ({ ":status": status }) => status === 200 ? resolve() : reject(`status ${status}`));
      stream.resume().end(JSON.stringify(request));
    });
  const durationsMs = [
    await burst("puts on one connection", BURST_COUNT, (i) => put(client, `${WATCHED}${i}`)),
    await burst("gets", BURST_COUNT, async (i) => {
      const { kvs } = await client.call(KV.method.range, { key: bytes(`${WATCHED}${i}`) });
      if (!VALUE.equals(kvs[0].value)) throw new Error("wrong value");
    }),
    await burst("puts on three connections", 150, (i) => put(clients[i % clients.length], `several/${i}`)),
    await burst("JSON puts over HTTP/2", 60, (i) => postHttp2(jsonPut(i))),
    await burst("JSON puts over HTTP/1.1", 60, async (i) => {
      const response = await postHttp1(ports, "kv/put", jsonPut(i));
      const text = await response.text();
      if (!response.ok) throw new Error(text);
    }),
  ];
  session.destroy();
  for (const [name, eventCount] of Object.entries(watches)) {
    await until(() => eventCount() === BURST_COUNT, () => `all events of the ${name} watch, not ${eventCount()}`);
  }
  await endLease();
  return durationsMs;
}

/** Throws unless all calls succeed. */
async function burst(what: string, count: number, call: (i: number) => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  const results = await Promise.allSettled(Array.from({ length: count }, (_, i) => within(BURST_MS_MAX, call(i))));
  const failures = results.filter((result) => result.status === "rejected");
  if (failures.length > 0) throw new Error(`${failures.length} of ${count} ${what} failed: ${failures[0].reason}`);
  return Math.round(performance.now() - startMs);
}

function postHttp1({ http1 }: Ports, path: string, request: object): Promise<Response> {
  return fetch(`http://127.0.0.1:${http1}/v3/${path}`, { method: "POST", body: JSON.stringify(request) });
}

/** Returns a function that waits for the response to every keep-alive, and throws if the lease has expired. */
async function keepLeaseAlive(client: Client): Promise<() => Promise<void>> {
  const { ID } = await client.call(Lease.method.leaseGrant, { TTL: LEASE_TTL_SECONDS });
  const stream = client.connection.open(pathOf(Lease.method.leaseKeepAlive));
  const ttls: bigint[] = [];
  let sentCount = 0;
  stream.onMessage = (message) => ttls.push(fromBinary(LeaseKeepAliveResponseSchema, message).TTL);
  const renew = (): void => {
    sentCount++;
    stream.sendMessage(encode(LeaseKeepAliveRequestSchema, { ID }));
  };
  const timer = setInterval(renew, KEEP_ALIVE_MS);
  void stream.done.then(() => clearInterval(timer));
  return async () => {
    clearInterval(timer);
    renew();
    await until(() => ttls.length === sentCount || stream.status !== undefined, "a response to every keep-alive");
    if (stream.status !== undefined) throw new Error(`the keep-alive stream has ended: ${stream.status.message}`);
    if (ttls.some((ttl) => ttl !== LEASE_TTL_SECONDS)) throw new Error("the lease has expired");
  };
}

/** Returns a function that counts the events with the right value so far. */
async function watchGrpc(client: Client): Promise<() => number> {
  const stream = client.connection.open(pathOf(Watch.method.watch));
  let isCreated = false;
  let count = 0;
  stream.onMessage = (message) => {
    const { created, events } = fromBinary(WatchResponseSchema, message);
    isCreated ||= created;
    count += events.filter(({ kv }) => VALUE.equals(kv!.value)).length;
  };
  const value = { key: bytes(WATCHED), rangeEnd: prefixEnd(WATCHED) };
  stream.sendMessage(encode(WatchRequestSchema, { requestUnion: { case: "createRequest", value } }));
  await until(() => isCreated, "the gRPC watcher is created");
  return () => count;
}

/** Like `watchGrpc`, over the JSON gateway. */
async function watchJson(ports: Ports): Promise<() => number> {
  const range = { key: btoa(WATCHED), range_end: Buffer.from(prefixEnd(WATCHED)).toString("base64") };
  const { body } = await postHttp1(ports, "watch", { create_request: { ...range, start_revision: 1 } });
  const expected = VALUE.toString("base64");
  let count = 0;
  const read = async (): Promise<void> => {
    let line = "";
    for await (const text of body!.pipeThrough(new TextDecoderStream())) {
      const [rest, ...beginnings] = text.split("\n");
      line += rest;
      for (const beginning of beginnings) {
        for (const { kv } of JSON.parse(line).result.events ?? []) if (kv.value === expected) count++;
        line = beginning;
      }
    }
  };
  // It ends with the member. An earlier end shows as missing events.
  read().catch(() => {});
  return () => count;
}
