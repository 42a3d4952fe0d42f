import { afterEach, beforeEach, expect, test } from "bun:test";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { connect } from "node:http2";
import { ApiError } from "../../../src/api/mod.ts";
import { Availability, type Outage } from "../../../src/http/app/availability.ts";
import type { Method } from "../../../src/transport/rpc/call/mod.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";
import { until } from "../../harness/until.ts";
import { ask, RawConnection, startDoors, startServer, type TestServer } from "../support.ts";

const OUTAGE = { message: ApiError.DISK_STALLED.message, details: ApiError.DISK_STALLED.details, unableMs: 0 };
/** An envelope that creates a watcher of the key "a", in both Watch services. */
const CREATE = Buffer.from("\0\0\0\0\x05\n\x03\n\x01a");
const GRPC = { ":path": "/etcdserverpb.Watch/Watch", "content-type": "application/grpc", hasleader: "true" };
const CONNECT = { ":path": "/keelson.v1.Watch/Watch", "content-type": "application/connect+proto", hasleader: "true" };
const KEYS = { clusterId: "1", valueSizeMax: 1024 };

let member: TestServer;
beforeEach(async () => {
  member = await startServer({ keys: KEYS });
});
afterEach(() => member.stop());

async function get(path: string, awaited: string, connection = new RawConnection(member.port)): Promise<RawConnection> {
  connection.send(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
  await connection.until((text) => text.includes(awaited));
  return connection;
}

class Session {
  readonly #session = connect(member.url).on("goaway", () => this.hasGoaway = true).on("error", () => {});
  hasGoaway = false;

  /** Returns a function that waits until the watch has received a text. */
  async watch(headers: Record<string, string>): Promise<(text: string) => Promise<unknown>> {
    let received = "";
    const stream = this.#session.request({ ":method": "POST", ...headers }).on("error", () => {});
    await once(stream.on("data", (bytes) => received += bytes).end(CREATE), "data");
    return (text) => until(() => received.includes(text), () => `${text} in ${received}`);
  }
}

const put = (body: string) => ask(member.url, "/kv/a", { method: "PUT", body });

test("an outage closes the connections of /kv, idle or watching, and no others", async () => {
  const [watch, idle, other] = [
    await get("/kv/a?watch", "synced"),
    await get("/kv/a", "404"),
    await get("/livez", "ok"),
  ];
  member.server.setOutage(OUTAGE);
  expect(await watch.closed()).toMatch(/event: interrupted\n.*MEMBER_DISK_STALLED/);
  await idle.closed();
  await get("/version", "etcdserver", other);
});

test("a new watch is refused until the outage ends: with 200 for a page, and 503 for a proxy", async () => {
  member.server.setOutage(OUTAGE);
  expect(await (await get("/kv/a?watch", "interrupted")).until(() => true)).toStartWith("HTTP/1.1 200");
  expect((await ask(member.url, "/kv/a?watch", { headers: { hasleader: "true" } })).status).toBe(503);
  member.server.setOutage(undefined);
  const watch = await get("/kv/a?watch", "synced");
  await member.server.stop(10_000);
  expect(await watch.closed()).toContain("server stopped");
});

test("GOAWAY precedes the end of a Connect watch, and one that needs no leader continues", async () => {
  const session = new Session();
  const [ended, kept] = [await session.watch(CONNECT), await session.watch({ ...CONNECT, hasleader: "false" })];
  member.server.setOutage(OUTAGE);
  await ended("disk is stalled");
  expect(session.hasGoaway).toBe(true);
  await put("later");
  await kept("later");
});

test("Observe ends, and is refused, without asking for a leader", async () => {
  const headers = { ...CONNECT, ":path": "/keelson.v1.Watch/Observe", hasleader: "false" };
  const ended = await new Session().watch(headers);
  member.server.setOutage(OUTAGE);
  const refused = await new Session().watch(headers);
  await Promise.all([ended('"unavailable"'), refused('"unavailable"')]);
});

test("a native gRPC stream continues, even on a connection that it shares with Connect", async () => {
  const session = new Session();
  const [native, ended] = [await session.watch(GRPC), await session.watch(CONNECT)];
  member.server.setOutage(OUTAGE);
  const refused = await session.watch(CONNECT);
  await Promise.all([ended("disk is stalled"), refused("disk is stalled"), put("later")]);
  await native("later");
  expect(session.hasGoaway).toBe(false);
});

test("a connection that has been served since the member lost its leader stays open", async () => {
  const reading = await get("/kv/a?serializable", "404");
  member.server.setOutage({ ...OUTAGE, unableMs: 60_000 });
  await get("/version", "etcdserver", reading);
});

const PUT = '{"key":"YQ=="}';
const TURNS_AWAY = { ...OUTAGE, turnsAway: true };

/** Serves from now on with methods that all refuse, as those of a member that is out of service do. */
async function refuseAll(outage: Outage): Promise<void> {
  let methods: readonly Method[] = [];
  await member.stop();
  await (await startServer((served) => (methods = served, {}))).stop();
  const handle = () => Promise.reject(ApiError.DISK_STALLED);
  member = await startDoors(methods.map((method) => ({ ...method, handle })), { keys: KEYS });
  member.server.setOutage(outage);
}

/** Resolves to the head of the response, in lowercase. */
async function post(path: string, agent = "python-requests/2", type = "application/json"): Promise<string> {
  const connection = new RawConnection(member.port);
  const fields = `Host: localhost\r\nUser-Agent: ${agent}\r\nContent-Type: ${type}\r\nContent-Length: ${PUT.length}`;
  connection.send(`POST ${path} HTTP/1.1\r\n${fields}\r\n\r\n${PUT}`);
  return (await connection.until((text) => text.includes("\r\n\r\n"))).split("\r\n\r\n")[0].toLowerCase();
}

test("while the member turns clients away, a refusal closes even a new connection, and a probe does not", async () => {
  await refuseAll(TURNS_AWAY);
  for (const path of ["/v3/kv/put", "/v3/lease/keepalive", "/v3/watch", "/etcdserverpb.KV/Put"]) {
    expect([path, await post(path)]).toEqual([path, expect.stringMatching(/^http.1.1 503.*connection: close/s)]);
  }
  await (await get("/kv/a", "503")).closed();
  await (await get("/kv/a?watch", "interrupted")).closed();
  await get("/version", "etcdserver", await get("/livez", "ok"));
});

test("without a quorum, a refusal of the gateway keeps its connection, also for an old Patroni", async () => {
  await refuseAll(OUTAGE);
  const head = await post("/v3/kv/put", "Patroni/3.0.2 Python/3.11.2 Linux");
  expect([head.slice(9, 12), head.includes("connection: close")]).toEqual(["503", false]);
});

test("Patroni before 4.0.6 is redirected before its write is proposed, and still gets the member list", async () => {
  member.server.setOutage(TURNS_AWAY);
  for (const version of ["2.1.7", "3.0.2", "4.0.5"]) {
    const head = await post("/v3/kv/put", `Patroni/${version} Python/3.11.2 Linux`);
    expect(head).toStartWith("http/1.1 307");
    expect(head.split("\r\n")).toEqual(expect.arrayContaining(["location: /v3/kv/put", "connection: close"]));
  }
  expect(await post("/v3/cluster/member/list", "Patroni/3.0.2 Python/3.11.2 Linux")).toStartWith("http/1.1 200");
  member.server.setOutage(undefined);
  await get("/kv/a", "404");
  await refuseAll(TURNS_AWAY);
  for (const version of ["4.0.6", "4.0.10", "4.1.0", "10.0.0"]) {
    expect(await post("/v3/kv/put", `Patroni/${version} Python/3.11.2 Linux`)).toStartWith("http/1.1 503");
  }
});

test("a client that retries 40 times a second reconnects 9 times in an outage of a minute", async () => {
  const clock = new SimulatedClock();
  const availability = new Availability(new AbortController().signal, clock);
  availability.setOutage(OUTAGE);
  const closedAtMs = [];
  for (let ms = 0, budget = {}; ms < 60_000; ms += 25, await clock.advance(25)) {
    let isRetired = false;
    const env = { budget, headers: new Map(), outlet: { retireConnection: () => isRetired = true } };
    await availability.guard({ res: new Response(null, { status: 503 }), env } as never, async () => {});
    if (!isRetired) continue;
    closedAtMs.push(ms);
    budget = {};
  }
  expect([closedAtMs[0], closedAtMs.length]).toEqual([500, 9]);
});

test("an outage keeps its age when its cause changes, so a new connection is kept as long", async () => {
  const clock = new SimulatedClock();
  const availability = new Availability(new AbortController().signal, clock);
  availability.setOutage(OUTAGE);
  await clock.advance(5000);
  availability.setOutage({ ...OUTAGE, message: ApiError.NO_LEADER.message });
  let isRetired = false;
  const env = { budget: {}, headers: new Map(), outlet: { retireConnection: () => isRetired = true } };
  for (const [waitMs, expected] of [[0, false], [5499, false], [1, true]] as const) {
    await clock.advance(waitMs);
    await availability.guard({ res: new Response(null, { status: 503 }), env } as never, async () => {});
    expect(isRetired).toBe(expected);
  }
});
