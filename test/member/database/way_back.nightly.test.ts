/** A member that is short of memory or disk space can still start and give a snapshot. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import type { DatabaseSnapshot, MemberOptions } from "../../../src/member/mod.ts";
import { TestMember } from "../../harness/member.ts";
import { RecordingLog } from "../../harness/recording_log.ts";

const SMALL = { slabSize: 32_768, walSegmentSize: 1 << 20, valueCacheSize: 100_000 };

/** Overwrites `count` keys, of which every third has a value that may leave memory. */
async function write(server: TestMember, prefix: string, count: number, keySize: number, valueSize: number) {
  const success = Array.from({ length: count }, (_, i) => {
    const value = { key: utf8(`${prefix}${i}`.padEnd(keySize)), value: new Uint8Array(i % 3 ? 1 : valueSize).fill(i) };
    return { request: { case: "requestPut" as const, value } };
  });
  return (await server.call(KV.method.txn, { success })).header!.revision;
}

async function hashOf(server: TestMember): Promise<number> {
  return (await server.call(Maintenance.method.hashKV, {})).hash;
}

function restart(server: TestMember, member: Partial<MemberOptions>): Promise<TestMember> {
  return TestMember.start({ disk: server.disk.kill({ seed: 1 }), member: { ...SMALL, ...member } });
}

/** 12 MB of large values, which keep the file from being rewritten, and 4 MB of history under long keys. */
async function withHistory(indexedSizeMin: number): Promise<[TestMember, bigint]> {
  const server = await TestMember.start({ member: { ...SMALL, indexedSizeMin } });
  for (let i = 0; i < 12; i++) await write(server, `blob${i}/`, 1, 1, 1e6);
  await server.clock.run(server.member.defragment());
  let revision = 0n;
  for (let round = 0; round < 40; round++) {
    if (round % 7 === 0) await server.call(KV.method.deleteRange, { key: utf8("k5"), rangeEnd: utf8("k7") });
    revision = await write(server, "k", 100, 1000, 100);
  }
  return [server, revision];
}

test.each([["the database", Infinity], ["the index file", 1]])(
  "a start from %s needs no memory for compacted rows",
  async (_, indexedSizeMin) => {
    const [server, revision] = await withHistory(indexedSizeMin);
    await server.call(KV.method.compact, { revision: revision - 2n, physical: true });
    const hash = await hashOf(server);
    const log = new RecordingLog();
    await server.stop();
    expect(server.member.databaseSizes.total).toBeGreaterThan(16e6);
    const again = await restart(server, { memoryLimit: () => 4e6, indexedSizeMin, log });
    expect(log.with("restored rows from the index file")).toHaveLength(indexedSizeMin === 1 ? 1 : 0);
    expect(await hashOf(again)).toBe(hash);
    await again.stop();
  },
);

test("a history that does not fit ends the start with the limit that it needs", async () => {
  const [server] = await withHistory(Infinity);
  await server.stop();
  await expect(restart(server, { memoryLimit: () => 4e6 })).rejects.toThrow(
    /do not fit in this member's memory: they take about 4\.\d MB; raise the memory limit to 3\d\d MB, or/,
  );
});

test("a compaction frees the locations of its rows, although the file keeps them", async () => {
  const [server, revision] = await withHistory(Infinity);
  const { store } = server.member.keyspace;
  await server.call(KV.method.compact, { revision, physical: true });
  expect(store.locations!.count).toBe(12 + 34);
  expect((await server.call(KV.method.range, { key: utf8("blob3/0") })).kvs[0].value).toHaveLength(1e6);
  await server.stop();
});

async function bytesOf(snapshot: DatabaseSnapshot): Promise<Uint8Array> {
  const bytes = new Uint8Array(snapshot.size);
  for (let at = 0; at < bytes.length;) at += await snapshot.read(bytes.subarray(at, at + 70_001), at);
  await snapshot.close();
  return bytes;
}

test("a full disk gives the snapshot that a rewrite would", async () => {
  const server = await TestMember.start({ member: SMALL });
  const { clock, disk, member } = server;
  for (let i = 0; i < 3; i++) await write(server, `blob${i}/`, 30, 1, 1e5);
  await clock.run(member.defragment());
  disk.capacity = 1e9;
  disk.capacity -= disk.room;
  await server.call(KV.method.deleteRange, { key: utf8("blob1/0") });
  const pinCount = member.keyspace.store.pinCount;
  const streamed = await clock.run(member.openSnapshot().then(bytesOf));
  expect(member.keyspace.store.pinCount).toBe(pinCount);
  disk.capacity = Infinity;
  await clock.run(member.defragment());
  expect(Buffer.compare(streamed, await clock.run(member.openSnapshot().then(bytesOf)))).toBe(0);
  await server.stop();
});
