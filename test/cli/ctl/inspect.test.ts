/** The commands that answer an operator's questions about space, locks, leases and changes. */

import { afterAll, expect, test } from "bun:test";
import { createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { concatBytes, utf8 } from "../../../src/base/bytes.ts";
import { readLock, searchedText } from "../../../src/client/inspect/mod.ts";
import { KV, Lease } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { startServer } from "../../http/support.ts";
import { runTool } from "../tool.ts";

const server = await startServer();
const etcd = connect(server.url);
afterAll(async () => {
  etcd.close();
  await server.stop();
});

const environment = { ETCDCTL_ENDPOINTS: server.url, ETCDCTL_COMMAND_TIMEOUT: "2m" };
const ctl = (...args: string[]) => runTool(args, { program: "keelson", environment });
const json = async (...args: string[]) => JSON.parse((await ctl(...args, "-w", "json")).out);
const withoutTimes = (text: string) => text.replace(/^\d+ {2}\S+Z? .*?(PUT|DELETE)/gm, "$1");

function field(number: number, ...parts: (string | Uint8Array)[]): Uint8Array {
  const bytes = concatBytes(parts.map((part) => typeof part === "string" ? utf8(part) : part));
  return concatBytes([Uint8Array.of(number << 3 | 2, bytes.length), bytes]);
}

function kubernetes(kind: string, color: string): Uint8Array {
  const object = [field(1, field(1, "web")), field(2, field(1, "color"), field(2, color))];
  return concatBytes([utf8("k8s\0"), field(1, field(1, "v1"), field(2, kind)), field(2, ...object)]);
}

async function enqueue(name: string, ID: bigint, value = ""): Promise<void> {
  await etcd.call(Lease.grant, { ID, TTL: 600n });
  await etcd.put(`${name}/${ID.toString(16)}`, value, { lease: ID });
}

test("space puts the history of one key before larger current values", async () => {
  await etcd.put("fill/large/a", "x".repeat(5000));
  for (let i = 0; i < 20; i++) await etcd.put("fill/hot/counter", "x".repeat(1000));
  const { items, total, otherBytes } = await json("space", "fill/");
  expect(items).toMatchObject([{ name: "fill/hot/", keys: 1, oldRevisions: 19 }, { name: "fill/large/" }]);
  expect([items[0].historyBytes > 19_000, items[1].historyBytes, total.keys, otherBytes]).toEqual([true, 0, 2, 0]);
  const { out, error } = await ctl("space", "fill/", "-r", "--limit=1");
  expect(out).toMatch(/^ *SIZE +CURRENT +HISTORY +KEYS +OLD REVISIONS +NAME\n.* fill\/hot\/counter\n.*\(total\)\n$/);
  expect(error).toMatch(/Another 5(\.\d)? kB is not listed/);
  expect(await ctl("space", "--limit=0")).toMatchObject({ out: "", error: expect.stringContaining("1 and 1000") });
});

test("space finds a key whose small revisions lie between thousands of larger keys", async () => {
  const put = (key: string, size: number) => ({ request_put: { key: utf8(key), value: new Uint8Array(size) } });
  for (let round = 0; round < 90; round++) {
    const others = Array.from({ length: 100 }, (_, i) => put(`many/${i}-${round}`, 4000));
    await etcd.call(KV.txn, { success: [put("many/5", 1), ...others] });
  }
  const { items } = await json("space", "many/", "-r", "--limit=1");
  expect(items).toMatchObject([{ name: "many/5", keys: 1, oldRevisions: 89 }]);
}, 30_000);

test("locks names the holder and the waiters, and no holder behind an older key", async () => {
  await enqueue("deploy", 0x22n, "first");
  await enqueue("deploy", 0x11n);
  await enqueue("outer/inner", 0x33n);
  await enqueue("outer", 0x44n);
  await etcd.put("app/setting", "private");
  await enqueue("app", 0x55n);
  expect(await json("locks")).toMatchObject([
    { name: "app", holder: null, waiters: 1, blockedBy: "app/setting" },
    { name: "deploy", holder: "0000000000000022", value: "first", waiters: 1, blockedBy: null },
    { name: "outer", holder: null, waiters: 1, blockedBy: "outer/inner/33" },
    { name: "outer/inner", holder: "0000000000000033", waiters: 0 },
  ]);
  expect((await ctl("locks", "deploy")).out).toMatch(/\nholds +0+22 +\d+m\d+s +deploy\/22 +first\nwaits +0+11 /);
  expect(await json("locks", "app")).toMatchObject([{ role: "blocker", lease: null, value: null }, { role: "waiter" }]);
  expect(await json("locks", "free")).toEqual([]);
  expect((await ctl("locks", "--limit=1")).error).toContain("There are 4 locks");
});

test("locks finds a lock that is one leased key, and says where it has looked for one that is free", async () => {
  await etcd.call(Lease.grant, { ID: 0x66n, TTL: 600n });
  await etcd.put("nightly", "", { lease: 0x66n });
  expect(await json("locks", "nightly")).toMatchObject([{ role: "holder", key: "nightly", lease: "0000000000000066" }]);
  await etcd.call(Lease.revoke, { ID: 0x66n });
  await etcd.put("nightly", "no lease");
  expect(await json("locks", "nightly")).toEqual([]);
  const lock = await readLock((method, request) => etcd.call(method, request), utf8("nightly"));
  expect(searchedText(utf8("nightly"), lock)).toContain("no key under nightly/, and no leased key nightly.");
});

test("leases shows the TTL and the keys", async () => {
  await etcd.call(Lease.grant, { ID: 0x7fn, TTL: 600n });
  for (const key of ["job/b", "job/a\x1b"]) await etcd.put(key, "", { lease: 0x7fn });
  expect((await ctl("leases")).out).toMatch(/^0+7f +\S+ +10m0s {2}job\/a\\x1b and 1 more$/m);
  expect(await json("leases", "7f")).toMatchObject({ grantedTtl: 600, keyCount: 2, keys: ["job/a\\x1b", "job/b"] });
  expect(await ctl("leases", "7e")).toMatchObject({ code: 1, error: expect.stringContaining("does not exist") });
});

test("locks and leases name the last renewer, which a new lease of the same ID does not inherit", async () => {
  await enqueue("renewed", 0x88n);
  expect((await json("leases", "88")).renewedBy).toBeNull();
  expect((await ctl("lease", "keep-alive", "--once", "88")).code).toBe(0);
  const renewedBy = { user: null, address: "127.0.0.1", member: "default" };
  expect(await json("leases", "88")).toMatchObject({ renewedBy });
  expect(await json("locks", "renewed")).toMatchObject([{ renewedBy }]);
  for (const args of [["leases"], ["leases", "88"], ["locks"], ["locks", "renewed"]]) {
    const { out } = await runTool(args, { program: "keelson", environment, isOutputTerminal: true });
    expect(out).toMatch(/0088\b.* 127\.0\.0\.1, \w+ ago/);
    expect((await ctl(...args)).out).not.toContain("127.0.0.1");
  }
  await etcd.call(Lease.revoke, { ID: 0x88n });
  await enqueue("renewed", 0x88n);
  expect((await json("leases", "88")).renewedBy).toBeNull();
  await etcd.call(Lease.revoke, { ID: 0x88n });
});

test("history decodes the objects of Kubernetes, and covers a Secret until it is asked for", async () => {
  for (const color of ["red", "blue"]) {
    await etcd.put("/registry/configmaps/web", kubernetes("ConfigMap", color));
    await etcd.put("/registry/secrets/web", kubernetes("Secret", color));
  }
  expect((await ctl("history", "/registry/configmaps/web")).out).toMatch(/kind: ConfigMap .*color: blue\n/);
  expect((await ctl("history", "/registry/configmaps/web", "--diff")).out).toContain(
    "-   color: red\n+   color: blue\n",
  );
  for (const flags of [[], ["--diff"]]) {
    const args = ["history", "/registry/secrets/", "--prefix", ...flags];
    expect((await ctl(...args)).out).not.toContain("color");
    expect((await ctl(...args, "--reveal")).out).toContain("color");
  }
});

test("history --diff hides the managedFields of a custom resource, until they are asked for", async () => {
  for (const [manager, color] of [["helm", "red"], ["kubectl", "blue"], ["argo", "blue"]]) {
    await etcd.put("widget", JSON.stringify({ metadata: { managedFields: [{ manager }], name: "w" }, color }));
  }
  const { out } = await ctl("history", "widget", "--diff");
  expect(out).not.toContain("manager");
  expect(out).toMatch(/only managedFields changed[^]*\+ {3}"color": "blue"[^]*"name": "w"/);
  expect((await json("history", "widget", "--diff"))[0]).toMatchObject({ diff: null, omitted: "managed_fields" });
  expect((await ctl("history", "widget", "--diff", "--show-managed-fields")).out).toContain('"manager": "argo"');
  expect((await ctl("history", "widget", "--show-managed-fields")).error).toContain("needs --diff");
});

test("history -w json omits the value of a Secret, text or binary, until it is asked for", async () => {
  await etcd.put("/registry/secrets/json/binary", Uint8Array.of(0xff));
  await etcd.put("/registry/secrets/json/text", "hunter2");
  const args = ["history", "/registry/secrets/json/", "--prefix"];
  expect((await ctl(...args, "-w", "json")).out).not.toContain('"value');
  expect(await json(...args)).toMatchObject([{ omitted: "secret", version: 1 }, { omitted: "secret" }]);
  expect(await json(...args, "--reveal")).toMatchObject([{ value: "hunter2" }, { valueBase64: "/w==" }]);
});

test("history --prefix shows every value of a history that it does not keep in memory", async () => {
  const values = Array.from({ length: 70 }, (_, i) => String(i).padEnd(100_000, "."));
  for (const [i, value] of values.entries()) await etcd.put(`long/${i % 3}`, value);
  await etcd.delete("long/0");
  const [deleted, ...puts] = await json("history", "long/", "--prefix", "--limit=0");
  expect(deleted).toMatchObject({ type: "DELETE", key: "long/0" });
  expect(puts.map(({ value }: { value: string }) => values.indexOf(value))).toEqual([...values.keys()].reverse());
  // The time of the newest revisions is the current one, until the member has noted them.
  const expected = [deleted, ...puts.slice(0, 32)].map((change) => ({ ...change, time: expect.any(String) }));
  expect(await json("history", "long/", "--prefix", "--limit=33")).toEqual(expected);
});

test("history --diff shows what each change did, as far as the history has it", async () => {
  const first = await etcd.put("conf", '{"a":1,"b":2}');
  await etcd.put("conf", '{"a":1,"b":3}');
  await etcd.put("conf", '{"a":1,"b":3}');
  await etcd.put("conf", "\x1b[2J");
  await etcd.delete("conf");
  const [deleted, , same, changed, created] = withoutTimes((await ctl("history", "conf", "--diff")).out).split("\n\n");
  expect(deleted).toBe("DELETE  conf\n- \\x1b[2J");
  expect(same).toBe("PUT  conf\n  (the value is the same)");
  expect(changed).toBe('PUT  conf\n  {\n    "a": 1,\n-   "b": 2\n+   "b": 3\n  }');
  expect(created).toStartWith("PUT  conf\n+ {");
  await etcd.call(KV.compact, { revision: BigInt(first + 1), physical: true });
  expect((await json("history", "conf", "--diff")).at(-1)).toMatchObject({ diff: null, omitted: "compacted" });
});

test("top prints once without a terminal, with a watched prefix and a key whose bytes are not text", async () => {
  const key = Uint8Array.of(0x68, 0xff, 0x1b);
  const stop = new AbortController();
  const watching = Array.fromAsync(etcd.watch("feed/", { signal: stop.signal })).catch(() => {});
  let isLoading = true;
  const loading = (async () => {
    while (isLoading) await Promise.all([etcd.call(KV.range, { key }), etcd.put("feed/a", "1")]);
  })();
  const [{ out }, { keys, clients }] = await Promise.all([ctl("top"), json("top")]);
  isLoading = false;
  stop.abort();
  await Promise.all([loading, watching]);
  expect(out).toMatch(/READS\/S.* CLIENT\n.* 127\.0\.0\.1\n.*\(total\)\n\n.* KEYS\n/);
  expect(out).toContain(" h\\xff\\x1b\n");
  expect(clients).toMatchObject([{ kind: "address", name: "127.0.0.1", watchers: 1 }]);
  const watched = keys.find(({ name }: { name: string }) => name === "feed/");
  expect([watched.kind, watched.watchers, watched.eventsPerSecond > 0]).toEqual(["prefix", 1, true]);
  expect(await ctl("top", "--limit=0")).toMatchObject({ out: "", error: expect.stringContaining("1 and 100") });
}, 30_000);

test("top --by takes only user and address", async () => {
  expect(await ctl("top", "--by=address")).toMatchObject({ code: 0, out: expect.stringContaining("Load of 1 member") });
  expect(await ctl("top", "--by=key")).toMatchObject({ out: "", error: expect.stringContaining("user or address") });
}, 30_000);

test("top uses the Keelson member among endpoints that lack its method", async () => {
  const other = createServer().on("stream", (stream: ServerHttp2Stream) => {
    stream.respond({ ":status": 200, "content-type": "application/grpc", "grpc-status": "12" }, { endStream: true });
  });
  await new Promise<void>((resolve) => other.listen(0, "127.0.0.1", resolve));
  const url = `http://127.0.0.1:${(other.address() as AddressInfo).port}`;
  const topAt = (...urls: string[]) =>
    runTool(["top"], { program: "keelson", environment: { ...environment, ETCDCTL_ENDPOINTS: urls.join() } });
  try {
    expect(await topAt(url, server.url)).toMatchObject({ code: 0, out: expect.stringContaining("Load of 1 member") });
    expect((await topAt(url)).error).toContain("Pass a Keelson member in --endpoints");
  } finally {
    other.close();
  }
}, 30_000);
