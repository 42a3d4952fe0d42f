import { afterAll, expect, test } from "bun:test";
import { Buffer } from "node:buffer";
import { ApiError, fromApply } from "../../../../src/api/errors.ts";
import { withStandardCode } from "../../../../src/api/services/observe_call.ts";
import { KV } from "../../../../src/gen/etcdserverpb/kv_pb.ts";
import { endText } from "../../../../src/http/routes/keys/events.ts";
import { encodeUpdate } from "../../../../src/http/routes/keys/updates.ts";
import { Code, ownError, RpcError, tryLater } from "../../../../src/transport/rpc/call/mod.ts";
import { ObserveResponseSchema } from "../../../../src/gen/keelson/v1/watch_pb.ts";
import { until } from "../../../harness/until.ts";
import { bytes, Client, encode, text } from "../../../processes/client.ts";
import { ask, RawConnection, startDoors, startServer } from "../../support.ts";

const keys = { clusterId: "c1", valueSizeMax: 1.5 * 1024 * 1024 };
const server = await startServer({ keys });
const grpc = await Client.open(server.port);
afterAll(async () => {
  grpc.close();
  await server.stop();
});

const { body: opening } = await ask(server.url, "/kv/a?watch", { lines: 8 });
const [, ORIGIN, CLUSTER, MARK] = /^id: ((\w+)-(\w{12}))-1$/m.exec(opening)!;

/** Writes all in one revision, and returns that. A key without a value is deleted. */
async function write(...pairs: [key: string | Uint8Array, value?: string | Uint8Array][]): Promise<number> {
  const success = pairs.map((pair) => {
    const [key, value] = pair.map((each) => typeof each === "string" ? bytes(each) : each);
    return { request: { case: value ? "requestPut" as const : "requestDeleteRange" as const, value: { key, value } } };
  });
  return Number((await grpc.call(KV.method.txn, { success })).header!.revision);
}

/** Over HTTP/1.0, as nginx asks, so that the body has no chunks. */
class Stream extends RawConnection {
  constructor(target: string, lastId = "", port = server.port) {
    super(port);
    this.send(`GET ${target} HTTP/1.0\r\nLast-Event-ID: ${lastId}\r\n\r\n`);
  }

  /** Waits for the event with this ID, and closes. */
  async eventsUpTo(revision: number) {
    await this.until((text) => text.endsWith("\n\n") && text.includes(`id: ${ORIGIN}-${revision}\n`));
    this.socket.destroy();
    const blocks = Buffer.from(this.text.split("\r\n\r\n")[1], "latin1").toString().trimEnd().split("\n\n");
    expect(blocks[0]).toMatch(/^retry: \d+\nevent: |^retry: \d+\nid: none\n/);
    return blocks.map((block) => {
      const fields = block.split("\n").map((line) => /^(\w+): ?(.*)$/s.exec(line)!.slice(1));
      const { event = "message", id, data } = Object.fromEntries(fields);
      return { event, id, ...JSON.parse(data) };
    });
  }
}

const namesOf = (events: { event: string }[]) => events.map(({ event }) => event).join(" ");

test("a watch has the state in pages without an ID, and then one event for each revision", async () => {
  const start = await write(["a/1", "x".repeat(200_000)], ["a/2", "x".repeat(200_000)], ["b", "other"]);
  const stream = new Stream("/kv?prefix=a/&watch");
  await stream.until((text) => text.includes("reset"));
  await write(["a/1"], ["a/3", "new\n\nline"]);
  await write(["a/2", ""]);
  expect(await stream.eventsUpTo(start + 2)).toMatchObject([
    { event: "reset", id: "none" },
    { event: "message", id: undefined, entries: [{ key: "a/1" }] },
    { event: "message", id: undefined, entries: [{ key: "a/2" }] },
    { event: "synced", id: `${ORIGIN}-${start}` },
    { id: `${ORIGIN}-${start + 1}`, entries: [{ key: "a/1", deleted: true }, { key: "a/3", value: "new\n\nline" }] },
    { id: `${ORIGIN}-${start + 2}`, revision: start + 2, entries: [{ key: "a/2", value: "", version: 2 }] },
  ]);
});

test("it resumes behind an ID, unless that is compacted, of another cluster or in the future", async () => {
  const first = await write(["c", "1"]);
  for (const value of ["2", "3", "4"]) await write(["c", value]);
  await grpc.call(KV.method.compact, { revision: BigInt(first + 1) });
  const after = (id: string) => new Stream("/kv/c?watch", id).eventsUpTo(first + 3);
  // Another member may know more marks.
  for (const origin of [ORIGIN, `${CLUSTER}-000cf2.${MARK}`]) {
    expect(await after(`${origin}-${first + 1}`)).toMatchObject([
      { event: "progress", id: `${ORIGIN}-${first + 1}` },
      { entries: [{ value: "3" }] },
      { entries: [{ value: "4" }] },
    ]);
  }
  for (
    const id of [
      `${ORIGIN}-${first}`,
      `c2-${MARK}-${first + 1}`,
      `${CLUSTER}-000cf2-${first + 1}`,
      `${CLUSTER}--${first + 1}`,
      `${CLUSTER}-000cf2.${MARK.slice(0, 4)}f1-${first + 1}`,
      `${ORIGIN}-${first + 4}`,
      "nonsense",
    ]
  ) {
    expect([id, namesOf(await after(id))]).toEqual([id, "reset message synced"]);
  }
});

test("the parameter lastEventId is the position, unless the header has one", async () => {
  const first = await write(["d", "1"]);
  for (const value of ["2", "3"]) await write(["d", value]);
  const names = async (parameter: string, header = "") =>
    namesOf(await new Stream(`/kv/d?watch&_=1&lastEventId=${parameter}`, header).eventsUpTo(first + 2));
  expect(await names(`${ORIGIN}-${first}`)).toBe("progress message message");
  expect(await names(`${ORIGIN}-${first}`, `${ORIGIN}-${first + 1}`)).toBe("progress message");
  expect(await names(`${ORIGIN}-${first}`, "none")).toBe("reset message synced");
  expect(await names("")).toBe("reset message synced");
});

test("no message of the state exceeds 64 KiB, however much its values grow as JSON", async () => {
  const pairs = Array.from({ length: 100 }, (_, i): [string, string] => [`e/${100 + i}`, "€€\0".repeat(300)]);
  const revision = await write(...pairs);
  const stream = new Stream("/kv?prefix=e/&watch");
  const entries = (await stream.eventsUpTo(revision)).flatMap(({ entries = [] }) => entries);
  expect(entries.map(({ key, value }) => [key, value])).toEqual(pairs);
  expect(Math.max(...stream.text.split("\n\n").map(({ length }) => length))).toBeLessThan(64 * 1024);
});

test("a large event has the same entries as a list", async () => {
  const longKey = `large/${"ü".repeat(20_000)}`;
  const unfinished = bytes("€".repeat(30_000)).subarray(0, -1);
  const start = await write([`${longKey}/gone`, "x"]);
  await write(
    ["large/a", "small"],
    ["large/b", `\ufeff${'😀"\0€'.repeat(30_000)}`],
    ["large/c", unfinished],
    [longKey, ""],
    [Buffer.concat([bytes(longKey), Uint8Array.of(0xff)]), "x"],
  );
  const entries = [];
  for (let query = "?prefix=large/"; query !== undefined;) {
    const page = await (await fetch(`${server.url}/kv${query}`)).json();
    entries.push(...page.entries);
    query = page.next;
  }
  await write([`${longKey}/gone`], ["large/d", "x".repeat(100_000)]);
  const [, puts, deletes] = await new Stream("/kv?prefix=large/&watch", `${ORIGIN}-${start}`).eventsUpTo(start + 2);
  expect(puts.entries).toEqual(entries.filter(({ modRevision }: { modRevision: number }) => modRevision > start));
  expect(puts.entries).toHaveLength(5);
  expect(deletes.entries[0]).toEqual({ key: `${longKey}/gone`, deleted: true, modRevision: start + 2 });
  await until(() => server.budget.used < 100_000);
});

test("a member that stops says so, and leaves the response incomplete", async () => {
  const stopping = await startServer({ keys });
  const connection = new RawConnection(stopping.port);
  connection.send("GET /kv/a?watch HTTP/1.1\r\nHost: localhost\r\n\r\n");
  await connection.until((text) => text.includes("synced"));
  await stopping.stop();
  await connection.closed();
  expect(connection.text).toMatch(/event: interrupted\n.*SERVER_STOPPED.*\n\n\r\n$/);
});

test("a transient failure is a 200 that says when to return, and a permanent one has its status", async () => {
  let failure = tryLater("RATE_LIMIT_EXCEEDED", { waitMs: 7000 });
  const failing = await startDoors([{
    kind: "server_streaming",
    path: "/keelson.v1.Watch/Observe",
    handle: () => Promise.reject(failure),
  }], { keys });
  const body = expect.stringMatching(/^retry: [89]\d{3}\nevent: interrupted\ndata: .*RATE_LIMIT_EXCEEDED.*\n\n$/);
  expect(await ask(failing.url, "/kv/a?watch")).toMatchObject({ status: 200, body });
  failure = tryLater("GUEST_LIMIT_EXCEEDED", { detail: "--max-connections" });
  expect((await ask(failing.url, "/kv/a?watch")).body).toMatch(/^retry: [12]\d{4}\n/);
  failure = new RpcError(Code.PERMISSION_DENIED, "etcdserver: permission denied");
  expect((await ask(failing.url, "/kv/a?watch")).status).toBe(403);
  await failing.stop();
});

test.each([
  [7n, 'event: progress\ndata: {"revision":7}\nid: c1--7\n\n'],
  [0n, "event: progress\ndata: {}\n\n"],
])("a heartbeat has an ID only if it has a revision: %#", (revision, expected) => {
  expect(text(encodeUpdate(encode(ObserveResponseSchema, { progress: true, position: "c1--7", revision })))).toBe(
    expected,
  );
});

test.each([
  ["interrupted", 410, ApiError.COMPACTED],
  ["interrupted", 429, ApiError.TOO_MANY_REQUESTS],
  ["interrupted", 429, ownError("TOO_MANY_WATCHERS")],
  ["interrupted", 503, ApiError.LEARNER_UNSUPPORTED],
  ["interrupted", 503, ownError("WATCH_CREDENTIALS_EXPIRED")],
  ["failed", 401, fromApply("user_empty")],
  ["failed", 403, fromApply("permission_denied")],
])("an error of Observe is the event %s with the status %d", (event, status, error) => {
  expect(endText(withStandardCode(error))).toMatch(new RegExp(`^event: ${event}\n.*"status":${status}`));
});
