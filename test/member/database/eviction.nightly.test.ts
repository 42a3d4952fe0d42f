/** A member that reads values from its database file, beside one that keeps them in memory. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { KV, RangeRequest_SortOrder, RangeRequest_SortTarget } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Watch } from "../../../src/gen/etcdserverpb/watch_pb.ts";
import { RECORD_FULL } from "../../../src/state/mvcc/mod.ts";
import { ValueLocations } from "../../../src/state/mvcc/values/value_locations.ts";
import { type ValueFile, ValueFiles } from "../../../src/state/mvcc/values/value_files.ts";
import { TestMember } from "../../harness/member.ts";
import { open } from "../../state/mvcc/support.ts";

const ALL = { key: utf8("k"), rangeEnd: utf8("l") };
const BY_VALUE = { sortTarget: RangeRequest_SortTarget.VALUE, sortOrder: RangeRequest_SortOrder.DESCEND };
/** These sizes are near the smallest evictable value, two pages, a leaf, and the writer's buffer. */
const SIZES = [40, 41, 900, 3000, 8175, 8192, 70_000, 1_200_000];
const ROUNDS = 4;
const LAST_REVISION = 1 + ROUNDS * SIZES.length;

async function checkpoint({ clock, member }: TestMember): Promise<void> {
  await clock.run(member.openSnapshot().then((snapshot) => snapshot.close()));
  await clock.advance(200);
}

/** Each round overwrites every key, and is appended to the database. */
async function filled(keepsOldValues: boolean): Promise<TestMember> {
  const server = await TestMember.start({ member: { keepsOldValues, valueCacheSize: 20_000 } });
  await server.call(Lease.method.leaseGrant, { ID: 7n, TTL: 1000n });
  for (let round = 0; round < ROUNDS; round++) {
    for (const [i, size] of SIZES.entries()) {
      const value = new Uint8Array(size).map((_, at) => (at * (round + 1) + 97 * i) % 251);
      await server.call(KV.method.put, { key: utf8(`k${i}`), value, lease: i % 2 === 0 ? 7n : 0n });
    }
    await checkpoint(server);
  }
  return server;
}

/** All that a client can learn of old values from this revision on. */
async function seenOf(server: TestMember, from: number): Promise<unknown[]> {
  const seen: unknown[] = [server.member.keyspace.store.storedSize];
  for (let revision = BigInt(from); revision < LAST_REVISION; revision += 7n) {
    for (const more of [{}, { keysOnly: true }, BY_VALUE, { ...BY_VALUE, keysOnly: true }, { minCreateRevision: 5n }]) {
      seen.push((await server.call(KV.method.range, { ...ALL, revision, ...more })).kvs);
    }
  }
  const watch = server.stream(Watch.method.watch);
  watch.send({ requestUnion: { case: "createRequest", value: { ...ALL, startRevision: BigInt(from), prevKv: true } } });
  const events = [];
  while (events.length <= LAST_REVISION - from) events.push(...(await watch.next())!.events);
  return [...seen, events, (await server.call(Maintenance.method.hashKV, {})).hash];
}

test("values leave memory, and no client can tell: after appends, a compaction, a rewrite and a restart", async () => {
  let server = await filled(false);
  const model = await filled(true);
  const sizes = ({ member }: TestMember) => member.keyspace.store.sizes();
  expect([sizes(model).evicted, sizes(server).slabLive < 30_000]).toEqual([0, true]);
  expect(await seenOf(server, 2)).toEqual(await seenOf(model, 2));
  for (const each of [server, model]) {
    await each.call(KV.method.compact, { revision: 18n, physical: true });
    await each.call(Maintenance.method.defragment, {});
  }
  expect(server.member.keyspace.store.compactionHashes).toEqual(model.member.keyspace.store.compactionHashes);
  const expected = await seenOf(model, 18);
  expect(await seenOf(server, 18)).toEqual(expected);
  await server.stop();
  server = await TestMember.start({ disk: server.disk.kill({ seed: 1 }), member: { valueCacheSize: 20_000 } });
  expect(sizes(server).slabLive).toBeLessThan(30_000);
  expect(await seenOf(server, 18)).toEqual(expected);
  await server.call(KV.method.compact, { revision: BigInt(LAST_REVISION), physical: true });
  expect(sizes(server).evicted).toBeLessThan(1_300_000);
});

test("a slow reader gets its values out of the old file, in any pieces, after the database was written without them", async () => {
  const server = await filled(false);
  const job = open(server.member.keyspace.store, { ...ALL, revision: 9 });
  expect([job.step(Infinity), job.form]).toEqual(["done", RECORD_FULL]);
  const whole = new Uint8Array(job.size);
  const pieces = new Uint8Array(job.size);
  job.copyAll(whole, 0);
  await server.call(KV.method.compact, { revision: BigInt(LAST_REVISION) });
  await server.call(Maintenance.method.defragment, {});
  for (let at = 0; at < pieces.length;) {
    const size = job.read(pieces.subarray(at, at + (at < 4000 ? 1 : 9973)));
    if (size === 0) await job.whenReadable();
    at += size;
  }
  job.close();
  expect(pieces).toEqual(whole);
});

test("a compaction finishes on a store that a snapshot has replaced", async () => {
  const server = await filled(false);
  const { store } = server.member.keyspace;
  store.closeFiles();
  await server.call(KV.method.compact, { revision: 18n, physical: true });
  expect([server.fatal, store.compactionHashes]).toEqual([[], []]);
});

test("of the files that were written while a compaction waits, only the first and the newest stay open", () => {
  const files = new ValueFiles();
  const released: number[] = [];
  files.stubCount = 1;
  for (const [number, compactRevision] of [5, 9, 9, 9].entries()) {
    files.add({ release: () => void released.push(number) } as ValueFile, new ValueLocations(), compactRevision);
    files.prune(5);
  }
  expect(released).toEqual([1, 2]);
});
