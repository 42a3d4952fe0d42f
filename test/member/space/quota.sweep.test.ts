import { describe, expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Namespaces } from "../../../src/gen/keelson/v1/namespace_pb.ts";
import type { MemberOptions } from "../../../src/member/mod.ts";
import { Keyspace } from "../../../src/state/keyspace/mod.ts";
import { SimulatedCluster } from "../../harness/cluster.ts";
import { TestMember } from "../../harness/member.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { put as putAt, untilEqual } from "../cluster_support.ts";

const QUOTA = 100_000;
const VALUE = new Uint8Array(950);
/** A compaction would take hours. */
const SLOW = { quotaBackendBytes: QUOTA, compactionBatchLimit: 1, compactionSleepMs: 600_000 };

async function write(server: TestMember, keyCount: number, count: number, prefix = "key"): Promise<void> {
  for (let i = 0; i < count; i++) {
    await server.call(KV.method.put, { key: utf8(`${prefix}${i % keyCount}`), value: VALUE });
  }
}

function compact(server: TestMember, physical: boolean): Promise<unknown> {
  return server.call(KV.method.compact, { revision: BigInt(server.member.keyspace.store.revision), physical });
}

describe("compacted rows do not count", () => {
  test.each(["killed", "stopped"])("after the member was %s", async (how) => {
    const server = await TestMember.start();
    for (let round = 0; round < 3; round++) {
      await write(server, 40, 40);
      await compact(server, true);
    }
    const { dbSizeInUse } = await server.call(Maintenance.method.status, {});
    if (how === "stopped") await server.stop();
    const again = await TestMember.start({ disk: server.disk.kill({ seed: 1 }), member: SLOW });
    expect(again.member.keyspace.store.storedSize).toBeGreaterThan(0.75 * QUOTA);
    expect((await again.call(Maintenance.method.status, {})).dbSizeInUse).toBe(dbSizeInUse);
    await write(again, 40, 50);
    await again.stop();
  });

  test("while their compaction runs, but all others do", async () => {
    const server = await TestMember.start({ member: SLOW });
    await write(server, 10, 90);
    await compact(server, false);
    await write(server, 10, 85);
    await expect(write(server, 10, 10)).rejects.toThrow("database space exceeded");
    await server.stop();
  });

  test("in a store too large to be measured in one step", () => {
    const options = { electionTimeoutMs: 1000, revokeRetryMs: 1, hashSeed: 0, quotaBackendBytes: 1_000_000 };
    const { store, quota } = new Keyspace(options);
    for (let i = 0; i < 30_000; i++) {
      const transaction = store.beginWrite();
      transaction.put(utf8(`key${i % 10_000}`), utf8("value"), 0n);
      transaction.commit();
    }
    expect(quota.hasRoomFor(1)).toBe(false);
    const job = store.compact(store.revision);
    expect([quota.hasRoomFor(1), quota.measure()]).toEqual([true, false]);
    while (!quota.measure());
    const { used } = quota;
    expect([quota.hasRoomFor(999_999 - used), quota.hasRoomFor(1_000_000 - used)]).toEqual([true, false]);
    while (typeof job !== "string" && job.step(4096) !== "done");
    expect(store.storedSize).toBe(used);
  });
});

describe.each([false, true])("tombstones do not count (--quota-auto-compaction: %p)", (quotaAutoCompaction) => {
  const member = { quotaBackendBytes: QUOTA, quotaAutoCompaction };

  // Each letter is a tenant. `early` write 70% of the quota before there are shares, `filling` until they are refused, and
  // "b" then adds `grown` keys within its share.
  test.each([
    { filling: "a", deleting: "a" },
    { filling: "a", deleting: "a", keySize: 1000 },
    { filling: "a", deleting: "a", grown: 30 },
    { filling: "a", deleting: "a", grown: 30, isLeased: true },
    { filling: "acd", deleting: "acd" },
    { early: "abcd", deleting: "ac" },
    { early: "aaab", deleting: "a" },
    { early: "aaab", filling: "a", deleting: "a" },
  ].map((row) => ({ early: "", filling: "", keySize: 100, grown: 0, isLeased: false, ...row })))(
    "so a delete stops no other client: %j",
    async ({ early, filling, deleting, keySize, grown, isLeased }) => {
      let server = await TestMember.start({ member });
      let count = 0;
      const { quota, store } = server.member.keyspace;
      const ID = 1n;
      const entry = (name: string) => ({
        key: utf8(`/${name}/${count++}`.padEnd(name === "b" ? 100 : keySize)),
        value: VALUE.subarray(0, 100),
        lease: isLeased && name === "a" ? ID : 0n,
      });
      const put = (name: string) => server.errorOf(KV.method.put, entry(name));
      await server.call(Lease.method.leaseGrant, { ID, TTL: 600n });
      while (early !== "" && quota.usedRatio < 0.7) for (const name of early) await put(name);
      await server.call(Namespaces.method.create, { name: utf8("teams"), prefix: utf8("/"), each: true });
      await server.clock.advance(1000);
      for (const name of `${early}b`) expect(await put(name)).toBe("no error");
      for (let left = [...filling]; left.length > 0;) {
        for (const name of left) if (await put(name) !== "no error") left = left.filter((one) => one !== name);
      }
      for (let i = 0; i < grown; i++) expect(await put("b")).toBe("no error");
      expect([quota.usedRatio > (filling === "" ? 0.7 : 0.85), store.compactRevision]).toEqual([true, -1]);

      // The put is admitted before the deletes are applied, and applied after them.
      const { used } = quota;
      const rangeOf = (name: string) => ({ key: utf8(`/${name}/`), rangeEnd: utf8(`/${name}0`) });
      const deletes = isLeased
        ? [server.startCall(Lease.method.leaseRevoke, { ID })]
        : [...deleting].map((name) => server.startCall(KV.method.deleteRange, rangeOf(name)));
      const calls = [...deletes, server.startCall(KV.method.put, entry("b"))];
      await server.clock.run(Promise.all(calls.map(({ response }) => response)));
      expect(quota.used).toBeLessThan(used + 300);
      if (!quotaAutoCompaction && filling !== "") expect(store.storedSize).toBeGreaterThan(QUOTA);
      for (const isRestarted of [false, true]) {
        if (isRestarted) server = await TestMember.start({ disk: server.disk.kill({ seed: 1 }), member });
        await server.call(KV.method.put, { key: utf8("outside") });
        expect([await put("b"), server.member.facade.alarms]).toEqual(["no error", []]);
      }
      // Updates take the quota many times over.
      if (quotaAutoCompaction) await write(server, 1, 200, "/b/");
      await server.stop();
    },
  );
});

describe("--quota-auto-compaction", () => {
  async function started(options: Partial<MemberOptions> = {}) {
    const log = new RecordingLog();
    const member = { quotaBackendBytes: QUOTA, quotaAutoCompaction: true, log, ...options };
    const server = await TestMember.start({ member });
    return { server, log, keyspace: server.member.keyspace };
  }

  test("keeps as much history as fits below the warnings, and logs what it drops", async () => {
    const { server, log, keyspace: { store, quota } } = await started();
    await write(server, 10, 70);
    expect(store.compactRevision).toBe(-1);
    for (let i = 0; i < 100; i++) {
      await write(server, 10, 1, `key${i % 10}/`);
      expect(quota.usedRatio).toBeWithin(0.65, 0.77);
    }
    const lines = log.with("completed auto quota compaction");
    const dropped = lines.reduce((count, { fields }) => count + Number(fields["dropped-revisions"]), 0);
    expect(dropped).toBe(store.compactRevision - 1);
    await server.stop();
  });

  test("leaves half of the remaining quota to history when live keys take most of it", async () => {
    const { server, keyspace: { store, quota } } = await started();
    await write(server, 80, 80);
    expect(store.compactRevision).toBe(-1);
    await write(server, 80, 60);
    expect(quota.usedRatio).toBeWithin(0.87, 0.92);
    expect(store.revision - store.compactRevision).toBeGreaterThan(6);
    await server.stop();
  });

  test("drops no live key: they still raise the alarm, and deleting them frees the quota", async () => {
    const { server, keyspace: { store, quota } } = await started();
    await expect(write(server, 200, 200)).rejects.toThrow("database space exceeded");
    expect(store.compactRevision).toBe(-1);
    await server.clock.advance(60_000);
    await server.call(KV.method.deleteRange, { key: utf8("key"), rangeEnd: utf8("kez") });
    await server.clock.advance(1000);
    expect(quota.usedRatio).toBeLessThan(0.1);
    await server.stop();
  });

  test("compacts before memory runs out, if that comes first", async () => {
    const { server, keyspace: { store } } = await started({
      quotaBackendBytes: -1,
      memoryLimit: () => 24e6,
      slabSize: 32_768,
    });
    const success = Array.from({ length: 100 }, (_, i) => ({
      request: { case: "requestPut" as const, value: { key: utf8(`${i}`.padEnd(10_000)) } },
    }));
    for (let size = 0; size < 16e6; size += 1e6) {
      await server.call(KV.method.txn, { success });
      await server.clock.advance(100);
    }
    expect(store.revision - store.compactRevision).toBeGreaterThan(2);
    await server.stop();
  });

  test("makes writes wait that would not fit before it, and raises no alarm", async () => {
    const { server, keyspace: { alarms } } = await started();
    const value = new Uint8Array(20_000);
    const puts = Array.from(
      { length: 30 },
      () => server.startCall(KV.method.put, { key: utf8("key"), value }).response,
    );
    await server.clock.run(Promise.all(puts));
    expect(alarms.isEmpty).toBe(true);
    await server.stop();
  });

  test("keeps a mistaken delete, also after a restart", async () => {
    const { server } = await started();
    await write(server, 15, 15, "red");
    await write(server, 62, 62, "blue");
    await server.call(KV.method.deleteRange, { key: utf8("red"), rangeEnd: utf8("ree") });
    await server.clock.advance(70_000);
    await server.stop();
    const member = { quotaBackendBytes: QUOTA, quotaAutoCompaction: true };
    const again = await TestMember.start({ disk: server.disk.kill({ seed: 1 }), member });
    await write(again, 1, 2, "blue");
    await again.clock.advance(2000);
    expect(again.member.keyspace.quota.usedRatio).toBeGreaterThan(0.77);
    expect(again.member.keyspace.store.compactRevision).toBe(-1);
    await again.stop();
  });

  test("keeps a mistaken delete of small keys, whose tombstones pass the trigger", async () => {
    const { server, keyspace: { quota, store } } = await started();
    for (let i = 0; quota.usedRatio < 0.52; i++) {
      await server.call(KV.method.put, { key: utf8(`${"k".repeat(200)}${i}`), value: new Uint8Array(100) });
    }
    await server.call(KV.method.deleteRange, { key: utf8("k"), rangeEnd: utf8("l") });
    await server.clock.advance(5000);
    expect(store.compactRevision).toBe(-1);
    expect(quota.grossSize / QUOTA).toBeWithin(0.8, 0.95);
    await server.stop();
  });

  test("does not count the tombstones of keys that come and go as a mistake", async () => {
    const { server, keyspace: { quota, store } } = await started();
    for (let i = 0; i < 60; i++) {
      const key = utf8(`${"k".repeat(1000)}${i}`);
      await server.call(KV.method.put, { key });
      await server.call(KV.method.deleteRange, { key });
      await server.clock.advance(200);
      expect(quota.grossSize / QUOTA).toBeLessThan(0.78);
    }
    expect(store.compactRevision).toBeGreaterThan(1);
    await server.stop();
  });

  test("comes before refusing a tenant that only updates, but not one that grows beyond its share", async () => {
    const { server, keyspace: { quota, alarms } } = await started();
    await server.call(Namespaces.method.create, { name: utf8("teams"), prefix: utf8("/"), each: true });
    await write(server, 5, 5, "/small/");
    await expect(write(server, 100, 100, "/large/")).rejects.toThrow("share exceeded");
    expect(quota.usedRatio).toBeGreaterThan(0.85);
    await write(server, 10, 100, "/large/");
    const value = new Uint8Array(950);
    const burst = Array.from({ length: 40 }, () => server.startCall(KV.method.put, { key: utf8("/small/0"), value }));
    await server.clock.run(Promise.all(burst.map(({ response }) => response)));
    expect(alarms.isEmpty).toBe(true);
    await server.stop();
  });

  test("keeps a cluster writable", async () => {
    const cluster = await SimulatedCluster.start(3, { quotaBackendBytes: QUOTA, quotaAutoCompaction: true });
    const [follower] = cluster.others(await cluster.untilLeader());
    for (let i = 0; i < 40; i++) expect(await putAt(cluster, follower, "key", "v".repeat(8000))).toBe("done");
    await untilEqual(cluster);
    await cluster.stopAll();
  });
});
