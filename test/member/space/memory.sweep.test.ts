/** A member whose state outgrows a memory limit of a few megabytes. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { AlarmRequest_AlarmAction, Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { type MemberOptions, unevictableSizeMax } from "../../../src/member/mod.ts";
import { TestMember } from "../../harness/member.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";

const LIMIT = 6_000_000;
/** A put waits this long for memory to be freed. */
const WAIT_MS = 5000;
const REFUSAL = "keys and history have filled this member's memory";
const ALL = { key: utf8("k"), rangeEnd: utf8("l") };

async function start(member: Partial<MemberOptions> = {}, disk = new SimulatedDisk({ seed: 1 })) {
  const log = new RecordingLog();
  const options = { log, memoryLimit: () => LIMIT, valueCacheSize: LIMIT / 2, slabSize: 32_768, ...member };
  return { server: await TestMember.start({ disk, member: options }), log };
}

/** Overwrites 100 keys, and lets a tick pass. */
async function write(server: TestMember, keySize: number, valueSize: number): Promise<void> {
  const success = Array.from({ length: 100 }, (_, i) => {
    const value = { key: utf8(`k${i}`.padEnd(keySize)), value: new Uint8Array(valueSize).fill(i) };
    return { request: { case: "requestPut" as const, value } };
  });
  await server.call(KV.method.txn, { success });
  await server.clock.advance(200);
}

async function fill(server: TestMember, keySize: number, valueSize: number, check = () => {}): Promise<void> {
  for (let round = 0; round < 100 && server.member.capacity.refusal === undefined; round++) {
    await write(server, keySize, valueSize);
    check();
  }
  await server.clock.advance(WAIT_MS);
  await expect(write(server, keySize, valueSize)).rejects.toThrow(REFUSAL);
}

test("values give way to keys, and the member warns before it refuses", async () => {
  const { server, log } = await start();
  const { store } = server.member.keyspace;
  await fill(server, 300, 900, () => expect(store.sizes().cached + store.unevictableSize).toBeLessThan(LIMIT / 2));
  expect(store.storedSize).toBeGreaterThan(0.6 * LIMIT);
  expect(log.with("keys and history").map(({ level }) => level)).toEqual(["warn", "error"]);
  expect((await server.call(Maintenance.method.alarm, {})).alarms).toEqual([]);
});

test("a full member restarts, reads, deletes and compacts, and then accepts puts again", async () => {
  const first = await start();
  await fill(first.server, 1000, 100);
  const { server, log } = await start({}, first.server.disk.kill({ seed: 1 }));
  await server.clock.advance(WAIT_MS + 200);
  await expect(server.call(KV.method.put, { key: utf8("k") })).rejects.toThrow(REFUSAL);
  await expect(server.call(Lease.method.leaseGrant, { TTL: 10n })).rejects.toThrow(REFUSAL);
  expect((await server.call(KV.method.range, { ...ALL, revision: 2n })).kvs).toHaveLength(100);
  const success = [{ request: { case: "requestDeleteRange" as const, value: ALL } }];
  const { header } = await server.call(KV.method.txn, { success });
  await server.call(KV.method.compact, { revision: header!.revision, physical: true });
  await server.clock.advance(200);
  await write(server, 1000, 100);
  expect(log.with("this member has free memory again")).toHaveLength(1);
});

test("scattered updates never fill it while the live keys fit", async () => {
  const { server } = await start({ quotaAutoCompaction: true });
  const { member } = server;
  const keyCount = 4000;
  const putAll = async (numbers: number[]): Promise<void> => {
    const success = numbers.map((number) => {
      const value = { key: utf8(`k${number}`.padEnd(200)) };
      return { request: { case: "requestPut" as const, value } };
    });
    await server.call(KV.method.txn, { success });
    await server.clock.advance(200);
  };
  for (let first = 0; first < keyCount; first += 100) await putAll(Array.from({ length: 100 }, (_, i) => first + i));
  const liveSize = member.keyspace.store.unevictableSize;
  expect(liveSize / unevictableSizeMax(member.capacity.sizes.memory)).toBeWithin(0.7, 0.85);
  // Every slab loses its records at the same rate.
  for (let round = 0; round < 40; round++) await putAll(Array.from({ length: 100 }, (_, i) => round + 40 * i));
  expect(member.capacity.refusal).toBeUndefined();
});

test("values count against the limit where all are to stay in memory", async () => {
  const { server } = await start({ keepsOldValues: true });
  await fill(server, 10, 2000);
  expect(server.member.keyspace.store.storedSize).toBeLessThan(LIMIT / 2);
});

test("the refusal shows in the status, and ends when the limit is raised", async () => {
  let limit = LIMIT;
  const { server } = await start({ memoryLimit: () => limit });
  const errors = async () => (await server.call(Maintenance.method.status, {})).errors;
  await fill(server, 1000, 1);
  expect(await errors()).toEqual([expect.stringMatching(/^keelson: memory is low, and puts are refused: keys and/)]);
  limit *= 2;
  await server.clock.advance(100);
  expect(await errors()).toEqual([]);
  await write(server, 1000, 1);
});

test("a lowered limit shrinks the cache, and refuses nothing", async () => {
  let limit = LIMIT;
  const { server } = await start({ memoryLimit: () => limit });
  await write(server, 10, 14_000);
  await server.clock.run(server.member.defragment());
  const cachedSize = () => server.member.keyspace.store.sizes().cached;
  // Two thirds of a small limit are left to the runtime.
  expect(cachedSize() + server.member.keyspace.store.unevictableSize).toBeWithin(LIMIT / 4, LIMIT / 3);
  limit /= 2;
  await server.clock.advance(200);
  expect(cachedSize()).toBeLessThan(0.8e6);
  await write(server, 10, 1);
});

test("a member that is full of long keys can delete them all within its part of the limit", async () => {
  const { server } = await start();
  const { store } = server.member.keyspace;
  let count = 0;
  while (server.member.capacity.refusal === undefined) {
    await server.call(KV.method.put, { key: utf8(`k${count++}`.padEnd(10_000)) });
  }
  const expectedSize = store.unevictableSize + store.tombstonesSize;
  await server.call(KV.method.deleteRange, ALL);
  expect(store.unevictableSize / expectedSize).toBeWithin(0.99, 1.01);
  expect(store.tombstonesSize).toBe(0);
  expect(store.unevictableSize).toBeWithin(0.45 * LIMIT, 0.52 * LIMIT);
});

test("Kubernetes' compactor passes the refusal, within an allowance that a compaction renews", async () => {
  const { server } = await start();
  await fill(server, 1000, 1);
  const txn = (key: string, size: number) =>
    server.errorOf(KV.method.txn, {
      success: [{ request: { case: "requestPut", value: { key: utf8(key), value: new Uint8Array(size) } } }],
      failure: [{ request: { case: "requestRange", value: { key: utf8(key) } } }],
    });
  const refused = expect.stringContaining(REFUSAL);
  expect([await txn("other", 1), await txn("compact_rev_key", 200_000), await txn("compact_rev_key", 200_000)])
    .toEqual([refused, "no error", refused]);
  expect(await txn("compact_rev_key", 8)).toBe("no error");
  await server.call(KV.method.compact, { revision: 2n });
  await server.clock.advance(WAIT_MS + 200);
  expect(await txn("compact_rev_key", 200_000)).toBe("no error");
});

test("a put waits for a compaction that makes progress, and a delete does not", async () => {
  const { server } = await start({ compactionBatchLimit: 50, compactionSleepMs: 3000 });
  await fill(server, 1000, 1);
  await server.call(KV.method.compact, { revision: BigInt(server.member.keyspace.store.revision) });
  await server.clock.advance(100);
  const startMs = server.clock.nowMs;
  const put = server.startCall(KV.method.put, { key: utf8("late") });
  await server.call(KV.method.deleteRange, { key: utf8("none") });
  expect(server.clock.nowMs - startMs).toBeLessThan(100);
  let answeredMs = 0;
  void put.response.then(() => answeredMs = server.clock.nowMs);
  await server.clock.advance(60_000);
  expect(answeredMs - startMs).toBeGreaterThan(WAIT_MS);
});

/** Full of keys that are as large as their tombstones, all deleted in the newest revision, and compacted there. */
async function withOnlyTombstones(member: Partial<MemberOptions> = {}) {
  let limit = LIMIT;
  const { server } = await start({ ...member, memoryLimit: () => limit });
  await server.call(KV.method.put, { key: utf8("other"), value: utf8("kept") });
  for (let count = 0; server.member.capacity.refusal === undefined; count++) {
    await server.call(KV.method.put, { key: utf8(`k${count}`.padEnd(10_000)) });
  }
  limit = 0.7 * LIMIT;
  const { revision } = (await server.call(KV.method.deleteRange, ALL)).header!;
  await server.call(KV.method.compact, { revision, physical: true });
  await server.clock.advance(WAIT_MS + 200);
  expect(server.member.capacity.refusal).toBe("memory_full");
  return { server, revision };
}

test.each([false, true])("a small put frees the tombstones that a compaction kept (flag: %p)", async (isOn) => {
  const { server, revision } = await withOnlyTombstones({ quotaAutoCompaction: isOn });
  await expect(write(server, 10, 3000)).rejects.toThrow(REFUSAL);
  const { ID: lease } = await server.call(Lease.method.leaseGrant, { TTL: 60n });
  await server.call(KV.method.put, { key: utf8("small"), lease });
  await server.clock.advance(200);
  expect(server.member.keyspace.store.compactRevision).toBe(Number(revision) + 1);
  expect((await server.call(Maintenance.method.status, {})).errors).toEqual([]);
  await write(server, 10, 3000);
});

test("a delete that follows such a compaction is not compacted with it", async () => {
  const { server, revision } = await withOnlyTombstones();
  await server.call(KV.method.deleteRange, { key: utf8("other") });
  await server.clock.advance(WAIT_MS + 200);
  expect((await server.call(KV.method.range, { key: utf8("other"), revision })).kvs).toHaveLength(1);
  await expect(server.call(KV.method.put, { key: utf8("small") })).rejects.toThrow(REFUSAL);
});

test("those tombstones leave space in the quota, since each is smaller than the row that it ends", async () => {
  const { server } = await start({ quotaBackendBytes: 500_000 });
  let error = "no error";
  for (let count = 0; error === "no error"; count++) {
    error = await server.errorOf(KV.method.put, { key: utf8(`k${count}`.padEnd(1000)) });
  }
  expect(error).toContain("database space exceeded");
  const { revision } = (await server.call(KV.method.deleteRange, ALL)).header!;
  await server.call(KV.method.compact, { revision, physical: true });
  const { alarms: [{ memberID, alarm }] } = await server.call(Maintenance.method.alarm, {});
  await server.call(Maintenance.method.alarm, { action: AlarmRequest_AlarmAction.DEACTIVATE, memberID, alarm });
  await server.call(KV.method.put, { key: utf8("small") });
});
