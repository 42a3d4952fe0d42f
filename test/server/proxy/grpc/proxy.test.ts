/** The gRPC proxy in front of a real member. */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { type Client, EtcdError, probe, version } from "../../../../src/client/mod.ts";
import { Budget } from "../../../../src/transport/admission/budget.ts";
import { startStream, type StreamMethod } from "../../../../src/transport/rpc/call/mod.ts";
import { utf8 } from "../../../../src/base/bytes.ts";
import { Auth, Cluster, KV, Lease, Maintenance, Watch } from "../../../../src/client/messages/mod.ts";
import { connect, GrpcTransport } from "../../../../src/client/grpc/mod.ts";
import { CuttingProxy } from "../../../client/cutting_proxy.ts";
import { ask, startServer, type TestServer } from "../../../http/support.ts";
import { startProxy, type TestProxy } from "./support.ts";
import { until } from "../../../harness/until.ts";

let member: TestServer;
let direct: Client;
let proxy: TestProxy;
beforeAll(async () => {
  member = await startServer();
  direct = connect(member.url);
  proxy = await startProxy(member.url, { nowMs: () => 0 });
});
afterAll(async () => {
  await proxy.stop();
  direct.close();
  await member.stop();
});

/** The values of the next `count` puts. */
async function nextValues(client: Client, key: string, count: number, fromRevision?: number): Promise<string[]> {
  const values: string[] = [];
  for await (const event of client.watch({ key }, { fromRevision })) {
    if (event.type === "put") values.push(event.entry.text());
    if (values.length === count) break;
  }
  return values;
}

test("puts, reads, transactions, leases and locks work as with a member", async () => {
  // An idle client would open a stream for heartbeats, and a later test waits for an empty budget.
  await using etcd = proxy.connect();
  await etcd.put("kv/a", "1");
  expect((await etcd.get("kv/a"))?.text()).toBe("1");
  const txn = await etcd.txn().when(version("kv/a").is(1)).do((t) => t.put("kv/b", "2").get("kv/a")).commit();
  expect(txn.succeeded).toBe(true);
  expect(await etcd.deleteAll("kv/")).toBe(2);
  const lease = await etcd.lease(30);
  await etcd.put("kv/leased", "x", { lease });
  await lease.revoke();
  expect(await etcd.get("kv/leased")).toBeUndefined();
  const lock = await etcd.lock("kv/lock");
  expect((await direct.list("kv/lock")).length).toBe(1);
  await lock.release();
  const refusal = await etcd.get("x", { revision: 1_000_000 }).catch((error: EtcdError) => error);
  expect(refusal).toBeInstanceOf(EtcdError);
  expect((refusal as EtcdError).code).toBe("etcdserver: mvcc: required revision is a future revision");
});

test("Lock and Observe read no cached queue, and outlast a compaction while the proxy reconnects", async () => {
  const link = await CuttingProxy.start(member.port);
  const own = await startProxy(link.url, { nowMs: () => 0 });
  const held = await direct.lock("queue");
  const body = JSON.stringify({ name: btoa("queue") });
  const waiting = fetch(`${own.doors.url}/v3/lock/lock`, { method: "POST", body });
  const { body: leaders } = await fetch(`${own.doors.url}/v3/election/observe`, { method: "POST", body });
  await until(() => own.upstream.createdCount === 2);
  link.cut();
  link.freeze();
  await held.release();
  await direct.call(KV.compact, { revision: BigInt(await direct.put("other", "")) });
  link.thaw();
  const { key } = await (await waiting).json();
  let heard = "";
  for await (const text of leaders!.pipeThrough(new TextDecoderStream())) if ((heard += text).includes(key)) break;
  expect([...heard.match(/(?<="key":")[^"]*/g)!]).toEqual([held.key, atob(key)].map((name) => btoa(name)));
  await own.stop();
  link.close();
});

test("a large answer comes through, and the proxy holds nothing of it afterwards", async () => {
  const etcd = proxy.connect();
  const value = new Uint8Array(1_400_000).fill(7);
  for (const key of ["a", "b", "c"]) await etcd.put(`large/${key}`, value);
  expect((await etcd.list("large/")).map((entry) => entry.bytes.length)).toEqual([1_400_000, 1_400_000, 1_400_000]);
  await etcd.deleteAll("large/");
  etcd.close();
  await until(() => proxy.doors.budget.used === 0);
});

test("the other doors are served, too", async () => {
  const body = JSON.stringify({ key: btoa("json"), value: btoa("x") });
  const answer = await ask(proxy.doors.url, "/v3/kv/put", { method: "POST", body });
  expect(answer.status).toBe(200);
  expect((await direct.get("json"))?.text()).toBe("x");
});

test("a client's probe fails once the proxy is cut off from its cluster", async () => {
  const link = await CuttingProxy.start(member.port);
  const own = await startProxy(link.url);
  const transport = new GrpcTransport(own.doors.url);
  expect(await probe(transport)).toBe(true);
  link.close();
  await expect(probe(transport)).rejects.toMatchObject({ status: "UNAVAILABLE" });
  transport.close();
  await own.stop();
});

test("equal watches are one for the member, and each client hears every event once", async () => {
  const { watcherCount } = proxy.upstream;
  const clients = Array.from({ length: 20 }, () => proxy.connect());
  const seen = Promise.all(clients.map((client) => nextValues(client, "shared", 3)));
  await until(() => proxy.proxy.statistics.watchersCoalescing === 19);
  expect(proxy.upstream.watcherCount - watcherCount).toBe(1);
  for (const value of ["1", "2", "3"]) await direct.put("shared", value);
  for (const values of await seen) expect(values).toEqual(["1", "2", "3"]);
  await until(() => proxy.upstream.watcherCount === watcherCount);
});

test("a watch of old revisions gets them in order, then shares with those of the present", async () => {
  const first = await direct.put("history", "0");
  for (let i = 1; i < 50; i++) await direct.put("history", String(i));
  const present = nextValues(proxy.connect(), "history", 10);
  await until(() => proxy.upstream.watcherCount > 0);
  const late = nextValues(proxy.connect(), "history", 60, first);
  await until(() => proxy.proxy.statistics.watchersCoalescing === 1);
  for (let i = 50; i < 60; i++) await direct.put("history", String(i));
  expect(await late).toEqual(Array.from({ length: 60 }, (_, i) => String(i)));
  expect(await present).toEqual(Array.from({ length: 10 }, (_, i) => String(i + 50)));
});

test("watches lose nothing and repeat nothing when the member's connection is cut again and again", async () => {
  const cutting = await CuttingProxy.start(member.port);
  const behind = await startProxy(cutting.url);
  const count = 100;
  const start = await direct.put("cut", "begin");
  const seen = Promise.all(
    Array.from({ length: 4 }, () => nextValues(behind.connect(), "cut", count, start + 1)),
  );
  for (let i = 0; i < count; i++) {
    await direct.put("cut", String(i));
    if (i % 10 === 9) cutting.cut();
  }
  for (const values of await seen) expect(values).toEqual(Array.from({ length: count }, (_, i) => String(i)));
  expect(behind.upstream.calls.get(Watch.watch.path)).toBeGreaterThan(1);
  await behind.stop();
  cutting.close();
});

test("a client that does not read holds little, and still gets every event", async () => {
  const count = 200;
  const value = new Uint8Array(20_000);
  const start = await direct.put("slow", value);
  const revisions: number[] = [];
  const transport = new GrpcTransport(proxy.doors.url);
  const call = transport.open(Watch.watch.path, [], {
    onMessage(message) {
      for (const { kv } of Watch.watch.response.decode(message).events) revisions.push(Number(kv!.mod_revision));
    },
    onEnd() {},
  });
  call.send(Watch.watch.request.encode({ create_request: { key: utf8("slow"), start_revision: BigInt(start) } }));
  await until(() => revisions.length === 1);
  call.pause();
  for (let i = 1; i < count; i++) await direct.put("slow", value);
  expect(proxy.doors.budget.used).toBeLessThan(1_000_000);
  call.resume();
  await until(() => revisions.length >= count);
  expect(revisions).toEqual(Array.from({ length: count }, (_, i) => start + i));
  transport.close();
});

test("a client that wants too much is refused, and others are served", async () => {
  const small = await startProxy(member.url, { budget: new Budget(2_000_000) });
  const greedy = small.connect();
  const value = new Uint8Array(1_400_000);
  for (const key of ["a", "b"]) await direct.put(`greedy/${key}`, value);
  const refusal = await greedy.list("greedy/").catch((error: EtcdError) => error);
  expect((refusal as EtcdError).code).toBe("RESOURCE_EXHAUSTED");

  const refusals: string[] = [];
  const transport = new GrpcTransport(small.doors.url);
  const call = transport.open(Watch.watch.path, [], {
    onMessage(message) {
      const { canceled, cancel_reason } = Watch.watch.response.decode(message);
      if (canceled) refusals.push(cancel_reason);
    },
    onEnd() {},
  });
  const create = Watch.watch.request.encode({ create_request: { key: new Uint8Array(10_000) } });
  for (let i = 0; i < 100; i++) call.send(create);
  await until(() => refusals.length > 0);
  expect(refusals[0]).toBe("keelson: too many watchers of this client; cancel some of them first");
  await small.connect().put("modest", "served");
  transport.close();
  await until(() => small.upstream.watcherCount === 0);
  await direct.deleteAll("greedy/");
  await small.stop();
});

test("a watch whose history is gone is told so, as by a member", async () => {
  await direct.put("gone", "1");
  const revision = await direct.put("gone", "2");
  await direct.call(KV.compact, { revision: BigInt(revision) });
  const events = proxy.connect().watch({ key: "gone" }, { fromRevision: revision - 1 });
  const first = (await events.next()).value!;
  expect(first.type === "reset" && first.entries.map((entry) => entry.text())).toEqual(["2"]);
  await events.return();
});

test("keep-alives of one lease that arrive while one is under way share the next", async () => {
  const { ID } = await direct.call(Lease.grant, { TTL: 60n });
  const { path } = Lease.keepAlive;
  const method = proxy.proxy.methods.find((each) => each.path === path) as StreamMethod;
  const streams = [0, 1].map(() => startStream(method, undefined));
  for (const senders of [Array(10).fill(streams[0]), streams]) {
    const before = proxy.upstream.calls.get(path) ?? 0;
    for (const stream of senders) stream.write(Lease.keepAlive.request.encode({ ID }));
    for (const stream of senders) expect(Lease.keepAlive.response.decode(await stream.receive()).TTL).toBe(60n);
    expect(proxy.upstream.calls.get(path)! - before).toBe(2);
  }
  await direct.call(Lease.revoke, { ID });
});

test("a range for which an old answer will do is asked of the member once, until its keys change", async () => {
  const etcd = proxy.connect();
  await etcd.put("cached", "1");
  const path = KV.range.path;
  await etcd.get("cached", { isSerializable: true });
  const before = proxy.upstream.calls.get(path)!;
  for (let i = 0; i < 5; i++) expect((await etcd.get("cached", { isSerializable: true }))?.text()).toBe("1");
  expect(proxy.upstream.calls.get(path)).toBe(before);
  await etcd.put("cached", "2");
  expect((await etcd.get("cached", { isSerializable: true }))?.text()).toBe("2");
  expect(proxy.upstream.calls.get(path)).toBe(before + 1);
});

test.each(["success", "failure"])("a put in a transaction's %s branch ends the cached response", async (branch) => {
  const etcd = proxy.connect();
  const name = `cached in ${branch}`;
  const key = new TextEncoder().encode(name);
  const read = async () => (await etcd.get(name, { isSerializable: true }))?.version;
  await etcd.put(name, "1");
  expect(await read()).toBe(1);
  // The comparison says that the key does not exist.
  await etcd.call(KV.txn, { compare: branch === "failure" ? [{ key }] : [], [branch]: [{ request_put: { key } }] });
  expect(await read()).toBe(2);
});

test("with a namespace nothing outside of it can be seen or changed", async () => {
  const inside = await startProxy(member.url, { namespace: "app/" });
  const etcd = inside.connect();
  await direct.put("secret", "x");
  await direct.put("app0", "x");
  await etcd.put("mine", "1");
  expect((await direct.get("app/mine"))?.text()).toBe("1");
  expect((await etcd.list("")).map(({ key }) => key)).toEqual(["mine"]);
  expect((await etcd.list({ from: "a" })).map(({ key }) => key)).toEqual(["mine"]);
  const watched = nextValues(etcd, "mine", 1);
  await until(() => inside.upstream.watcherCount === 1);
  await direct.put("mine", "outside");
  await direct.put("app/mine", "inside");
  expect(await watched).toEqual(["inside"]);
  const txn = await etcd.txn().when(version("mine").is(2)).do((t) => t.get("mine").put("more", "2")).commit();
  expect([txn.succeeded, txn.results[0].entries[0].key]).toEqual([true, "mine"]);
  const lock = await etcd.lock("door");
  expect(lock.key.startsWith("door/")).toBe(true);
  expect(await direct.list("app/door/")).toHaveLength(1);
  await lock.release();
  expect(await etcd.deleteAll("")).toBe(2);
  expect((await direct.get("secret"))?.text()).toBe("x");
  expect(await etcd.put("", "x").catch((error: EtcdError) => error.code)).toBe("etcdserver: key is not provided");
  const snapshot = await etcd.stream(Maintenance.snapshot, {}).next().catch((error: EtcdError) => error);
  expect(snapshot).toMatchObject({ status: "PERMISSION_DENIED", message: expect.stringContaining("--namespace") });
  await inside.stop();
});

test("proxies register themselves, and their clients are told of all of them", async () => {
  const advertised = (address: string) => ({ address, prefix: "proxies", ttl: 30, hostName: "here" });
  const [one, two] = await Promise.all(
    ["a:1", "b:2"].map((address) => startProxy(member.url, { advertised: advertised(address) })),
  );
  const etcd = one.connect();
  const addresses = async () => {
    const { members } = await etcd.call(Cluster.memberList, {});
    return members.flatMap(({ clientURLs }) => clientURLs).sort();
  };
  await until(async () => (await addresses()).length >= 2);
  expect(await addresses()).toEqual(["a:1", "b:2"]);
  expect((await direct.get("proxies/b:2"))?.json<unknown>()).toEqual({
    Op: 0,
    Addr: "b:2",
    Metadata: '{"name":"here"}',
  });
  await two.stop();
  await until(async () => (await addresses()).length <= 1);
  expect(await addresses()).toEqual(["a:1"]);
  await one.stop();
});

test("messages are written to the log where that is asked for, but no password", async () => {
  const talkative = await startProxy(member.url, { logsMessages: true });
  const etcd = talkative.connect();
  await etcd.put("logged", "x");
  await etcd.call(Auth.authenticate, { name: "root", password: "secret" }).catch(() => {});
  const messages = talkative.log.with("payload").map(({ fields }) => [
    fields["grpc.method"],
    fields["grpc.request.content"] ?? fields["grpc.response.content"],
  ]);
  expect(messages[0]).toEqual(["Put", '{"key":"bG9nZ2Vk","value":"eA=="}']);
  expect(messages[1][1]).toContain('"revision":');
  expect(messages[2]).toEqual(["Authenticate", "(hidden)"]);
  await talkative.stop();
});
