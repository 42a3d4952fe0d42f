/** Well-behaved clients ask for many times the buffer budget at once, over every protocol. All of them are served. */
import { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import { fromBinary } from "@bufbuild/protobuf";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Watch, WatchRequestSchema, WatchResponseSchema } from "../../../src/gen/etcdserverpb/watch_pb.ts";
import { delay, within } from "../../harness/until.ts";
import { bytes, Client, encode, pathOf, prefixEnd } from "../../processes/client.ts";
import { type Case, check, type Context, megabytes } from "../context.ts";
import type { Server } from "../server.ts";
import { rawSocket } from "../sockets.ts";

const BUDGET = 16 << 20;
const LARGE = new Uint8Array(500_000).fill(118);
const LARGE_COUNT = 40;
const SERVED_MS_MAX = 240_000;

export const waitingClients: Case = {
  name: "waiting_clients",
  about: "bursts of large requests and responses exceed the buffer budget: they wait, and none is refused",
  async run(context) {
    return `peak ${await burst(context, 0)} of ${megabytes(BUDGET)}, with front threads ${await burst(context, 2)}`;
  },
};

export const stalledClients: Case = {
  name: "stalled_clients",
  about:
    "clients that stop reading or sending are cut off once others wait for their memory, and a paused watcher is not",
  isTimed: true,
  async run(context) {
    await Promise.all([0, 2].map((frontCount) => stall(context, frontCount)));
    return "the others were served";
  },
};

async function stall(context: Context, frontCount: number): Promise<void> {
  const server = context.server({ flags: [`--max-buffered-bytes=${BUDGET}`, `--front-threads=${frontCount}`] });
  await server.start();
  const client = await Client.open(server.port);
  const unread = await Client.open(server.port, { streamWindow: 0 });
  const post = async (path: string, body: string, size = body.length): Promise<Socket> => {
    const socket = await rawSocket(server.port);
    context.onEnd(() => void socket.destroy());
    socket.write(`POST ${path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${size}\r\n\r\n${body}`);
    return socket;
  };
  const watcher = (await post("/v3/watch", `{"create_request":{"key":"${btoa("k/0")}","start_revision":1}}`)).pause();
  for (let i = 0; i < 20; i++) {
    await client.call(KV.method.put, { key: bytes("k/0"), value: LARGE.subarray(0, 200_000 + i) });
  }

  for (let i = 0; i < 8; i++) await post("/v3/kv/put", "{", 2_000_000);
  await delay(500);
  await within(SERVED_MS_MAX, times(8, (key) => client.call(KV.method.put, { key, value: LARGE })));
  // A unary call waits for the end of its WebSocket's messages, as in etcd.
  for (let i = 0; i < 6; i++) {
    const socket = new WebSocket(`ws://127.0.0.1:${server.port}/v3/kv/put`);
    socket.onopen = () => socket.send(JSON.stringify({ value: "A".repeat(20_000) }));
    context.onEnd(() => socket.close());
  }
  await delay(500);
  await within(SERVED_MS_MAX, times(8, (key) => client.call(KV.method.put, { key, value: LARGE })));
  const overwrite = (each: Client, key: Uint8Array) => each.call(KV.method.put, { key, value: LARGE, prevKv: true });
  void times(8, (key) => overwrite(unread, key)).catch(() => {});
  await delay(500);
  await within(SERVED_MS_MAX, times(8, (key) => overwrite(client, key)));
  await server.logs("see --max-buffered-bytes");

  let text = "";
  watcher.on("data", (data) => text += data).resume();
  await client.call(KV.method.put, { key: bytes("k/0"), value: bytes("the end") });
  for (; !text.includes(btoa("the end")); await delay(20)) check(!watcher.destroyed, "the paused watcher was cut off");
  for (const each of [client, unread]) each.close();
  await server.stop("SIGKILL");
}

async function burst(context: Context, frontCount: number): Promise<string> {
  const server = context.server({ flags: [`--max-buffered-bytes=${BUDGET}`, `--front-threads=${frontCount}`] });
  await server.start();
  const client = await Client.open(server.port);
  context.onEnd(() => client.close());
  const steps = [overGrpc, manyMediumRequests, overJson, manyWatchStreams];
  for (const step of steps) await within(SERVED_MS_MAX, step(client, server));
  client.close();
  const metrics = await server.metrics();
  const refusal = server.logLines().find((line) => line.includes("refused a client"));
  check(refusal === undefined, `a client was refused: ${refusal}`);
  const peak = metrics["keelson_buffered_peak_bytes"]!;
  check(peak < 1.5 * BUDGET, `${megabytes(peak)} were buffered`);
  await server.stop("SIGKILL");
  return megabytes(peak);
}

function times<T>(count: number, call: (key: Uint8Array) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, i) => call(bytes(`k/${i}`))));
}

function checkWhole(what: string, values: readonly (Uint8Array | undefined)[]): void {
  check(values.every((value) => value !== undefined && Buffer.compare(value, LARGE) === 0), `${what} lacks a value`);
}

async function overGrpc(client: Client): Promise<void> {
  await times(LARGE_COUNT, (key) => client.call(KV.method.put, { key, value: LARGE }));
  const gets = await times(LARGE_COUNT, (key) => client.call(KV.method.range, { key }));
  checkWhole("a get", gets.map(({ kvs }) => kvs[0]?.value));
  const lists = await times(2, () => client.call(KV.method.range, { key: bytes("k/"), rangeEnd: prefixEnd("k/") }));
  checkWhole("a list", lists.map(({ kvs }) => kvs[LARGE_COUNT - 1]?.value));
  const puts = await times(LARGE_COUNT, (key) => client.call(KV.method.put, { key, value: LARGE, prevKv: true }));
  checkWhole("a put with prev_kv", puts.map(({ prevKv }) => prevKv?.value));
  const deletes = await times(LARGE_COUNT, (key) => client.call(KV.method.deleteRange, { key, prevKv: true }));
  checkWhole("a delete with prev_kv", deletes.map(({ prevKvs }) => prevKvs[0]?.value));
}

/** Responses of this size are copied at once while the budget allows it. */
async function manyMediumRequests(client: Client): Promise<void> {
  const key = bytes("medium");
  const value = LARGE.subarray(0, 40_000);
  await client.call(KV.method.put, { key, value });
  const gets = await times(600, () => client.call(KV.method.range, { key }));
  check(gets.every(({ kvs }) => kvs[0]?.value.length === value.length), "a get lacks its value");
  const get = { request: { case: "requestRange" as const, value: { key } } };
  const touch = { request: { case: "requestPut" as const, value: { key: bytes("touched") } } };
  for (const success of [[get, get, get], [get, get, touch]]) {
    const txns = await times(200, () => client.call(KV.method.txn, { success }));
    check(txns.every(({ responses }) => responses.length === 3), "a transaction lacks a result");
  }
}

async function overJson(_client: Client, server: Server): Promise<void> {
  const value = Buffer.from(LARGE).toString("base64");
  const post = async (path: string, key: Uint8Array, rest: object): Promise<string> => {
    const body = JSON.stringify({ key: Buffer.from(key).toString("base64"), ...rest });
    const init = { method: "POST", headers: { "content-type": "application/json" }, body };
    const response = await fetch(`http://127.0.0.1:${server.port}${path}`, init);
    const text = await response.text();
    check(response.ok, `${path}: ${response.status} ${text}`);
    return text;
  };
  for (const [put, range] of [["/v3/kv/put", "/v3/kv/range"], ["/etcdserverpb.KV/Put", "/etcdserverpb.KV/Range"]]) {
    await times(LARGE_COUNT / 2, (key) => post(put!, key, { value }));
    const texts = await times(LARGE_COUNT / 2, (key) => post(range!, key, {}));
    check(texts.every((text) => text.includes(value)), `${range} lacks a value`);
  }
}

/** One event for all streams, while their client is busy. */
async function manyWatchStreams(client: Client, server: Server): Promise<void> {
  const key = bytes("watched");
  const count = 150;
  const create = encode(WatchRequestSchema, { requestUnion: { case: "createRequest", value: { key } } });
  const watcher = await Client.open(server.port);
  let createdCount = 0;
  let eventCount = 0;
  const streams = Array.from({ length: count }, () => watcher.connection.open(pathOf(Watch.method.watch)));
  for (const stream of streams) {
    stream.onMessage = (message) => {
      const { created, events } = fromBinary(WatchResponseSchema, message);
      if (created) createdCount++;
      eventCount += events.length;
    };
    stream.sendMessage(create);
  }
  const until = async (isDone: () => boolean): Promise<void> => {
    for (; !isDone(); await delay(10)) {
      const status = streams.find((stream) => stream.status !== undefined)?.status;
      check(status === undefined, `a watch has ended: ${status?.message}`);
    }
  };
  await until(() => createdCount === count);
  watcher.connection.stopReading();
  await client.call(KV.method.put, { key, value: LARGE.subarray(0, 200_000) });
  await delay(300);
  watcher.connection.resumeReading();
  await until(() => eventCount === count);
  watcher.close();
}
