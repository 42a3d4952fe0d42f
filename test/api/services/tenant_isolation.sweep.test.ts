import { expect, test } from "bun:test";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { AlarmRequest_AlarmAction, AlarmType, Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Watch } from "../../../src/gen/etcdserverpb/watch_pb.ts";
import { type NamespaceLimitsSchema, Namespaces } from "../../../src/gen/keelson/v1/namespace_pb.ts";
import { metadataFromPairs } from "../../../src/transport/rpc/call/local.ts";
import { Code, RpcError } from "../../../src/transport/rpc/call/mod.ts";
import { type Shown, TestMember } from "../../harness/member.ts";
import { enableAccess, logIn } from "../../harness/users.ts";

const OK = "no error";
const SHARE = "8 keelson: namespace share exceeded";
const NO_SPACE = "database space exceeded";
const QUOTA = 100_000;
const name = utf8("teams");

/** A member whose tenants are the children of "/t/". */
async function start(
  limits: MessageInitShape<typeof NamespaceLimitsSchema> = {},
  quotaBackendBytes = QUOTA,
  quotaAutoCompaction = false,
) {
  const member = await TestMember.start({ member: { quotaBackendBytes, quotaAutoCompaction } });
  await member.call(Namespaces.method.create, { name, prefix: utf8("/t/"), each: true, limits });
  const entry = (key: string, size: number) => ({ key: utf8(key), value: new Uint8Array(size) });
  return {
    member,
    facade: member.member.facade,
    put: (key: string, size = 1, shown?: Shown) => member.errorOf(KV.method.put, entry(key, size), shown),
    txn: (key: string, size = 1, shown?: Shown) =>
      member.errorOf(KV.method.txn, { success: [{ request: { case: "requestPut", value: entry(key, size) } }] }, shown),
    remove: (key: string, end = "") => member.errorOf(KV.method.deleteRange, { key: utf8(key), rangeEnd: utf8(end) }),
    grant: (shown?: Shown, ID = 0n) => member.errorOf(Lease.method.leaseGrant, { ID, TTL: 60n }, shown),
    compact: () =>
      member.call(KV.method.compact, { revision: BigInt(member.member.facade.usage.revision), physical: true }),
    usage: async (shown?: Shown) => (await member.call(Namespaces.method.usage, {}, shown)).tenants,
  };
}

async function untilRefused(write: () => Promise<string>): Promise<string> {
  for (let count = 0; count < 1000; count++) {
    const error = await write();
    if (error !== OK) return error;
  }
  return OK;
}

function asMaintenance(shown?: Shown): Shown {
  const token = shown?.metadata?.get("token");
  return {
    metadata: metadataFromPairs([
      ["keelson-maintenance", "true"],
      ...token ? [["token", token] as [string, string]] : [],
    ]),
  };
}

test.each(["put", "txn"] as const)(
  "a tenant that rewrites one key (%s) is refused alone, until a compaction",
  async (kind) => {
    const world = await start({ bytes: 5000n });
    const { put, facade, compact } = world;
    let size = 2000;
    expect(await put("/t/quiet/key", 2000)).toBe(OK);
    // Shrinking updates pass a quota, but they fill the history too.
    expect(await untilRefused(() => world[kind]("/t/busy/key", size--))).toStartWith(SHARE);
    expect(facade.usage.quotaUsed / QUOTA).toBeWithin(0.85, 0.88);
    for (const key of ["/t/quiet/key", "/t/quiet/key", "/t/new/key", "outside"]) expect(await put(key, 2000)).toBe(OK);
    expect(await world.remove("/t/busy/key")).toBe(OK);
    await compact();
    expect([await put("/t/busy/key", 2000), facade.alarms]).toEqual([OK, []]);
  },
);

test("tenants that fill the history leave the others room to write for ten minutes", async () => {
  const { member, put, usage } = await start({}, 1_000_000);
  const quiet = Array.from({ length: 6 }, (_, number) => `/t/quiet-${number}/key`);
  const errors = new Set<string>();
  // The quiet tenants write 30 % of the quota in all, and the others could fill it in three minutes.
  for (let seconds = 0; seconds < 600; seconds += 10) {
    for (const key of quiet) errors.add(await put(key, 780));
    await put("/t/fast/key", 35_000);
    await put("/t/slow/key", 10_000);
    await member.clock.advance(10_000);
  }
  expect(errors).toEqual(new Set([OK]));
  expect((await usage()).filter(({ usage }) => usage!.isShareExceeded).map(({ prefix }) => utf8Text(prefix)))
    .toEqual(["/t/fast/"]);
});

test("a second tenant cannot take that room by filling its own share", async () => {
  const { member, put } = await start({}, 1_000_000);
  const errors = new Set<string>();
  for (let seconds = 0; seconds < 540; seconds += 2) {
    for (const tenant of ["c", "d", "e"]) errors.add(await put(`/t/${tenant}/key`, 250));
    if (seconds < 120) await put("/t/first/key", 25_000);
    await put("/t/second/key", seconds < 60 ? 1 : 10_000);
    await member.clock.advance(2000);
  }
  expect(errors).toEqual(new Set([OK]));
});

test("with frequent compactions little is reserved", async () => {
  const { member, put, compact } = await start({}, 1_000_000);
  await put("outside", 500_000);
  for (let seconds = 0; seconds < 60; seconds++) {
    for (const tenant of ["a", "b", "c"]) expect(await put(`/t/${tenant}/key`, 2000)).toBe(OK);
    if (seconds > 20) expect(await put("/t/busy/key", 20_000)).toBe(OK);
    if (seconds % 8 === 0) await compact();
    await member.clock.advance(1000);
  }
});

test("nothing is reserved against live keys, or for idle tenants", async () => {
  const { member, facade, put } = await start({}, 1_000_000);
  for (const tenant of ["a", "b", "c", "d"]) await put(`/t/${tenant}/key`);
  for (let count = 0; count < 60; count++) {
    expect([await put(`/t/large/${count}`, 10_000), await put("/t/a/key", 1500)]).toEqual([OK, OK]);
    await member.clock.advance(1000);
  }
  await member.clock.advance(60_000);
  await member.call(KV.method.deleteRange, { key: utf8("/t/large/"), rangeEnd: utf8("/t/large0") });
  expect(await untilRefused(() => put("/t/large/key", 10_000))).toStartWith(SHARE);
  expect(facade.usage.quotaUsed / 1_000_000).toBeWithin(0.85, 0.88);
});

test("a large tenant within its quota writes on while a smaller one is refused for its history", async () => {
  const { member, put } = await start({ bytes: 2000n });
  const update = { name, newBytes: { case: "bytes", value: 70_000n } } as const;
  await member.call(Namespaces.method.updateChild, { update, child: utf8("large") });
  expect(await put("/t/large/data", 60_000)).toBe(OK);
  expect(await untilRefused(() => put("/t/small/key", 1000))).toStartWith(SHARE);
  expect(await put("/t/large/more", 3000)).toBe(OK);
});

test.each([1000, 75_000])(
  "with --quota-auto-compaction no tenant is refused for its history (%d live bytes)",
  async (size) => {
    const { put, facade } = await start({}, QUOTA, true);
    await put("/t/large/data", size);
    for (let count = 0; count < 120; count++) {
      expect([await put("/t/busy/key", 500), await put("/t/large/key", 500)])
        .toEqual([OK, OK]);
    }
    expect(facade.usage.compactRevision).toBeGreaterThan(1);
  },
);

test("tenants never raise the alarm, however many write at once", async () => {
  const { member, facade, put } = await start();
  for (let round = 0; round < 3; round++) {
    const value = new Uint8Array(1500);
    const calls = Array.from(
      { length: 100 },
      (_, i) => member.startCall(KV.method.put, { key: utf8(`/t/${i}/k`), value }),
    );
    await member.clock.run(Promise.allSettled(calls.map(({ response }) => response)));
  }
  expect([await put("/t/late/key", QUOTA), facade.alarms]).toEqual([expect.stringContaining(SHARE), []]);
  expect(await put("outside", 1000)).toBe(OK);
});

test("leaked leases count for their user's tenant, as the cluster's quota counts them", async () => {
  const { member, facade, put, grant, usage } = await start({}, 10_000);
  await enableAccess(member, { leaky: ["w /t/leaky/-/t/leaky0"], quiet: ["rw /t/quiet/-/t/quiet0"] });
  const [leaky, quiet, root] = [
    await logIn(member, "leaky"),
    await logIn(member, "quiet"),
    await logIn(member, "root"),
  ];
  const stored = async () => (await usage(root)).reduce((sum, { usage }) => sum + Number(usage!.storedBytes), 0);
  const charged = () => facade.usage.quotaUsed;
  const outside = charged();
  expect(await untilRefused(() => grant(leaky))).toStartWith(SHARE);
  expect([await put("/t/quiet/key", 100, quiet), await grant(quiet)]).toEqual([OK, OK]);
  expect(await stored()).toBe(charged() - outside);
  await member.clock.advance(65_000);
  expect(await stored()).toBe(charged() - outside);
  expect(await grant(leaky)).toBe(OK);
});

test("a lease counts against its limit until it is revoked, and a failed grant does not", async () => {
  const { member, put, grant } = await start({ leases: 2n });
  await put("/t/red/key");
  expect(await member.errorOf(Lease.method.leaseGrant, { TTL: 2n ** 62n })).toContain("too large");
  expect([await grant(undefined, 1n), await grant(undefined, 1n), await grant(), await grant()])
    .toEqual([OK, expect.stringContaining("already exists"), OK, expect.stringContaining("is limited to 2 leases")]);
  await member.call(Lease.method.leaseRevoke, { ID: 1n });
  expect(await grant()).toBe(OK);
});

test("a watcher counts against its limit until it is canceled or disconnected", async () => {
  const { member, usage } = await start({ watchers: 1n });
  const stream = member.stream(Watch.method.watch);
  const watch = async (key: string, startRevision = 0n) => {
    stream.send({ requestUnion: { case: "createRequest", value: { key: utf8(key), startRevision } } });
    return ((await stream.next()) as { cancelReason: string }).cancelReason;
  };
  expect([await watch("/t/red/a"), await watch("/t/blue/a"), await watch("other"), await watch("/t/red/b")])
    .toEqual(["", "", "", expect.stringContaining("is limited to 1 watcher")]);
  stream.send({ requestUnion: { case: "cancelRequest", value: { watchId: 0n } } });
  await stream.next();
  expect(await watch("/t/red/a")).toBe("");
  stream.call.cancel(new RpcError(Code.CANCELED, "gone"));
  expect((await usage()).map(({ usage }) => usage!.watchers)).toEqual([0n, 0n, 0n]);
});

test("a full history refuses puts, but not deletes", async () => {
  const { put, txn, remove, compact } = await start({ historyBytes: 100n });
  expect([await put("/t/a/k", 60), await put("/t/a/k", 60), await txn("/t/a/k", 60)]).toEqual([OK, OK, OK]);
  for (const error of [await put("/t/a/k"), await txn("/t/a/new")]) expect(error).toEndWith("100 bytes of history");
  expect([await put("/t/b/k"), await remove("/t/a/k")]).toEqual([OK, OK]);
  await compact();
  expect(await put("/t/a/k")).toBe(OK);
});

test("children that store nothing have a rate each, and the actual rate is reported", async () => {
  const { member, usage } = await start({ requestsPerSecond: 10n });
  const get = (key: string) => member.errorOf(KV.method.range, { key: utf8(key) });
  expect(await untilRefused(() => get("/t/red/key"))).toContain('(prefix "/t/red/") is limited to 10 requests');
  expect(await get("/t/blue/key")).toBe(OK);
  const rates = async () => (await usage()).map(({ usage }) => Number(usage!.requestsPerSecond));
  expect(await rates()).toEqual([0, 1, 2]);
  await member.clock.advance(10_000);
  expect(await rates()).toEqual([0, 0, 0]);
});

test("a read-only tenant refuses every write that reaches into it", async () => {
  const { member, put, txn, remove } = await start();
  const setReadOnly = (value: boolean) => ({ name, newReadOnly: { case: "readOnly", value } } as const);
  await member.call(Namespaces.method.updateChild, { update: setReadOnly(true), child: utf8("red") });
  const wide = { request: { case: "requestDeleteRange", value: { key: utf8("/"), rangeEnd: utf8("0") } } } as const;
  const errors = [await put("/t/red/a"), await txn("/t/red/a"), await remove("/t/red/a"), await remove("/", "0")];
  for (const error of [...errors, await member.errorOf(KV.method.txn, { failure: [wide] })]) {
    expect(error).toBe('9 keelson: write refused: namespace "teams" (prefix "/t/red/") is read-only');
  }
  expect([await put("/t/blue/a"), await remove("/", "/t/red/"), await txn("/t/red/a", 1, asMaintenance())]).toEqual([
    OK,
    OK,
    OK,
  ]);
  await member.call(Namespaces.method.update, setReadOnly(true));
  await member.call(Namespaces.method.updateChild, { update: setReadOnly(false), child: utf8("red") });
  expect([await remove("/t/red/", "/t/red0"), await put("/t/blue/a"), await remove("/t/red/", "/t/s")])
    .toEqual([OK, expect.stringContaining("read-only"), expect.stringContaining("read-only")]);
});

test("a user sees the usage of its own tenant only, also before its first write", async () => {
  const { member, put, usage } = await start({ keys: 5n });
  await put("/t/blue/key");
  await enableAccess(member, { red: ["rw /t/red/-/t/red0", "r /t/blue/key"] });
  expect((await usage(await logIn(member, "red"))).map(({ prefix, limits }) => [utf8Text(prefix), limits!.keys]))
    .toEqual([["/t/red/", 5n]]);
});

test("only root's maintenance passes a rate limit, and it uses none of the tenant's rate", async () => {
  const { member, txn } = await start({ requestsPerSecond: 1n });
  await enableAccess(member, { red: ["rw /t/red/-/t/red0"] });
  const [red, root] = [asMaintenance(await logIn(member, "red")), asMaintenance(await logIn(member, "root"))];
  expect([await txn("/t/red/a", 1, root), await txn("/t/red/b", 1, red), await txn("/t/red/c", 1, red)])
    .toEqual([OK, OK, expect.stringContaining("rate limit")]);
  expect(await txn("/t/red/d", 1, root)).toBe(OK);
});

test("under NOSPACE root changes namespaces and writes up to a limit, and the alarm stays", async () => {
  const { member, facade, put, txn } = await start();
  expect(await untilRefused(() => put("outside", 200))).toContain(NO_SPACE);
  const { alarms } = facade;
  const updated = await member.call(Namespaces.method.update, { name, newKeys: { case: "keys", value: 7n } });
  expect(updated.namespace!.limits!.keys).toBe(7n);
  await member.call(Namespaces.method.create, { name: utf8("new"), prefix: utf8("/new/") });
  expect(await untilRefused(() => txn("/t/red/key", 2000, asMaintenance()))).toContain(NO_SPACE);
  expect(facade.usage.quotaUsed / QUOTA).toBeWithin(1.07, 1.1);
  expect([await txn("/t/red/key"), facade.alarms]).toEqual([expect.stringContaining(NO_SPACE), alarms]);
});

test("a CORRUPT alarm is not cleared for a change", async () => {
  const { member, facade } = await start();
  const alarm = { action: AlarmRequest_AlarmAction.ACTIVATE, memberID: 7n, alarm: AlarmType.CORRUPT };
  await member.call(Maintenance.method.alarm, alarm);
  expect(await member.errorOf(Namespaces.method.update, { name })).toContain("corrupt cluster");
  expect(facade.alarms).toEqual([{ memberId: 7n, name: "CORRUPT" }]);
});
