import { expect, test } from "bun:test";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { bytesFromLatin1 as bytes, latin1 } from "../../../src/base/bytes.ts";
import { KV, type RequestOpSchema } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Namespaces } from "../../../src/gen/keelson/v1/namespace_pb.ts";
import { retryAfterMs } from "../../../src/transport/rpc/call/mod.ts";
import { type Shown, TestMember, type TestMemberOptions } from "../../harness/member.ts";
import { enableAccess, logIn } from "../../harness/users.ts";

type Operation = MessageInitShape<typeof RequestOpSchema>;
type Limits = { bytes?: bigint; keys?: bigint; requestsPerSecond?: bigint };

const { create, list, get, update, delete: remove } = Namespaces.method;
const OK = "no error";
const DENIED = "7 etcdserver: permission denied";
const name = bytes("acme");
const over = (limit: string) => `8 keelson: namespace quota exceeded: namespace "acme" is limited to ${limit}`;
/** A put of `size` bytes, key included. */
const entry = (key: string, size: number) => ({ key: bytes(key), value: new Uint8Array(size - key.length) });
const putOp = (key: string, size: number): Operation => ({ request: { case: "requestPut", value: entry(key, size) } });
const deleteOp = (key: string, end = ""): Operation => ({
  request: { case: "requestDeleteRange", value: { key: bytes(key), rangeEnd: bytes(end) } },
});
const nested = (success: Operation[], failure: Operation[] = []): Operation => ({
  request: { case: "requestTxn", value: { success, failure } },
});

async function withAcme(limits: Limits, each = false, options?: TestMemberOptions) {
  const member = await TestMember.start(options);
  await member.call(create, { name, prefix: bytes("/a/"), each, limits });
  return {
    member,
    put: (key: string, size: number, shown?: Shown) => member.errorOf(KV.method.put, entry(key, size), shown),
    txn: (...success: Operation[]) => member.errorOf(KV.method.txn, { success }),
    usage: async () => {
      const { liveBytes, keys, historyBytes } = (await member.call(get, { name })).namespace!.usage!;
      return [liveBytes, keys, historyBytes].map(Number);
    },
  };
}

test("definitions take any bytes, never overlap, and are all that is stored", async () => {
  const member = await TestMember.start();
  const odd = { name: bytes('\0"\xff/'), prefix: bytes('\xff%41\0"\\') };
  expect((await member.call(list, {})).namespaces).toEqual([]);
  await member.call(KV.method.put, entry(`${latin1(odd.prefix)}k`, 20));
  expect((await member.call(create, { ...odd, limits: { keys: 3n, bytes: 99n } })).namespace)
    .toMatchObject({ ...odd, isCounting: false, usage: { liveBytes: 20n, keys: 1n } });
  const errorOf = (name: string, prefix: string, limits?: Limits) =>
    member.errorOf(create, { name: bytes(name), prefix: bytes(prefix), limits });
  expect(await errorOf(latin1(odd.name), "x")).toBe('6 keelson: namespace "\\x00"\\xff/" already exists');
  expect(await errorOf("b", "\xff")).toStartWith('9 keelson: prefix "\\xff" overlaps namespace');
  expect(await errorOf("b", `${latin1(odd.prefix)}x`)).toStartWith("9 ");
  for (const [name, prefix] of [["", "x"], ["b", ""], ["b", "__"], ["b".repeat(257), "x"], ["b", "x".repeat(1025)]]) {
    expect(await errorOf(name, prefix)).toStartWith("3 keelson: invalid namespace: ");
  }
  expect(await errorOf("b", "x", { bytes: 2n ** 63n })).toStartWith("3 ");
  const updated = await member.call(update, { name: odd.name, newKeys: { case: "keys", value: 0n } });
  expect(updated.namespace).toMatchObject({ limits: { keys: 0n, bytes: 99n }, usage: { keys: 1n } });
  expect((await member.call(remove, odd)).namespace).toMatchObject(odd);
  expect(await member.errorOf(get, odd)).toStartWith("5 ");
  expect((await member.call(KV.method.range, { key: bytes("\0"), rangeEnd: bytes("\0") })).count).toBe(1n);

  await member.call(KV.method.put, entry("__keelson/namespaces/acme", 30));
  expect((await member.call(list, {})).ignored).toMatchObject([{ name, reason: "the value is not JSON" }]);
  expect(await member.errorOf(update, { name })).toContain("is ignored");
  await member.call(remove, { name });
  expect((await member.call(list, {})).ignored).toEqual([]);
});

test("a quota refuses growth only, also when it is below the usage", async () => {
  const { member, put, txn, usage } = await withAcme({ bytes: 100n, keys: 3n });
  await member.call(Lease.method.leaseGrant, { ID: 1n, TTL: 60n });
  expect([await put("/a/1", 50), await put("/a/2", 51), await put("/a/2", 40)]).toEqual([OK, over("100 bytes"), OK]);
  expect([await put("/a/3", 5), await put("/a/4", 5), await put("/b", 999)]).toEqual([OK, over("3 keys"), OK]);
  await member.call(update, { name, newBytes: { case: "bytes", value: 10n }, newKeys: { case: "keys", value: 1n } });
  expect([await put("/a/1", 51), await put("/a/1", 50), await put("/a/1", 30)]).toEqual([over("10 bytes"), OK, OK]);
  await member.call(KV.method.put, { key: bytes("/a/1"), ignoreValue: true, lease: 1n });
  expect(await txn(deleteOp("/a/2"), putOp("/a/4", 41))).toBe(over("10 bytes"));
  expect(await txn(deleteOp("/a/2"), putOp("/a/4", 20))).toBe(OK);
  await member.call(Lease.method.leaseRevoke, { ID: 1n });
  await member.call(KV.method.deleteRange, { key: bytes("/a/3") });
  expect(await usage()).toEqual([20, 1, 50 + 50 + 30 + 30 + 40 + 5]);
  expect(member.member.facade.alarms).toEqual([]);
});

test("a transaction counts with its worse branch in every namespace that it touches", async () => {
  const { member, txn, usage } = await withAcme({ bytes: 100n });
  await member.call(create, { name: bytes("b"), prefix: bytes("/b/"), limits: { keys: 1n } });
  expect(await txn(putOp("/a/1", 60), nested([], [nested([putOp("/a/2", 41)])]))).toBe(over("100 bytes"));
  expect(await txn(putOp("/a/1", 60), putOp("/b/1", 5), putOp("/b/2", 5))).toEndWith('"b" is limited to 1 key');
  expect(await txn(putOp("/b/1", 500), nested([putOp("/a/1", 60)], [putOp("/a/2", 100)]))).toBe(OK);
  // Freed space is not credited twice, nor from a branch that may not be taken, nor from another namespace.
  expect(await txn(deleteOp("/a/1"), deleteOp("/a/0", "/a/2"), putOp("/a/2", 101))).toBe(over("100 bytes"));
  expect(await txn(nested([], [deleteOp("/a/1")]), putOp("/a/2", 41))).toBe(over("100 bytes"));
  expect(await txn(deleteOp("/a/9", "/c"), putOp("/a/2", 41))).toBe(over("100 bytes"));
  expect(await txn(deleteOp("/a/0", "/a/2"), putOp("/a/2", 100))).toBe(OK);
  expect(await usage()).toEqual([100, 1, 60]);
});

test("writes in flight count, so one member never overshoots", async () => {
  const { member, put, usage } = await withAcme({ bytes: 100n }, true);
  const calls = Array.from(
    { length: 30 },
    (_, i) =>
      i % 2 === 0
        ? member.startCall(KV.method.put, entry(`/a/x/${i}`, 10))
        : member.startCall(KV.method.txn, { success: [putOp(`/a/x/${i}`, 10)] }),
  );
  await member.clock.run(Promise.allSettled(calls.map(({ response }) => response)));
  expect(await usage()).toEqual([100, 10, 0]);
  await member.call(KV.method.deleteRange, { key: bytes("/a/x/0") });
  expect(await put("/a/x/0", 10)).toBe(OK);
});

test("with each, every child has the limits for itself", async () => {
  const { member, put } = await withAcme({ keys: 1n }, true);
  for (const key of ["/a/y/1", "/a/x/1/2", "/a/loose"]) expect(await put(key, 10)).toBe(OK);
  expect(await put("/a/x/2", 10)).toEndWith('namespace "acme" (prefix "/a/x/") is limited to 1 key');
  expect(await put("/a/loose2", 10)).toBe(over("1 key"));
  expect(await member.errorOf(KV.method.put, { ...entry("/a/z/1", 10), lease: 9n })).toContain("lease not found");
  const first = await member.call(get, { name, childrenLimit: 2 });
  const second = await member.call(get, { name, childrenAfter: first.children[1].prefix });
  expect(
    [first, second].map(({ children, hasMoreChildren }) => [children.map((c) => latin1(c.prefix)), hasMoreChildren]),
  )
    .toEqual([[["/a/", "/a/x/"], true], [["/a/y/"], false]]);
  expect(first.namespace).toMatchObject({ childCount: 3n, usage: { keys: 3n } });
});

test("a rate limit says when to retry, and lets deletes and shrinking updates pass", async () => {
  const { member, put, txn } = await withAcme({ requestsPerSecond: 2n });
  const read = () => member.startCall(KV.method.range, { key: bytes("/a/1") }).response;
  expect([await put("/a/1", 20), await put("/a/2", 20)]).toEqual([OK, OK]);
  const refusal = await member.clock.run(read().then(() => undefined, (error) => error));
  expect(refusal.message).toEndWith('namespace "acme" is limited to 2 requests per second; retry later');
  expect(await txn(putOp("/a/3", 5))).toContain("rate limit");
  expect([await put("/a/1", 10), await txn(deleteOp("/a/2")), await put("/b", 5)]).toEqual([OK, OK, OK]);
  await member.call(KV.method.deleteRange, { key: bytes("/a/1") });
  expect(retryAfterMs(refusal.details)).toBeLessThanOrEqual(500);
  await member.clock.advance(500);
  await member.clock.run(read());
});

test("a read-only transaction that starts again for buffer space counts once in the rate limit", async () => {
  const { member, put, txn } = await withAcme({ requestsPerSecond: 2n }, false, { budget: 400_000 });
  // The copies of the value exceed the client's share.
  const reads = Array<Operation>(20).fill({ request: { case: "requestRange", value: { key: bytes("/a/1") } } });
  expect(await put("/a/1", 10_000)).toBe(OK);
  await member.clock.advance(2000);
  expect([await txn(...reads), await txn(...reads)]).toEqual([OK, OK]);
  expect(await txn(...reads)).toContain("rate limit");
});

test("a user can neither change definitions, nor observe or use up another namespace", async () => {
  const { member, put } = await withAcme({ bytes: 10n, requestsPerSecond: 1n });
  await enableAccess(member, { wide: ["rw \0-"], other: ["rw /o"] });
  const [wide, other] = [await logIn(member, "wide"), await logIn(member, "other")];
  const definition = "__keelson/namespaces/acme";
  expect(await put("__keelson/namespaces/new", 30, wide)).toBe(DENIED);
  expect(await member.errorOf(KV.method.deleteRange, { key: bytes("_"), rangeEnd: bytes("\0") }, wide)).toBe(DENIED);
  for (const operation of [putOp(definition, 30), deleteOp(definition), deleteOp("A", "z")]) {
    expect(await member.errorOf(KV.method.txn, { failure: [nested([operation])] }, wide)).toBe(DENIED);
  }
  expect(await member.errorOf(list, {}, wide)).toBe(DENIED);
  for (let i = 0; i < 2; i++) {
    expect(await put("/a/1", 99, other)).toBe(DENIED);
    expect(await member.errorOf(KV.method.range, { key: bytes("/a/1") }, other)).toBe(DENIED);
    expect(await member.errorOf(KV.method.txn, { success: [putOp("/o", 5), putOp("/a/1", 99)] }, other)).toBe(DENIED);
  }
  expect(await put("/a/1", 10, wide)).toBe(OK);
  expect(await put("/a/2", 10, await logIn(member, "root"))).toBe(over("10 bytes"));
});

test("a user cannot write the first definition in any branch of a short or long transaction", async () => {
  const member = await TestMember.start();
  await enableAccess(member, { wide: ["rw \0-"] });
  const wide = await logIn(member, "wide");
  const definition = putOp("__keelson/namespaces/new", 30);
  const reads = nested(Array(50).fill({ request: { case: "requestRange", value: { key: bytes("k") } } }));
  for (const operations of [[definition], [nested([], [definition])], [...Array(20).fill(reads), definition]]) {
    expect(await member.errorOf(KV.method.txn, { success: operations }, wide)).toBe(DENIED);
    expect(await member.errorOf(KV.method.txn, { failure: operations }, wide)).toBe(DENIED);
  }
  expect(await member.errorOf(KV.method.txn, { success: [putOp("__keelson/other", 30)] }, wide)).toBe(OK);
});

test("an invalid write leaves its namespace's quota free", async () => {
  const { member, put } = await withAcme({ keys: 1n });
  expect(await member.errorOf(KV.method.put, { ...entry("/a/1", 10), ignoreLease: true, lease: 1n })).toStartWith("3 ");
  expect(await put("/a/2", 10)).toBe(OK);
});

test("a write that exceeds both quotas raises no alarm", async () => {
  const { member, put, txn } = await withAcme({ bytes: 100n }, false, { member: { quotaBackendBytes: 5000 } });
  expect([await put("/a/1", 9000), await txn(putOp("/a/1", 9000))]).toEqual([over("100 bytes"), over("100 bytes")]);
  expect(member.member.facade.alarms).toEqual([]);
});

test("a namespace that is made read-only includes a child whose own read-only mode was ended", async () => {
  const { member, put } = await withAcme({}, true);
  const readOnly = (value: boolean) => ({ name, newReadOnly: { case: "readOnly", value } } as const);
  const unfreeze = () => member.call(Namespaces.method.updateChild, { update: readOnly(false), child: bytes("red") });
  await unfreeze();
  await member.call(update, readOnly(true));
  expect(await put("/a/red/k", 10)).toContain("is read-only");
  await unfreeze();
  expect([await put("/a/red/k", 10), await put("/a/blue/k", 10)]).toEqual([
    OK,
    expect.stringContaining("is read-only"),
  ]);
});

test("a change keeps the fields of a later release, and warns that they are not enforced", async () => {
  const member = await TestMember.start();
  const key = bytes("__keelson/namespaces/acme");
  const stored = { prefix: "/a/", each: true, later: 1, children: { "red/": { other: [2] } } };
  await member.call(KV.method.put, { key, value: bytes(JSON.stringify(stored)) });
  const keys = { name, newKeys: { case: "keys", value: 5n } } as const;
  expect((await member.call(update, keys)).warnings).toEqual([expect.stringContaining('"later", "other"')]);
  await member.call(Namespaces.method.updateChild, { update: keys, child: bytes("red") });
  expect(JSON.parse(latin1((await member.call(KV.method.range, { key })).kvs[0].value)))
    .toEqual({ ...stored, keys: 5, children: { "red/": { keys: 5, other: [2] } } });
  expect(member.member.facade.namespaces.report().partlyEnforcedCount).toBe(1);
});
