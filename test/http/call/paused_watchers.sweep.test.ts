/** A watcher that pauses in a large response holds a few pieces of it, over every protocol that HTTP carries. */
import { Buffer } from "node:buffer";
import { connect as connectHttp2 } from "node:http2";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { WatchRequestSchema, WatchResponseSchema } from "../../../src/gen/keelson/v1/watch_pb.ts";
import { STALL_MS } from "../../../src/transport/admission/mod.ts";
import { RING_SIZE } from "../../harness/relay.ts";
import { until } from "../../harness/until.ts";
import { ask, RawConnection, startServer, type TestServer } from "../support.ts";

/** Together more than the buffers of a socket take. */
const VALUES = Array.from({ length: 7 }, (_, i) => Buffer.alloc(1_000_000 + i, `value ${i}`).toString("base64"));
const KEY = btoa("key");
const BINARY_REQUEST = Buffer.from(
  toBinary(WatchRequestSchema, create(WatchRequestSchema, { creates: [{ key: Buffer.from("key") }] })),
).toString("latin1");
const CONNECT_PATH = "/keelson.v1.Watch/Watch";
const GATEWAY_REQUEST = JSON.stringify({ create_request: { key: KEY } });
const PING = "\x89\x80\0\0\0\0";

let server: TestServer;
beforeAll(async () => {
  server = await startServer();
});
afterAll(() => server.stop());

interface Protocol {
  readonly request: string;
  /** The values, in base64, of the complete messages in a response. Throws if a message is malformed. */
  valuesIn(response: string): string[];
}

function post(path: string, type: string, body: string, version = "1.1"): string {
  return `POST ${path} HTTP/${version}\r\nHost: x\r\nContent-Type: ${type}\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
}

function enveloped(message: string): string {
  return `\0\0\0\0${String.fromCharCode(message.length)}${message}`;
}

/** Cuts `text` into the complete items. `headOf` gives the sizes of an item's head, content and tail. */
function split(text: string, headOf: (head: Buffer) => [head: number, size: number, tail: number]): string[] {
  const items: string[] = [];
  for (let at = 0; at + 10 < text.length;) {
    const [head, size, tail] = headOf(Buffer.from(text.slice(at, at + 10), "latin1"));
    if (at + head + size > text.length) break;
    items.push(text.slice(at + head, at + head + size));
    at += head + size + tail;
  }
  return items;
}

const bodyOf = (response: string): string => response.slice(response.indexOf("\r\n\r\n") + 4);
const chunksOf = (response: string): string[] =>
  split(bodyOf(response), (head) => [head.indexOf("\n") + 1, parseInt(head.toString("latin1"), 16), 2]);
const envelopesOf = (response: string): string[] =>
  split(chunksOf(response).join(""), (head) => [5, head.readUInt32BE(1), 0]);
const framesOf = (response: string): string[] =>
  split(bodyOf(response), (head) => {
    if (head[1] === 127) return [10, head.readUInt32BE(6), 0];
    return head[1] === 126 ? [4, head.readUInt16BE(2), 0] : [2, head[1], 0];
  });

function jsonValues(text: string): string[] {
  const { result, response } = JSON.parse(text);
  return (result ?? response)?.events?.map(({ kv }: { kv: { value: string } }) => kv.value) ?? [];
}

function binaryValues(text: string): string[] {
  const { message } = fromBinary(WatchResponseSchema, Buffer.from(text, "latin1"));
  if (message.case !== "response") return [];
  return message.value.events.map(({ kv }) => Buffer.from(kv!.value).toString("base64"));
}

function envelopeProtocol(type: string): Protocol {
  const isJson = type.endsWith("json");
  return {
    request: post(CONNECT_PATH, type, enveloped(isJson ? JSON.stringify({ creates: [{ key: KEY }] }) : BINARY_REQUEST)),
    valuesIn: (response) => envelopesOf(response).flatMap(isJson ? jsonValues : binaryValues),
  };
}

const PROTOCOLS: Readonly<Record<string, Protocol>> = {
  gateway: {
    request: post("/v3/watch", "application/json", GATEWAY_REQUEST),
    valuesIn: (response) => chunksOf(response).flatMap(jsonValues),
  },
  gatewayHttp10: {
    request: post("/v3/watch", "application/json", GATEWAY_REQUEST, "1.0"),
    valuesIn: (response) => bodyOf(response).split("\n").slice(0, -1).flatMap(jsonValues),
  },
  gatewayHttp10AcceptingChunks: {
    request: post("/v3/watch", "application/json", GATEWAY_REQUEST, "1.0").replace("Host", "TE: chunked\r\nHost"),
    valuesIn: (response) => bodyOf(response).split("\n").slice(0, -1).flatMap(jsonValues),
  },
  webSocket: {
    request: "GET /v3/watch HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
      "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n" +
      `\x81${String.fromCharCode(0x80 | GATEWAY_REQUEST.length)}\0\0\0\0${GATEWAY_REQUEST}`,
    valuesIn: (response) => framesOf(response).filter((frame) => frame !== "").flatMap(jsonValues),
  },
  connectJson: envelopeProtocol("application/connect+json"),
  connectBinary: envelopeProtocol("application/connect+proto"),
  grpcWebJson: envelopeProtocol("application/grpc-web+json"),
  grpcWebBinary: envelopeProtocol("application/grpc-web+proto"),
  grpcWebText: {
    request: post(CONNECT_PATH, "application/grpc-web-text", btoa(enveloped(BINARY_REQUEST))),
    valuesIn: (response) =>
      split(chunksOf(response).map(atob).join(""), (head) => [5, head.readUInt32BE(1), 0]).flatMap(binaryValues),
  },
};

async function call(path: string, request: object): Promise<{ header: { revision: string } }> {
  const { status, body } = await ask(server.url, path, { method: "POST", body: JSON.stringify(request) });
  expect(status).toBe(200);
  return JSON.parse(body);
}

async function pausedWatcher({ request }: Protocol): Promise<RawConnection> {
  const connection = new RawConnection(server.port);
  connection.send(request);
  // The first response says that the watcher was created.
  await connection.until((text) => text.includes("\r\n\r\n") && bodyOf(text).length > 25);
  connection.socket.pause();
  return connection;
}

async function putValues(): Promise<void> {
  for (const value of VALUES) await call("/v3/kv/put", { key: KEY, value });
  await until(() => server.budget.transitPool.used === 0, "no paused watcher holds memory in transit");
}

test("paused watchers hold a small part of a response, and get every event whole when they read again", async () => {
  const protocols = Object.values(PROTOCOLS);
  const watchers = await Promise.all(protocols.map(pausedWatcher));
  await putValues();
  expect(server.budget.used / watchers.length).toBeLessThan(150_000);
  const webSocket = watchers[protocols.indexOf(PROTOCOLS.webSocket)];
  webSocket.send(PING);
  for (const [i, { valuesIn }] of protocols.entries()) {
    watchers[i].socket.resume();
    await watchers[i].until((text) => text.length > 7_000_000);
    await until(() => valuesIn(watchers[i].text).length >= VALUES.length, `the events of protocol ${i}`);
    expect(valuesIn(watchers[i].text).map((value) => VALUES.indexOf(value))).toEqual([...VALUES.keys()]);
  }
  await until(() => framesOf(`${webSocket.text}padding....`).includes(""), "the pong arrives between two frames");
  for (const { socket } of watchers) socket.destroy();
  await until(() => server.budget.used === 0);
});

test("a watcher whose unsent events are compacted loses its connection or is told, and gets no wrong event", async () => {
  using printed = spyOn(console, "error");
  const protocols = [PROTOCOLS.gateway, PROTOCOLS.webSocket, PROTOCOLS.connectJson];
  const watchers = await Promise.all(protocols.map(pausedWatcher));
  await putValues();
  const { header } = await call("/v3/kv/put", { key: KEY });
  await call("/v3/kv/compaction", { revision: header.revision, physical: true });
  for (const [i, { valuesIn }] of protocols.entries()) {
    const watcher = watchers[i];
    watcher.socket.resume();
    await watcher.until((text) => text.slice(-400).includes("compact"));
    const positions = valuesIn(watcher.text).map((value) => VALUES.indexOf(value));
    expect(positions).toEqual([...positions.keys()]);
    watcher.socket.destroy();
  }
  await until(() => server.budget.used === 0);
  expect(printed).not.toHaveBeenCalled();
});

test("paused watchers share an event, and are ended only when others need their memory", async () => {
  const { budget } = server;
  const session = connectHttp2(server.url, { settings: { initialWindowSize: 1000 } });
  const streams = Array.from(
    { length: 20 },
    () =>
      session.request({ ":method": "POST", ":path": "/v3/watch" }).on("error", () => {}).end(GATEWAY_REQUEST).resume(),
  );
  await Promise.all(streams.map((stream) => new Promise((resolve) => stream.once("data", resolve))));
  const sockets = await Promise.all([PROTOCOLS.gateway, PROTOCOLS.webSocket].map(pausedWatcher));
  for (const stream of streams) stream.pause();
  const { lastingLeftSize } = budget;
  const value = Buffer.alloc(200_000).toString("base64");
  await call("/v3/kv/put", { key: KEY, value });
  // A relay carries the event to one stream after the other, and holds a copy meanwhile.
  await until(() => streams.every((stream) => stream.readableLength > 0), "each stream has a part of the event");
  await until(() => budget.unsent.size.used > value.length && budget.transitPool.used === 0);
  expect(budget.unsent.size.used).toBeLessThan(2 * value.length);
  expect(lastingLeftSize - budget.lastingLeftSize).toBeLessThan(value.length);
  await putValues();

  budget.unsent.trim();
  expect(budget.refusals.bytes).toBe(0);
  budget.unsent.size.add(budget.limit);
  await until(() => (budget.unsent.trim(), budget.pooledSize < 4096), "all are ended");
  budget.unsent.size.add(-budget.limit);
  session.destroy();
  for (const { socket } of sockets) socket.destroy();
  await until(() => budget.used === 0);
});

test("the watchers of one large event share its encoding, and each gets its own bytes", async () => {
  const { budget } = server;
  const session = connectHttp2(server.url, { settings: { initialWindowSize: 1000 } });
  const watch = (id: number) =>
    session.request({ ":method": "POST", ":path": "/v3/watch" }).on("error", () => {})
      .end(JSON.stringify({ create_request: { key: KEY, watch_id: id } })).resume();
  // The last one's message has the same size, and differs in one byte.
  const streams = Array.from({ length: 101 }, (_, i) => watch(i < 100 ? 1 : 2));
  await Promise.all(streams.map((stream) => new Promise((resolve) => stream.once("data", resolve))));
  for (const stream of streams) stream.pause();
  const value = Buffer.alloc(300_000, "large").toString("base64");
  await call("/v3/kv/put", { key: KEY, value });
  await until(() => budget.unsent.size.used > value.length && budget.transitPool.used === 0);
  // Through a relay, each stream also holds about 40 KB of its own.
  expect(budget.unsent.size.used).toBeLessThan(3 * value.length + (RING_SIZE ? streams.length * 50_000 : 0));
  for (const [i, id] of [[99, "1"], [100, "2"]] as const) {
    let line = "";
    streams[i].on("data", (bytes) => line += bytes).resume();
    await until(() => line.endsWith("\n"), "the event");
    expect([JSON.parse(line).result.watch_id, jsonValues(line)]).toEqual([id, [value]]);
  }
  session.destroy();
  await until(() => budget.used === 0);
});

test("a watcher that reads, and a large get, do not wait for paused watchers that fill the space", async () => {
  const { budget } = server;
  const session = connectHttp2(server.url, { settings: { initialWindowSize: 1000 } });
  const refusedBefore = budget.refusals.bytes;
  const takenSize = budget.limit / 2 - 2_000_000;
  // Their IDs differ, so they share no encoding.
  const streams = Array.from(
    { length: 40 },
    (_, i) =>
      session.request({ ":method": "POST", ":path": "/v3/watch" }).on("error", () => {})
        .end(JSON.stringify({ create_request: { key: KEY, watch_id: i + 1 } })).resume(),
  );
  await Promise.all(streams.map((stream) => new Promise((resolve) => stream.once("data", resolve))));
  for (const stream of streams) stream.pause();
  const reader = await pausedWatcher(PROTOCOLS.gateway);
  reader.socket.resume();
  budget.unsent.size.add(takenSize);
  for (const [i, size] of [200_000, 8000, 300_000].entries()) {
    await call("/v3/kv/put", { key: KEY, value: Buffer.alloc(size).toString("base64") });
    await until(() => PROTOCOLS.gateway.valuesIn(reader.text).length > i, "the event", { timeoutMs: STALL_MS / 2 });
    await call("/v3/kv/range", { key: KEY });
  }
  expect(budget.refusals.bytes).toBeGreaterThan(refusedBefore);
  expect(budget.unsent.size.used).toBeLessThan(budget.limit / 2 + 1_000_000);
  budget.unsent.size.add(-takenSize);
  session.destroy();
  reader.socket.destroy();
  await until(() => budget.used === 0);
});
