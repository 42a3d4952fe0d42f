/** Members whose checkpoints fail keep their memory limited, and recover when the disk does. */
import { create, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { DeleteRangeRequestSchema, KV, PutRequestSchema } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { ANONYMOUS } from "../../../src/member/mod.ts";
import { RaftOperation } from "../../../src/transport/wire/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import { ClusterClient } from "../../harness/cluster_client.ts";
import type { Fault, Operation } from "../../harness/simulated_disk.ts";
import { beginPut, leaveFree, put, read, untilEqual } from "../cluster_support.ts";
import { damageValue, isWell, loadValue, proposeUseOf, valueOf } from "../integrity/damage_support.ts";

const LIMIT = 100_000;
const VALUE = "x".repeat(10_000);

/** The databases of the machines in `full` have no space. */
async function start(count: number) {
  const cluster = await SimulatedCluster.start(count, {
    valueCacheSize: 1,
    backlogSizeMax: LIMIT,
    walSegmentSize: 1 << 20,
  });
  const full = new Set<ClusterMember>();
  for (const machine of cluster.machines) {
    const fault = ({ kind, path }: Operation): Fault | undefined =>
      full.has(machine) && kind === "write" && /\/(tmp-)?db$/.test(path) ? { fail: "ENOSPC" } : undefined;
    cluster.crash(machine, { seed: 1, fault });
    await cluster.restart(machine);
  }
  await cluster.ready();
  return { cluster, full, leader: await cluster.untilLeader() };
}

function expectLimited({ running }: ClusterMember): void {
  expect(running.keyspace.store.unwrittenSize).toBeWithin(LIMIT, LIMIT + 2 * VALUE.length);
}

async function fill(cluster: SimulatedCluster, machine: ClusterMember): Promise<Set<unknown>> {
  const answers = new Set();
  for (let i = 0; i < 30; i++) answers.add(await put(cluster, machine, `key${i}`, VALUE));
  return answers;
}

test("a single member rejects puts, serves reads and deletes, and accepts puts again once it has space", async () => {
  const { cluster, full, leader } = await start(1);
  full.add(leader);
  expect(await fill(cluster, leader)).toEqual(new Set(["done", "too_many_requests"]));
  expectLimited(leader);
  const body = toBinary(DeleteRangeRequestSchema, create(DeleteRangeRequestSchema, { key: utf8("key0") }));
  await cluster.clockUntilSettled((settle) =>
    leader.running.facade.propose(ANONYMOUS, RaftOperation.DELETE_RANGE, body, settle)
  );
  expect([await read(cluster, leader, "key0"), await read(cluster, leader, "key1")]).toEqual(["nothing", VALUE]);
  full.clear();
  await cluster.until(() => leader.running.keyspace.store.unwrittenSize === 0);
  expect(await fill(cluster, leader)).toEqual(new Set(["done"]));
  await cluster.stopAll();
});

test("a short stall of checkpoints delays puts, and fails none", async () => {
  const { cluster, full, leader } = await start(1);
  full.add(leader);
  for (let i = 0; i < 10; i++) await put(cluster, leader, `key${i}`, VALUE);
  const held = beginPut(leader, "held", VALUE);
  await cluster.clock.advance(500);
  expect(held.answer).toBeUndefined();
  full.clear();
  await cluster.until(() => held.answer !== undefined);
  expect(held.answer).toBe("done");
  await cluster.stopAll();
});

test("puts that wait for the sake of a rewrite make it due, however rare refreshes are", async () => {
  const cluster = await SimulatedCluster.start(1, { valueCacheSize: 1, walSegmentSize: 1 << 18 });
  const [machine] = cluster.machines;
  // A refresh pauses 10 times as long as the last one took.
  const latency = async ({ kind, path }: Operation) => {
    if (kind.startsWith("sync") && path.endsWith("/db")) {
      await new Promise<void>((end) => cluster.clock.after(800, end));
    }
  };
  cluster.crash(machine, { seed: 1, latency });
  await cluster.restart(machine);
  await cluster.untilLeader();
  machine.disk.capacity = 12e6;
  // These dead bytes are worth a rewrite only when the file nears half of the disk.
  for (const value of ["x".repeat(400_000), "x"]) {
    await put(cluster, machine, "dead", value);
    await cluster.clock.advance(5000);
  }
  await new ClusterClient(cluster, machine).call(KV.method.compact, { revision: 3n });
  await cluster.clock.advance(5000);
  const answers = new Set();
  for (let i = 0; i < 50; i++) {
    answers.add(await put(cluster, machine, `key${i}`, "x".repeat(100_000)));
    await cluster.clock.advance(100);
  }
  expect(answers).toEqual(new Set(["done"]));
  await cluster.stopAll();
});

test("a full member releases the WAL that a checkpoint makes unnecessary, and accepts puts again", async () => {
  const cluster = await SimulatedCluster.start(1, { walSegmentSize: 1 << 18 });
  const machine = await cluster.untilLeader();
  for (let i = 0; i < 60; i++) await put(cluster, machine, `key${i}`, VALUE);
  await cluster.clock.advance(4000);
  // The reserve is 200 kB.
  await leaveFree(cluster, 150_000, machine);
  await cluster.clock.advance(3000);
  expect(await put(cluster, machine, "key", VALUE)).toBe("done");
  await cluster.stopAll();
});

test.each([true, false])("old WAL segments give way to a base only if there is a backup (%p)", async (hasBackup) => {
  const walSegmentSize = 1 << 18;
  const cluster = await SimulatedCluster.start(1, { walSegmentSize, snapshotCount: 10, checkpointLogSize: 1 });
  const machine = await cluster.untilLeader();
  const { disk } = machine;
  if (hasBackup) await cluster.wait(disk.makeDirectory("data/backup"));
  // The value of a refused put fills the WAL, but not the database.
  const refused = toBinary(
    PutRequestSchema,
    create(PutRequestSchema, { key: utf8("key"), value: utf8(VALUE), lease: 1n }),
  );
  for (let i = 0; i < 200; i++) {
    machine.running.facade.propose(ANONYMOUS, RaftOperation.PUT, refused, () => {});
    await cluster.clock.advance(50);
  }
  await cluster.wait(machine.running.defragment());
  const segmentCount = () => [...disk.contents().keys()].filter((path) => path.endsWith(".wal")).length;
  expect(segmentCount()).toBe(5);
  // That is enough for a rewrite, but the archiver wants the reserve of 200 kB and two segments beside its copy.
  await leaveFree(cluster, 600_000, machine);
  await cluster.clock.advance(3000);
  expect([segmentCount(), disk.room > 200_000 + 3 * walSegmentSize]).toEqual(hasBackup ? [1, true] : [5, false]);
  await cluster.stopAll();
});

test("a follower that catches up in one burst takes no more than its backlog and one append", async () => {
  const { cluster, full, leader } = await start(3);
  const [follower] = cluster.others(leader);
  const value = "x".repeat(1 << 20);
  cluster.isolate(follower);
  // Each takes an append of its own. The first is the probe, and the others follow together.
  for (const one of [VALUE, value, value]) expect(await put(cluster, leader, "key", one)).toBe("done");
  full.add(follower);
  cluster.network.heal();
  await cluster.clock.advance(5000);
  expect(follower.running.keyspace.store.unwrittenSize).toBeWithin(LIMIT, LIMIT + value.length);
  full.clear();
  await untilEqual(cluster);
  await cluster.stopAll();
});

test("a follower stops taking puts without disturbing the leader, and catches up once it has space", async () => {
  const { cluster, full, leader } = await start(3);
  const [follower] = cluster.others(leader);
  const { term } = leader.running.raftStatus;
  full.add(follower);
  expect(await fill(cluster, leader)).toEqual(new Set(["done"]));
  await cluster.clock.advance(5000);
  expectLimited(follower);
  expect(follower.running.raftStatus).toMatchObject({ term, leader: leader.running.id });
  full.clear();
  await untilEqual(cluster);
  expect(await read(cluster, follower, "key29")).toBe(VALUE);
  await cluster.stopAll();
});

test("a follower at the limit takes the entries that the repair of a damaged value waits for", async () => {
  const { cluster, full, leader } = await start(3);
  const [follower] = cluster.others(leader);
  await put(cluster, leader, "key100", valueOf(100));
  await untilEqual(cluster);
  await cluster.wait(follower.running.defragment());
  await cluster.clock.advance(300);
  await damageValue(follower, 100);
  full.add(follower);
  await fill(cluster, leader);
  expectLimited(follower);
  await loadValue(cluster, follower, 100);
  await cluster.until(() => follower.running.statistics.rebuildCount === 1);
  full.clear();
  await cluster.until(() => isWell(follower));
  expect(await read(cluster, follower, "key29")).toBe(VALUE);
  await cluster.stopAll();
});

test("a leader holds back forwarded puts and hands over, so that none of them fails", async () => {
  const { cluster, full, leader } = await start(3);
  full.add(leader);
  expect(await fill(cluster, cluster.others(leader)[0])).toEqual(new Set(["done"]));
  expectLimited(leader);
  expect(leader.running.isLeader).toBe(false);
  await cluster.stopAll();
});

test("a leader whose followers take no puts limits its uncommitted entries", async () => {
  const { cluster, full, leader } = await start(3);
  for (const follower of cluster.others(leader)) full.add(follower);
  for (let i = 0; i < 22; i++) {
    beginPut(leader, `key${i}`, VALUE);
    await cluster.clock.advance(100);
  }
  await cluster.clock.advance(6000);
  expect(await put(cluster, leader, "more", VALUE)).toBe("too_many_requests");
  full.clear();
  await cluster.clock.advance(20_000);
  expect(await put(cluster, leader, "after", VALUE)).toBe("done");
  await cluster.stopAll();
});

test("puts that keep a large value bring about checkpoints, although they hardly fill the WAL", async () => {
  const { cluster, leader } = await start(1);
  await put(cluster, leader, "key1", VALUE);
  const { store } = leader.running.keyspace;
  for (let i = 0; i < 30; i++) {
    const { revision } = store;
    proposeUseOf(leader, 1, "keep");
    await cluster.until(() => store.revision > revision);
  }
  expect(store.unwrittenSize).toBeLessThan(LIMIT);
  await cluster.stopAll();
});
