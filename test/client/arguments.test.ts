import { afterAll, expect, test } from "bun:test";
import { runInNewContext } from "node:vm";
import { isDeepStrictEqual } from "node:util";
import { connect as connectGrpc } from "../../src/client/grpc/mod.ts";
import { KV, Lease } from "../../src/client/messages/mod.ts";
import { connect, leaseId, modRevision, value, version } from "../../src/client/mod.ts";
import { startServer } from "../http/support.ts";

const server = await startServer();
const etcd = connect(server.url);
afterAll(async () => {
  etcd.close();
  await server.stop();
});

/** What a JavaScript caller can pass. */
const untyped = (given: unknown) => given as never;

test("an argument of the wrong type is a TypeError that says what to pass, and changes nothing", async () => {
  const revision = await etcd.put("kept", "1");
  const calls: [() => unknown, string][] = [
    [() => etcd.put("kept", untyped({ a: 1 })), "but is an object: pass JSON.stringify(value)"],
    [() => etcd.put("kept", untyped(5)), "but is a number: pass String(value)"],
    [() => etcd.put("kept", untyped(new ArrayBuffer(1))), "pass new Uint8Array(value)"],
    [() => etcd.put("kept", untyped(Promise.resolve("2"))), "await it first"],
    [() => etcd.put("kept", untyped(undefined)), "the value must be a string or a Uint8Array, but is undefined"],
    [() => etcd.get(untyped(7)), "pass String(key)"],
    [() => etcd.put("kept", "2", { lease: untyped(10) }), "await client.lease(ttl)"],
    [() => etcd.deleteAll(untyped({ prefix: "k" })), "a prefix, { key } or { from, to }"],
    [() => etcd.watch(untyped(undefined)), "a prefix, { key } or { from, to }"],
    [() => etcd.txn().do((t) => t.put("kept", untyped([1]))), "but is an array"],
    [() => value("kept").is(untyped(1)), "pass String(value)"],
    [() => etcd.lease(untyped("10s")), "a number of seconds"],
    [() => etcd.lock(untyped(undefined)), "the name must be a string"],
    [() => connect([]), "but is an empty array"],
    [() => connect("unix:///run/keelson.sock"), "is not an endpoint"],
    [() => connect("a:2379,b:2379"), "an array for several"],
    [() => connect("a", untyped({ username: "root", password: "x" })), "pass { user, password }"],
    [() => connect("a", { user: "root" }), "must be given together"],
    [() => connect("a", untyped({ tls: {} })), "keelson/grpc"],
    [() => connect("a", { token: "a\nb" }), "one line"],
    [() => connectGrpc("a", { tls: { ca: "ca.crt" } }), "PEM text, not paths"],
    [() => etcd.deleteAll(untyped({ from: "a", end: "b" })), "no option end"],
    [() => etcd.deleteAll(untyped({ from: "a", bis: "b" })), "has `bis` but no `to`"],
    [() => etcd.deleteAll({ from: "a", to: undefined }), "`to` is undefined"],
    [() => etcd.deleteAll({ from: "kept", to: "" }), "the end of the range is empty"],
    [() => etcd.deleteAll(untyped({ key: "kept", to: "z" })), "no option to"],
    [() => etcd.deleteAll("k", untyped("l")), "the options must be an object"],
    [() => etcd.deleteAll("k", untyped({ limit: 1 })), "no option limit"],
    [() => etcd.deleteAll("k", untyped({ dryRun: true })), "no option dryRun"],
    [() => etcd.deleteAll("k", untyped({ prefix: false })), "the option prefix"],
    [() => etcd.delete("kept", untyped({ prefix: true })), "use list or deleteAll"],
    [() => etcd.delete("kept", untyped({ ifVersion: 7 })), "a transaction with a condition"],
    [() => etcd.put("kept", "2", untyped(60)), "the options must be an object"],
    [() => etcd.put("kept", "2", untyped({ TTL: 60 })), "did you mean ttl?"],
    [() => etcd.put("kept", "2", { ttl: 0 }), "above 0, but is 0"],
    [() => etcd.put("kept", "2", { ttl: 5, lease: 7n }), "contradict"],
    [() => etcd.put("kept", "2", untyped({ ifNotExists: true })), "use update"],
    [() => etcd.put("kept", "\ud83d"), "half of a surrogate pair"],
    [() => etcd.get("kept", untyped({ revison: 1 })), "did you mean revision?"],
    [() => etcd.get("kept", untyped({ timeout: 100 })), "AbortSignal.timeout"],
    [() => etcd.get("kept", untyped(AbortSignal.abort())), "pass a signal as { signal }"],
    [() => etcd.list("k", { limit: -1 }), "at least 0, but is -1"],
    [() => etcd.watch("k", untyped({ revision: 1 })), "did you mean fromRevision?"],
    [() => etcd.watch("k", untyped(() => {})), "the options must be an object"],
    [() => etcd.lock("k", untyped(() => {})), "the options must be an object"],
    [() => etcd.lock("k", { lease: untyped(7n) }), "await client.lease(ttl)"],
    [() => etcd.update("kept", untyped(() => {})), "but is undefined"],
    [() => etcd.txn().when(untyped(true)), "a condition must be a comparison"],
    [() => etcd.txn().when(untyped(version("kept"))), "a condition must be a comparison"],
    [() => modRevision("kept").is(untyped("")), "must be an integer"],
    [() => leaseId("kept").is(untyped(undefined)), "a lease or its id"],
    [() => etcd.txn().do((t) => t.deleteAll("k", untyped("l"))), "too many arguments"],
    [() => etcd.txn().do((t) => t.put("kept", "2", untyped({ ttl: 5 }))), "in a transaction, pass { lease"],
    [() => etcd.txn().do(() => etcd.get("kept")).commit(), "not part of the transaction"],
    [() => Reflect.get(etcd.txn(), "succeeded"), "the result of commit()"],
    [() => etcd.call(KV.deleteRange, untyped({ key: "kept" })), "DeleteRangeRequest.key must be a Uint8Array"],
    [() => etcd.call(KV.txn, untyped({ success: [{ requestPut: {} }] })), "did you mean request_put?"],
  ];
  for (const [call, text] of calls) {
    const error = await Promise.try(call).catch((error: Error) => error);
    expect([error instanceof TypeError, String(error)]).toEqual([true, expect.stringContaining(text)]);
  }
  expect(await etcd.put("next", "")).toBe(revision + 1);
});

test("bytes of another realm, as under Jest, are bytes", async () => {
  await etcd.put("realm", runInNewContext("new Uint8Array([104, 105])"));
  expect((await etcd.get("realm"))!.text()).toBe("hi");
});

test("entries print and serialize as their contents", async () => {
  const revision = await etcd.put("shown/a", "dark");
  await etcd.put("shown/b", Uint8Array.of(0xff, 0));
  const entries = await etcd.list("shown/");
  expect(JSON.parse(JSON.stringify(entries))).toEqual([
    { key: "shown/a", value: "dark", createRevision: revision, modRevision: revision, version: 1, lease: "0" },
    expect.objectContaining({ key: "shown/b", valueBase64: "/wA=" }),
  ]);
  expect(Bun.inspect(entries[0])).toMatch(/^Entry \{\s+key: .shown\/a.,\s+value: .dark./);
  using observed = await etcd.observe("shown/");
  expect(JSON.parse(JSON.stringify(observed))["shown/a"].value).toBe("dark");
  expect(Bun.inspect(observed)).toContain("dark");
});

test("harmless extra properties are allowed", async () => {
  const extra = { label: "mine", attempt: 1, isSerializable: true, signal: undefined };
  await etcd.put("extra/a", "1", extra);
  const [entry] = await etcd.list({ from: "extra/", to: "extra0", ...extra }, { ...extra, ...{ prefix: true } });
  await etcd.put(entry.key, "2", entry);
  expect(await etcd.deleteAll(entry, extra)).toBe(1);
});

test("entries compare, spread and clone by their contents", async () => {
  await etcd.put("data/a", "1");
  await etcd.put("data/b", "2");
  const [a, b] = await etcd.list("data/");
  expect([isDeepStrictEqual(a, b), isDeepStrictEqual(a, await etcd.get("data/a"))]).toEqual([false, true]);
  expect({ ...a }).toMatchObject({ key: "data/a", bytes: Uint8Array.of(0x31), version: 1, lease: 0n });
  expect(structuredClone(a)).toEqual({ ...a } as never);
  expect(structuredClone(a).bytes.buffer.byteLength).toBe(1);
  using one = await etcd.observe("data/a");
  using other = await etcd.observe("data/b");
  expect(isDeepStrictEqual(one, other)).toBe(false);
});

test("the text of a key that is not UTF-8 addresses that key", async () => {
  for (const last of [0xe4, 0xf6]) await etcd.put(Uint8Array.of(0x7e, last), "1");
  using observed = await etcd.observe("~");
  expect(observed.size).toBe(2);
  expect(await etcd.delete((await etcd.list("~"))[0].key)).toBe(true);
  expect((await etcd.list("~")).map(({ keyBytes }) => [...keyBytes])).toEqual([[0x7e, 0xf6]]);
});

test("a commit waits for async branches, keeps their order, and sends nothing if one fails", async () => {
  const later = (text: string) => Bun.sleep(1).then(() => text);
  const txn = etcd.txn().do(async (t) => t.put("async", await later("1"))).do((t) => t.get("async"));
  expect((await txn.commit()).results[1].entries[0].text()).toBe("1");
  const failing = etcd.txn().do((t) => t.delete("async")).otherwise(() => Promise.reject(new Error("no owner")));
  await expect(failing.commit()).rejects.toThrow("no owner");
  expect(await etcd.get("async")).toBeDefined();

  let putLate = () => {};
  await etcd.txn().do((t) => putLate = () => t.put("async", "2")).commit();
  expect(putLate).toThrow("already committed");
});

test("a transaction keeps the bytes that it was given, though the caller reuses the buffer", async () => {
  const key = Uint8Array.of(1, 1);
  await etcd.txn().do((t) => [1, 2].forEach((byte) => t.put(key.fill(byte, 1), "1"))).commit();
  expect(await etcd.deleteAll(Uint8Array.of(1))).toBe(2);
});

test("concurrent updates are all applied, and keep the lease of a put with a TTL", async () => {
  await etcd.put("counter", "0", { ttl: 600 });
  const { lease } = (await etcd.get("counter"))!;
  expect((await etcd.call(Lease.timeToLive, { ID: lease })).grantedTTL).toBe(600n);
  const increment = () => etcd.update("counter", (entry) => Promise.resolve(String(entry!.json<number>() + 1)));
  const results = await Promise.all(Array.from({ length: 10 }, increment));
  expect(new Set(results.map((entry) => entry.text())).size).toBe(10);
  expect(await etcd.get("counter")).toMatchObject({ value: "10", lease });
});

test("a list has the revision at which it was read", async () => {
  const revision = await etcd.put("listed", "1");
  await etcd.put("listed", "2");
  expect([(await etcd.list("none")).revision, (await etcd.list("listed", { revision })).revision])
    .toEqual([revision + 1, revision]);
});
