/** Clusters in which some members are short of disk space or memory. */
import { create, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "bun:test";
import { statusErrorsOf } from "../../../src/base/conditions/condition.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { type Message, MessageType } from "../../../src/cluster/raft/mod.ts";
import { DeleteRangeRequestSchema, KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Watch } from "../../../src/gen/etcdserverpb/watch_pb.ts";
import { ANONYMOUS, Level, type MemberOptions } from "../../../src/member/mod.ts";
import { RaftOperation } from "../../../src/transport/wire/mod.ts";
import { reserveOf } from "../../../src/storage/free_space.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import { ClusterClient } from "../../harness/cluster_client.ts";
import { leaveFree, put, untilEqual, valueAt } from "../cluster_support.ts";

/** The reserve of a disk of 4 MB is 200 kB. */
const [FULL, EXHAUSTED] = [150_000, 50_000];
const SHORT_LOG = { snapshotCatchUpEntries: 10, snapshotCount: 20, checkpointLogSize: 1024 };

async function start(options: Partial<MemberOptions> = {}) {
  const cluster = await SimulatedCluster.start(3, { walSegmentSize: 1 << 19, ...options });
  const leader = await cluster.untilLeader();
  await put(cluster, leader, "large", "v".repeat(300_000));
  await cluster.clock.advance(4000);
  return { cluster, leader, followers: cluster.others(leader) };
}

test("a full leader hands over at once to a voter with space, and then forwards puts", async () => {
  const { cluster, leader, followers } = await start();
  await leaveFree(cluster, FULL, leader);
  await cluster.clock.advance(200);
  expect(followers).toContain(cluster.leader()!);
  expect(await put(cluster, leader, "key", "1")).toBe("done");
  expect(statusErrorsOf(leader.running.conditions)).toEqual([expect.stringMatching(/^keelson: disk space is low: /)]);
  await cluster.stopAll();
});

test("a leader that is filled by the file of a snapshot stays until the quorum can do without it", async () => {
  const { cluster, leader, followers: [behind] } = await start(SHORT_LOG);
  const arrived = Promise.withResolvers<void>();
  const { handler } = cluster.network.endpoints.get(behind.running.id)!;
  const receive = handler.receiveSnapshot.bind(handler);
  handler.receiveSnapshot = (...snapshot) => arrived.promise.then(() => receive(...snapshot));
  leader.disk.capacity = 4e6;
  cluster.isolate(behind);
  for (let i = 0; i < 200; i++) await put(cluster, leader, "key", "v".repeat(5000));
  await cluster.clock.advance(20_000);
  cluster.network.heal();
  await cluster.until(() => cluster.network.snapshotCount > 0);
  await cluster.wait(leader.running.defragment());
  await leaveFree(cluster, EXHAUSTED, leader);
  await cluster.clock.advance(3000);
  expect([cluster.leader() === leader, leader.running.capacity.disk]).toEqual([true, Level.EXHAUSTED]);
  arrived.resolve();
  await untilEqual(cluster);
  expect(cluster.network.snapshotCount).toBe(1);
  await cluster.stopAll();
});

test("a leader that stops passes over a full member, and one that is given the lead returns it", async () => {
  const { cluster, leader, followers } = await start();
  for (const full of followers) {
    await leaveFree(cluster, 2e6, ...followers);
    await leaveFree(cluster, FULL, full);
    const moveTo = ({ running }: ClusterMember) =>
      cluster.clockUntilSettled((settle) => cluster.leader()!.running.moveLeader(running.id, settle));
    await moveTo(leader);
    await cluster.wait(leader.running.handOver());
    expect([leader, full]).not.toContain(await cluster.untilLeader());
    void moveTo(full).catch(() => {});
    await cluster.clock.advance(8000);
    expect(cluster.leader()).not.toBe(full);
  }
  await cluster.stopAll();
});

test("without a quorum that has space every member refuses puts and says why, and deletes pass", async () => {
  const { cluster, leader, followers } = await start();
  await leaveFree(cluster, EXHAUSTED, ...followers);
  const answers = [];
  for (const machine of [leader, ...followers]) answers.push(await put(cluster, machine, "key", "1"));
  expect(answers).toEqual(["no_quorum_space", "disk_full", "disk_full"]);
  expect(statusErrorsOf(leader.running.conditions)).toEqual([
    expect.stringContaining("no quorum of members has space"),
  ]);
  const body = toBinary(DeleteRangeRequestSchema, create(DeleteRangeRequestSchema, { key: utf8("large") }));
  await cluster.clockUntilSettled((settle) =>
    followers[0].running.facade.propose(ANONYMOUS, RaftOperation.DELETE_RANGE, body, settle)
  );
  expect(valueAt(leader, "large")).toBeUndefined();
  await leaveFree(cluster, 2e6, followers[0]);
  expect(await put(cluster, leader, "key", "2")).toBe("done");
  await cluster.stopAll();
});

test("a trickle of deletes does not use up the reserve of full disks", async () => {
  const { cluster, leader, followers } = await start();
  const client = new ClusterClient(cluster, leader);
  for (let i = 0; i < 20; i++) await put(cluster, leader, `key${i}`, "1");
  await cluster.clock.advance(4000);
  await leaveFree(cluster, FULL, leader, ...followers);
  for (let i = 0; i < 20; i++) {
    await client.call(KV.method.deleteRange, { key: utf8(`key${i}`) });
    await cluster.clock.advance(3000);
  }
  expect(leader.disk.room).toBeGreaterThan(0.99 * FULL);
  await cluster.stopAll();
});

test.each(
  [
    ["rewrite at once, however long their checkpoints have failed", 100_000, "done"],
    ["stay full if not even an empty database fits", 10_000, "disk_full"],
  ] as const,
)("after a compaction, full members %s", async (_, freeSize, result) => {
  const { cluster, leader, followers } = await start({ snapshotCount: 1, checkpointLogSize: 1 });
  const client = new ClusterClient(cluster, leader);
  const machines = [leader, ...followers];
  for (const { disk } of machines) disk.capacity = 4e6;
  await put(cluster, leader, "other", "v".repeat(300_000));
  await cluster.clock.advance(4000);
  await leaveFree(cluster, 0, ...machines);
  await client.call(KV.method.deleteRange, { key: utf8("other") });
  await cluster.clock.advance(140_000);
  await leaveFree(cluster, freeSize, ...machines);
  const { header } = await client.call(KV.method.deleteRange, { key: utf8("large") });
  await client.call(KV.method.compact, { revision: header!.revision });
  await cluster.clock.advance(2000);
  for (const { running } of machines) expect(running.databaseSizes.total < 100_000).toBe(result === "done");
  // Small puts would pass, on the way to the next compaction.
  expect(await put(cluster, leader, "key", "v".repeat(300_000))).toBe(result);
  await cluster.stopAll();
});

test("a full member is impaired only while the others have space, since deletes must reach a full quorum", async () => {
  const { cluster, followers: [first, second] } = await start();
  const codes = () => [first, second].map(({ running }) => [...running.impairments.codes]);
  await leaveFree(cluster, FULL, first);
  expect(codes()).toEqual([["MEMBER_FULL"], []]);
  await leaveFree(cluster, FULL, second);
  expect(codes()).toEqual([[], []]);
  await cluster.stopAll();
});

test("beside peers that report no space, as etcd, a full member that refuses puts also sends its clients away", async () => {
  const { cluster, followers: [follower] } = await start();
  for (const { handler } of cluster.network.endpoints.values()) {
    const respond = handler.respond.bind(handler);
    handler.respond = (request) =>
      request.path.includes("capacity")
        ? Promise.resolve({ status: 404, contentType: "", body: new Uint8Array() })
        : respond(request);
  }
  await leaveFree(cluster, FULL, follower);
  expect([follower.running.capacity.refusal, follower.running.impairments.turnsAway]).toEqual(["disk_full", true]);
  await cluster.stopAll();
});

test("a full member does not count on a peer that is down, and neither does the third", async () => {
  const { cluster, leader, followers: [full, down] } = await start();
  await leaveFree(cluster, FULL, full);
  await cluster.stop(down);
  await cluster.clock.advance(5000);
  expect([await put(cluster, full, "key", "1"), await put(cluster, leader, "key", "1")])
    .toEqual(["disk_full", "no_quorum_space"]);
  await cluster.stopAll();
});

test("a member forgets the shortage of a peer that has restarted with space, and so reports nothing", async () => {
  const { cluster, leader, followers: [full, down] } = await start();
  await leaveFree(cluster, FULL, full);
  await cluster.stop(full);
  full.disk.capacity = Infinity;
  await cluster.restart(full);
  await cluster.clock.advance(5000);
  await cluster.stop(down);
  await cluster.clock.advance(5000);
  expect(await put(cluster, leader, "key", "1")).toBe("done");
  await cluster.stopAll();
});

test("an exhausted follower falls behind instead of dying, and catches up once it has space", async () => {
  const { cluster, leader, followers: [follower] } = await start();
  await leaveFree(cluster, EXHAUSTED, follower);
  for (let i = 0; i < 10; i++) expect(await put(cluster, leader, `key${i}`, "v".repeat(100_000))).toBe("done");
  await cluster.clock.advance(200);
  expect(follower.running.capacity).toMatchObject({
    disk: Level.EXHAUSTED,
    isFallingBehind: true,
    refusal: "disk_full",
  });
  expect(statusErrorsOf(follower.running.conditions)).toEqual([expect.stringMatching(/falling behind.*database has/)]);
  expect([follower.fatal, valueAt(follower, "key0")]).toEqual([[], undefined]);
  follower.disk.capacity = Infinity;
  await untilEqual(cluster);
  expect(statusErrorsOf(follower.running.conditions)).toEqual([]);
  await cluster.stopAll();
});

test("a member without space for a snapshot says that it is behind, and catches up with the space that it names", async () => {
  const { cluster, leader, followers: [follower] } = await start(SHORT_LOG);
  cluster.isolate(follower);
  for (let i = 0; i < 200; i++) await put(cluster, leader, `key${i}`, "v".repeat(8000));
  await cluster.clock.advance(4000);
  await leaveFree(cluster, 1e6, follower);
  expect(statusErrorsOf(follower.running.conditions)).toEqual([]);
  cluster.network.heal();
  await cluster.until(() => follower.running.capacity.isFallingBehind);
  for (let second = 0; second < 40; second++) {
    await cluster.clock.advance(1000);
    expect(statusErrorsOf(follower.running.conditions)).toEqual([
      expect.stringMatching(/falling behind.*needs/),
    ]);
  }
  const { file } = follower.running.capacity.sizes;
  // The reserve grows with the volume.
  follower.disk.capacity += 1.1 * (file.size + file.freshSize - file.capacity);
  await untilEqual(cluster);
  // The disk is measured once a second, so the last measurement may be from before the snapshot was installed.
  await cluster.clock.advance(1000);
  expect(follower.running.capacity.isFallingBehind).toBe(false);
  await cluster.stopAll();
});

/**
 * An isolated follower needs a snapshot, and has space for `snapshotCount` of them. Its released WAL takes a further 2
 * MB.
 */
async function startBehind(snapshotCount: number, totalSize = 40e6) {
  const { cluster, leader, followers: [follower] } = await start(SHORT_LOG);
  const client = new ClusterClient(cluster, leader);
  for (let i = 0; i < 60; i++) await client.call(KV.method.deleteRange, { key: new Uint8Array(40_000) });
  await cluster.clock.advance(4000);
  cluster.isolate(follower);
  for (let i = 0; i < 100; i++) await put(cluster, leader, `key${i}`, "v".repeat(40_000));
  await cluster.clock.advance(4000);
  const { disk } = follower;
  disk.capacity = totalSize;
  const freeSize = reserveOf({ totalSize }) + snapshotCount * leader.running.databaseSizes.total;
  const other = await cluster.wait(disk.open("other", { write: true, create: true }));
  await cluster.wait(other.allocate(Math.floor(disk.room - freeSize)));
  return { cluster, leader, follower };
}

test("a member that accepts puts within its reserve also accepts a snapshot with which it still would", async () => {
  const { cluster, follower } = await startBehind(-0.5, 400e6);
  await cluster.clock.advance(2000);
  expect(follower.running.capacity.refusal).toBeUndefined();
  cluster.network.heal();
  await untilEqual(cluster);
  expect([cluster.network.snapshotCount, follower.running.capacity.disk < Level.FULL]).toEqual([1, true]);
  await cluster.stopAll();
});

test("released WAL makes way for a snapshot", async () => {
  const { cluster } = await startBehind(0.9);
  cluster.network.heal();
  await untilEqual(cluster);
  expect(cluster.network.snapshotCount).toBe(2);
  await cluster.stopAll();
});

test("a snapshot that a former leader has left makes way for the next", async () => {
  const { cluster, leader, follower } = await startBehind(1.1);
  const received = () => [...follower.disk.contents().keys()].filter((path) => /(?:-received|\.snap)\.db$/.test(path));
  const { handler } = cluster.network.endpoints.get(follower.running.id)!;
  const receive = handler.receiveSnapshot.bind(handler);
  handler.receiveSnapshot = (message, pieces) =>
    receive(cluster.network.snapshotCount === 1 ? { ...message, term: message.term - 1 } : message, pieces);
  cluster.network.heal();
  await cluster.until(() => cluster.network.snapshotCount > 0 && received().length > 0);
  await put(cluster, leader, "later", "x");
  await untilEqual(cluster);
  expect([cluster.network.snapshotCount, received(), follower.fatal]).toEqual([2, [], []]);
  await cluster.stopAll();
});

test("a member that is behind ends its watches and sends clients elsewhere, until it has space", async () => {
  const { cluster, leader, followers: [follower] } = await start();
  const client = new ClusterClient(cluster, follower);
  const key = utf8("key");
  const watch = client.stream(Watch.method.watch, { requestUnion: { case: "createRequest", value: { key } } });
  const end = client.endOf(watch);
  await leaveFree(cluster, EXHAUSTED, follower);
  // It does not wait for another member's put, which may never come.
  expect(follower.running.impairments.turnsAway).toBe(true);
  expect(await put(cluster, leader, "key", "1")).toBe("done");
  const refusal = expect.stringMatching(/^14 keelson: this member is falling behind/);
  expect(await cluster.wait(end)).toEqual(refusal);
  expect(await client.errorOf(KV.method.range, { key })).toEqual(refusal);
  expect(await client.errorOf(KV.method.deleteRange, { key })).toEqual(refusal);
  expect(await client.errorOf(Maintenance.method.status)).toBe("none");
  follower.disk.capacity = Infinity;
  await untilEqual(cluster);
  expect((await client.call(KV.method.range, { key })).kvs).toHaveLength(1);
  await cluster.stopAll();
});

test.each([
  ["catches up within its preallocated WAL", 10_000, true],
  ["stays behind, and alive, if it has missed more", 600_000, false],
])("once no quorum has space, the member that was exhausted first %s", async (_name, missedSize, catchesUp) => {
  const { cluster, leader, followers: [first, second] } = await start();
  await leaveFree(cluster, EXHAUSTED, first);
  for (const key of ["a", "b"]) expect(await put(cluster, leader, key, "v".repeat(missedSize / 2))).toBe("done");
  await cluster.clock.advance(4000);
  expect(first.running.capacity.isFallingBehind).toBe(true);
  await leaveFree(cluster, EXHAUSTED, leader, second);
  const body = toBinary(DeleteRangeRequestSchema, create(DeleteRangeRequestSchema, { key: utf8("large") }));
  await cluster.clockUntilSettled((settle) =>
    leader.running.facade.propose(ANONYMOUS, RaftOperation.DELETE_RANGE, body, settle)
  );
  await cluster.clock.advance(2000);
  expect([first.fatal, first.running.capacity.isFallingBehind]).toEqual([[], !catchesUp]);
  expect(valueAt(first, "large") === undefined).toBe(catchesUp);
  await cluster.stopAll();
});

test("an exhausted member that has missed too much stays behind when the leader has an uncommitted put", async () => {
  const { cluster, leader, followers: [behind, other] } = await start();
  await leaveFree(cluster, EXHAUSTED, behind);
  for (let i = 0; i < 10; i++) expect(await put(cluster, leader, `key${i}`, "v".repeat(200_000))).toBe("done");
  // An append from the end of the leader's log, as one that follows an accepted probe.
  let last: Message | undefined;
  cluster.network.filter = (message) => {
    if (message.type === MessageType.APPEND && message.entries.length > 0 && message.to === other.running.id) {
      last = { ...message, to: behind.running.id };
    }
    return true;
  };
  expect(await put(cluster, leader, "last", "1")).toBe("done");
  await leaveFree(cluster, FULL, other);
  cluster.network.endpoints.get(behind.running.id)!.handler.receive(last!);
  await cluster.clock.advance(2000);
  expect([behind.fatal, behind.running.capacity.isFallingBehind]).toEqual([[], true]);
  await cluster.stopAll();
});

test("an exhausted member that restarts does not take more of what it has missed than fits", async () => {
  const { cluster, leader, followers: [follower] } = await start();
  await leaveFree(cluster, EXHAUSTED, follower);
  await cluster.stop(follower);
  for (let i = 0; i < 10; i++) expect(await put(cluster, leader, `key${i}`, "v".repeat(100_000))).toBe("done");
  follower.disk.capacity = 4e6;
  await cluster.restart(follower);
  await cluster.clock.advance(4000);
  expect([follower.fatal, follower.running.capacity.isFallingBehind]).toEqual([[], true]);
  await cluster.stopAll();
});

test("full disks are freed of the tombstones of a compaction's own revision, by a put through a follower", async () => {
  const { cluster, leader, followers: [follower] } = await start();
  const client = new ClusterClient(cluster, follower);
  for (let i = 0; i < 30; i++) await put(cluster, leader, `k${i}`.padEnd(20_000), "");
  const { header } = await client.call(KV.method.deleteRange, { key: utf8("k"), rangeEnd: utf8("m") });
  await cluster.clock.advance(4000);
  await leaveFree(cluster, FULL, ...cluster.machines);
  // They release a segment of the WAL, which is taken too.
  await cluster.clock.advance(3000);
  await leaveFree(cluster, FULL, ...cluster.machines);
  await client.call(KV.method.compact, { revision: header!.revision });
  await cluster.clock.advance(10_000);
  const refusals = () => cluster.machines.map(({ running }) => running.capacity.refusal);
  expect(refusals()).toEqual(["disk_full", "disk_full", "disk_full"]);
  expect(await put(cluster, follower, "small", "1")).toBe("done");
  await cluster.clock.advance(4000);
  expect(refusals()).toEqual([undefined, undefined, undefined]);
  expect(await put(cluster, follower, "large", "v".repeat(300_000))).toBe("done");
  await cluster.stopAll();
});

/** Members with these memory limits, the leader's first, and a history that takes three quarters of one of 6 MB. */
async function withHistory(limits: readonly number[]) {
  const cluster = await SimulatedCluster.start(3, {
    quotaAutoCompaction: true,
    slabSize: 32_768,
    walSegmentSize: 1 << 19,
  });
  for (const [index, machine] of cluster.machines.entries()) {
    await cluster.stop(machine);
    await cluster.wait(cluster.begin(machine, { memoryLimit: () => limits[index] }));
  }
  const leader = await cluster.untilLeader();
  for (let i = 0; i < 45; i++) expect(await put(cluster, leader, "k".repeat(20_000), "")).toBe("done");
  await cluster.clock.advance(2000);
  return { cluster, compactRevision: () => leader.running.keyspace.store.compactRevision };
}

test("a minority compacts for its memory, but not the last minutes", async () => {
  const { cluster, compactRevision } = await withHistory([60e6, 6e6, 60e6]);
  expect(compactRevision()).toBe(-1);
  await cluster.clock.advance(305_000);
  expect(compactRevision()).toBeGreaterThan(1);
  await cluster.stopAll();
});

test("a majority compacts for its memory at once", async () => {
  const { cluster, compactRevision } = await withHistory([60e6, 6e6, 6e6]);
  expect(compactRevision()).toBeWithin(2, 30);
  await cluster.stopAll();
});
