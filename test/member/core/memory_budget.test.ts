/** A member whose state outgrows a memory limit of a few megabytes. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { TestMember } from "../../harness/member.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";

const LIMIT = 6_000_000;
const REFUSAL = "keys and history have filled this member's memory";
const ALL = { key: utf8("k"), rangeEnd: utf8("l") };

async function start(member: { keepsOldValues?: boolean } = {}, disk = new SimulatedDisk({ seed: 1 })) {
  const log = new RecordingLog();
  const options = { log, memoryLimit: LIMIT, valueCacheSize: LIMIT / 2, slabSize: 32_768, ...member };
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
  for (let round = 0; round < 100 && !server.member.memory.isExhausted; round++) {
    await write(server, keySize, valueSize);
    check();
  }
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
  await server.clock.advance(200);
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

test("values count against the limit where all are to stay in memory", async () => {
  const { server } = await start({ keepsOldValues: true });
  await fill(server, 10, 2000);
  expect(server.member.keyspace.store.storedSize).toBeLessThan(LIMIT / 2);
});
