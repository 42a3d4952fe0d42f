import { afterAll, expect, spyOn, test } from "bun:test";
import { Buffer } from "node:buffer";
import fc from "fast-check";
import { bytesFromLatin1, latin1 } from "../../../../src/base/bytes.ts";
import { KV } from "../../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../../src/gen/etcdserverpb/lease_pb.ts";
import { cleanPath } from "../../../../src/http/exchange/mod.ts";
import { Budget } from "../../../../src/transport/admission/budget.ts";
import { until } from "../../../harness/until.ts";
import { bytes, Client } from "../../../processes/client.ts";
import { ask, RawConnection, type RawRequest, startDoors, startServer } from "../../support.ts";

const VALUE_SIZE_MAX = 1.5 * 1024 * 1024;
const DATE = "Thu, 01 Jan 2026 00:00:00 GMT";
const keys = { clusterId: "c1", valueSizeMax: VALUE_SIZE_MAX };
const server = await startServer({ keys });
const grpc = await Client.open(server.port);
afterAll(async () => {
  grpc.close();
  await server.stop();
});

/** `line` is a method and a target. */
function send(line: string, headers: Record<string, string> = {}, body?: RawRequest["body"]) {
  const [method, target] = line.split(" ");
  return ask(server.url, target, { method, headers, body, isBinary: true });
}
const status = async (...request: Parameters<typeof send>) => (await send(...request)).status;
const json = async (target: string) => await (await fetch(server.url + target)).json();
const revision = async () => (await json("/kv?prefix=none")).revision;

test("a value is put, read, swapped and deleted by its ETag", async () => {
  expect(await status("GET /kv/a/b")).toBe(404);
  expect(await status("PUT /kv/a/b", { "if-match": "*" })).toBe(412);
  const etag = String((await send("PUT /kv/a/b", { "if-none-match": "*" }, "<b>")).headers.etag);
  expect(await status("PUT /kv/a/b", { "if-none-match": "*" })).toBe(412);
  const headers = {
    etag,
    "content-length": "3",
    "content-type": "text/plain; charset=utf-8",
    "x-content-type-options": "nosniff",
    "content-security-policy": "sandbox; default-src 'none'",
    "cross-origin-resource-policy": "same-origin",
    "cache-control": "private, no-cache, no-transform",
  };
  expect(await send("GET /kv/a/b")).toMatchObject({ status: 200, headers, body: "<b>" });
  expect(await send("HEAD /kv?key=a/b&serializable")).toMatchObject({ status: 200, headers, body: "" });
  expect(await status("GET /kv/a/b", { "if-none-match": `"other", W/${etag}` })).toBe(304);
  expect(await status("GET /kv/a/b", { "if-modified-since": DATE })).toBe(200);
  // These are the ETags of another cluster, and of another value at the same revision, as before a wipe.
  for (const other of [etag.replace("c1", "c2"), etag.replace(/\w+"/, '0"')]) {
    expect(await status("GET /kv/a/b", { "if-none-match": other })).toBe(200);
    expect(await status("PUT /kv/a/b", { "if-match": other })).toBe(412);
    expect(await status("DELETE /kv/a/b", { "if-match": other })).toBe(412);
  }
  const before = await revision();
  const newer = String((await send("PUT /kv/a/b", { "if-match": `W/${etag}` }, Uint8Array.of(0xff))).headers.etag);
  expect((await send("GET /kv/a/b")).headers["content-type"]).toBe("application/octet-stream");
  expect((await send(`GET /kv/a/b?revision=${before}`)).body).toBe("<b>");
  for (const method of ["GET", "PUT", "DELETE"]) {
    expect(await status(`${method} /kv/a/b`, { "if-match": etag })).toBe(412);
  }
  expect(await status("DELETE /kv/a/b", { "if-match": newer })).toBe(204);
  expect([await status("DELETE /kv/a/b", { "if-match": newer }), await status("DELETE /kv/a/b")]).toEqual([404, 404]);
});

test.each(["-gzip", "-br", "--gzip", ";gzip"])(
  "an ETag to which a proxy has appended %s still matches",
  async (suffix) => {
    const etag = String((await send("PUT /kv/zipped", {}, "a")).headers.etag).replace(/"$/, `${suffix}"`);
    expect(await status("GET /kv/zipped", { "if-none-match": etag })).toBe(304);
    expect(await status("PUT /kv/zipped", { "if-match": etag.replace(suffix, `0${suffix}`) })).toBe(412);
    expect(await status("PUT /kv/zipped", { "if-match": etag })).toBe(204);
    expect(await status("PUT /kv/zipped", { "if-match": etag })).toBe(412);
  },
);

test("a read ignores a cache buster, and conditions that do not apply to it", async () => {
  for (const key of ["a", "b"]) await send(`PUT /kv/busted/${key}`);
  const headers = { "if-none-match": '"of a proxy"', "if-unmodified-since": DATE };
  for (const query of ["key=busted/a", "prefix=busted/", "prefix=busted/&children"]) {
    expect(await status(`GET /kv?${query}&_=1&_=2`, headers)).toBe(200);
  }
  expect(await status("HEAD /kv/busted/a?watch&_=1", headers)).toBe(200);
  expect((await json("/kv?prefix=busted/&limit=1&_=1")).next).not.toContain("_=");
});

test.each<[line: string, status: number, detail: string, headers?: Record<string, string>, body?: string]>([
  ["DELETE /kv//a", 400, "/kv?key=/a"],
  ["DELETE /kv/b/%2e%2E/a", 400, "/kv?key=b/../a"],
  ["DELETE //kv/a", 400, "must begin with /kv"],
  ["GET /kv/app/", 400, "/kv?prefix=app/"],
  ["PUT /kv/a%", 400, "%25"],
  ["PUT /kv?key=", 400, '"key" must not be empty'],
  ["GET /kv", 400, "name a key"],
  ["PUT /kv/a?key=b", 400, '"key" is given more than once'],
  ["DELETE /kv?prefix=", 400, 'no parameter "prefix"'],
  ["GET /kv?prefx=a", 400, 'no parameter "prefx"'],
  ["GET /kv?prefix=a&limt=1", 400, '"limt"; it takes prefix, after, limit'],
  ["GET /kv?prefix=a&__proto__=1", 400, '"__proto__"'],
  ["GET /kv/a?watch&lastEventID=1", 400, "it takes key, watch, lastEventId"],
  ["PUT /kv/a?_=1", 400, 'no parameter "_"'],
  ["GET /kv?prefix=a&limit=1001", 400, "at most 1000"],
  ["GET /kv?prefix=a&children&keys", 400, 'no parameter "keys"'],
  ["GET /kv/a?serializable=no", 400, '"serializable" must be true'],
  ["GET /kv/a?revision=999999", 400, "future revision"],
  ["PUT /kv/a?ttl=1500ms", 400, "whole seconds"],
  ["PUT /kv/a", 400, "with its quotes", { "if-match": "c1-2" }],
  ["PUT /kv/a", 400, "one ETag", { "if-match": '"c1-2", "c1-3"' }],
  ["PUT /kv/a", 400, "must be *", { "if-none-match": '"c1-2"' }],
  ["PUT /kv/a", 400, "if-unmodified-since", { "if-unmodified-since": DATE }],
  ["DELETE /kv/a", 400, "if-modified-since", { "if-modified-since": DATE }],
  ["PUT /kv/a", 400, "content-encoding", { "content-encoding": "gzip" }],
  ["DELETE /kv/a", 400, "no body", { "content-length": "1" }, "x"],
  ["POST /kv/a?renew", 400, "if-match with one ETag"],
  ["POST /kv/a?renew", 400, "if-match with one ETag", { "if-match": "*" }],
  ["POST /kv/a?renew", 400, "no body", { "if-match": '"c1-2-0"' }, "x"],
  ["POST /kv/a?renew&ttl=5", 400, 'no parameter "ttl"'],
  ["PUT /kv/a?renew", 400, "POST /kv/KEY?renew"],
  ["POST /kv/a", 405, "PUT"],
  ["GET /kv/a", 421, "--host-whitelist", { "host": "rebound.example", "accept-language": "en" }],
])("%s is refused with %d: %s", async (line, status, detail, ...rest) => {
  const before = await revision();
  const response = await send(line, rest[0], rest[1]);
  expect([response.status, response.headers["content-type"]]).toEqual([status, "application/problem+json"]);
  expect(JSON.parse(response.body)).toMatchObject({ status, detail: expect.stringContaining(detail), applied: "no" });
  expect(await revision()).toBe(before);
});

test("without its flag, a request is refused with the flag's name", async () => {
  const off = await startDoors([]);
  expect(await ask(off.url, "/kv/a")).toMatchObject({ status: 403, body: expect.stringContaining("--http-keys") });
  await off.stop();
});

test("a value beyond the limit is refused before its end, and one that breaks off is not stored", async () => {
  const chunk = `${(VALUE_SIZE_MAX + 1).toString(16)}\r\n${"x".repeat(VALUE_SIZE_MAX + 1)}`;
  for (const rest of [`Content-Length: ${VALUE_SIZE_MAX + 1}\r\n\r\n`, `Transfer-Encoding: chunked\r\n\r\n${chunk}`]) {
    const connection = new RawConnection(server.port);
    connection.send(`PUT /kv/large HTTP/1.1\r\nHost: a\r\n${rest}`);
    expect(await connection.until((text) => text.endsWith("}\n"))).toMatch(/^HTTP.1.1 413[^]*--max-request-bytes/);
    connection.socket.destroy();
  }
  expect(await status("PUT /kv/large", {}, new Uint8Array(VALUE_SIZE_MAX))).toBe(413);
  const connection = new RawConnection(server.port);
  connection.socket.end("PUT /kv/large HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nhalf");
  await connection.closed();
  expect(await status("GET /kv/large")).toBe(404);
});

const leases = async () => (await grpc.call(Lease.method.leaseLeases, {})).leases.map(({ ID }) => ID);
const leaseOf = async (key: string) => BigInt((await json(`/kv?prefix=${key}`)).entries[0].lease);

test("a key with a TTL has one lease of its own, however often it is put, and none once it is deleted", async () => {
  await Promise.all([1, 2, 3, 4, 5].map(() => send("PUT /kv/leased?ttl=9m")));
  expect(await status("PUT /kv/leased?ttl=5m")).toBe(204);
  expect(await status("PUT /kv/leased?ttl=30", { "if-none-match": "*" })).toBe(412);
  const ID = await leaseOf("leased");
  expect(await leases()).toEqual([ID]);
  expect((await grpc.call(Lease.method.leaseTimeToLive, { ID })).grantedTTL).toBe(300n);
  expect([await status("DELETE /kv/leased"), await leases()]).toEqual([204, []]);
});

test("a write revokes no lease that another client has granted, or has attached a key to", async () => {
  const { ID } = await grpc.call(Lease.method.leaseGrant, { TTL: 300n });
  await grpc.call(KV.method.put, { key: bytes("shared"), lease: ID });
  await send("PUT /kv/shared?ttl=5m");
  const lease = await leaseOf("shared");
  await grpc.call(KV.method.put, { key: bytes("guest"), lease });
  await send("DELETE /kv/shared");
  expect([new Set(await leases()), await status("GET /kv/guest")]).toEqual([new Set([ID, lease]), 200]);
});

test("pages are limited in length and in size, stay at one revision, and are gone with it", async () => {
  const sizes = [1, 100_000, 100_000, 100_000, 600_000, 1, 1, 1, 1];
  for (const [i, size] of sizes.entries()) await send(`PUT /kv/pages/${i}%ff`, {}, "x".repeat(size));
  const pages = [await json("/kv?prefix=pages/&limit=4")];
  await send("DELETE /kv/pages/8%ff");
  while (pages.at(-1).next) pages.push(await json(`/kv${pages.at(-1).next}`));
  expect(pages.map(({ entries }) => entries.map(({ value }: { value: string }) => value.length)))
    .toEqual([[1, 100_000, 100_000], [100_000], [600_000], [1, 1, 1, 1]]);
  const { entries } = await json("/kv?prefix=pages/&keys");
  expect([entries.length, ...Object.keys(entries[0])]).toEqual([
    8,
    "keyBase64",
    "createRevision",
    "modRevision",
    "version",
  ]);
  await grpc.call(KV.method.compact, { revision: BigInt(await revision()) });
  expect(await status(`GET /kv${pages[0].next}`)).toBe(410);
  expect(await status("HEAD /kv/pages/4%ff")).toBe(200);
  await until(() => server.budget.used < 100_000);
});

test("a rate limit counts the bytes of a page, not those of the keys behind it", async () => {
  const budget = new Budget(undefined, { requestsMax: 1e9 });
  const limited = await startServer({ keys, budget });
  for (let i = 0; i < 30; i++) await ask(limited.url, `/kv/${i}`, { method: "PUT", body: "x".repeat(100_000) });
  const add = spyOn(budget.requests, "add");
  const { body } = await ask(limited.url, "/kv?prefix=");
  expect(JSON.parse(body).entries).toHaveLength(2);
  expect(add.mock.calls.reduce((sum, [count]) => sum + count, 0)).toBeCloseTo(1 + body.length / 4096, 0);
  await limited.stop();
});

test("children are the keys and folders of one level", async () => {
  for (const key of ["a", "b/1", "b/2/x", "c"]) await send(`PUT /kv/tree/${key}`);
  const first = await json("/kv?prefix=tree/&children&limit=2");
  const second = await json(`/kv${first.next}`);
  expect(first.children).toEqual([{ name: "a", key: "tree/a" }, { name: "b/", prefix: "tree/b/", count: 2 }]);
  expect(second).toEqual({ revision: first.revision, children: [{ name: "c", key: "tree/c" }] });
});

test("any key and value cross between HTTP and gRPC unchanged, and no other key is touched", async () => {
  const special = fc.constantFrom(..."/ . .. % %2F + & = ? # ; \\ é".split(" "), " ", "\n", "\ufeff", "\0").map(bytes);
  const anyBytes = (minLength: number) =>
    fc.array(fc.oneof(special, fc.uint8Array({ minLength: 1, maxLength: 2 })), { minLength, maxLength: 5 })
      .map((parts) => Buffer.concat(parts));
  const all = { key: bytes("\0"), rangeEnd: bytes("\0") };
  const stored = async () =>
    new Map((await grpc.call(KV.method.range, all)).kvs.map(({ key, value }) => [latin1(key), latin1(value)]));
  const fieldOf = (entry: Record<string, string>, name: string) =>
    name in entry ? latin1(bytes(entry[name])) : atob(entry[`${name}Base64`]);
  // Each form pairs a prefix with the characters to escape: only those that a path or a query requires, or all.
  const forms = fc.constantFrom<[string, RegExp]>(
    ["/kv/", /[^!-~]|[%?]/g],
    ["/kv/", /[^]/g],
    ["/kv?key=", /[^ -~]|[%&+]/g],
    ["/kv?key=", /[^]/g],
  );
  const property = fc.asyncProperty(anyBytes(1), anyBytes(0), forms, async (key, value, [start, unsafe]) => {
    const text = latin1(key);
    const target = start + text.replace(unsafe, (byte) => `%${bytesFromLatin1(byte).toHex()}`).replaceAll(" ", "+");
    // The keys that a request would name if it were cleaned, decoded twice, cut, or taken as a prefix.
    const near = [
      cleanPath(text).slice(1),
      unescape(text),
      text.replaceAll("+", " "),
      text.split(/[?#&;\0]/)[0],
      `${text}\0`,
    ];
    await grpc.call(KV.method.deleteRange, all);
    for (const other of near) {
      if (other !== text && other !== "") await grpc.call(KV.method.put, { key: bytesFromLatin1(other) });
    }
    const others = await stored();
    const put = await send(`PUT ${target}`, {}, value);
    if (start === "/kv/" && text.split("/").some((segment) => ["", ".", ".."].includes(segment))) {
      for (const { status, body } of [put, await send(`GET ${target}`), await send(`DELETE ${target}`)]) {
        expect([status, body, await stored()]).toEqual([400, expect.stringContaining("/kv?key="), others]);
      }
      return;
    }
    expect([put.status, await stored()]).toEqual([204, new Map(others).set(text, latin1(value))]);
    const other = Buffer.concat([value, key]);
    await grpc.call(KV.method.put, { key, value: other });
    expect((await send(`GET ${target}`)).body).toBe(latin1(other));
    const entries: Record<string, string>[] = (await json("/kv?prefix=")).entries;
    expect(new Map(entries.map((entry) => [fieldOf(entry, "key"), fieldOf(entry, "value")]))).toEqual(await stored());
    expect([await status(`DELETE ${target}`), await stored()]).toEqual([204, others]);
  });
  await fc.assert(property, { numRuns: 40 });
});
