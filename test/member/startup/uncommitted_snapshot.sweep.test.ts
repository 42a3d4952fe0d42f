import { expect, test } from "bun:test";
import { EMPTY_CONF_STATE } from "../../../src/cluster/raft/mod.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { findSnapshot, Wal } from "../../../src/storage/wal/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import { MEMBER_DEFAULTS } from "../../harness/member.ts";
import type { Operation } from "../../harness/simulated_disk.ts";
import { put, untilEqual, valueAt } from "../cluster_support.ts";

const WAL = "data/member/wal";

/** What a crash leaves between the record of a received snapshot and the hard state that commits it. */
async function recordSnapshot(
  { clock }: SimulatedCluster,
  { disk }: ClusterMember,
  index: number,
  term: number,
): Promise<void> {
  const from = await findSnapshot(disk, WAL) ?? { index: 0, term: 0 };
  const options = { directory: WAL, segmentSize: MEMBER_DEFAULTS.walSegmentSize, clock, log: silentLogger, from };
  const { wal } = await Wal.open(disk, options, { metadata() {}, entry() {} });
  await wal.saveSnapshot({ index, term, confState: { ...EMPTY_CONF_STATE, voters: [1n] } });
  await wal.close();
}

test.each([
  ["a checkpoint", 10, true],
  ["a checkpoint", 1000, true],
  ["no checkpoint", 10, false],
  ["no checkpoint", 1000, false],
])("after %s, entries of %d bytes do not commit the snapshot that a crash has interrupted", async (_, size, hasOne) => {
  const cluster = await SimulatedCluster.start(3, hasOne ? { snapshotCount: 5, checkpointLogSize: 0 } : {});
  const leader = await cluster.untilLeader();
  const [follower] = cluster.others(leader);
  await cluster.clock.advance(3000);
  await cluster.stop(follower);
  const start = await findSnapshot(follower.disk, WAL);
  expect(start !== undefined).toBe(hasOne);

  // With the larger values, the follower's WAL is cut between the record and the entry that it names.
  for (let i = 0; i < 50; i++) await put(cluster, leader, "key", "x".repeat(size));
  const { commitIndex, term } = leader.running.raftStatus;
  await recordSnapshot(cluster, follower, commitIndex, term);
  await put(cluster, leader, "key", "last");
  // It writes no checkpoint, whose record would hide that one.
  await cluster.clock.run(cluster.begin(follower, { snapshotCount: MEMBER_DEFAULTS.snapshotCount }));
  await untilEqual(cluster);
  await cluster.clock.advance(300);
  expect(cluster.network.snapshotCount).toBe(0);

  cluster.crash(follower);
  const found = await findSnapshot(follower.disk, WAL);
  await cluster.restart(follower);
  expect(found).toEqual(start);
  expect(valueAt(follower, "key")).toBe("last");
  await cluster.stopAll();
});

test("a start that finds a received snapshot after a kill survives a power failure", async () => {
  const cluster = await SimulatedCluster.start(3, { snapshotCatchUpEntries: 10 });
  const leader = await cluster.untilLeader();
  const [follower] = cluster.others(leader);
  const never = new Promise<void>(() => {});
  let syncsLeft = Infinity;
  const latency = ({ kind, path }: Operation) =>
    kind === "sync" && path.includes(WAL) && syncsLeft-- <= 0 ? never : Promise.resolve();
  cluster.crash(follower, { seed: 1, latency });
  await cluster.restart(follower);
  await cluster.healthy();
  cluster.isolate(follower);
  for (let i = 0; i < 150; i++) await put(cluster, leader, "key", `${i}`);
  // The snapshot's record becomes durable, and the hard state that commits it reaches only the page cache.
  syncsLeft = 1;
  cluster.network.heal();
  await cluster.until(() => syncsLeft < 0);
  expect(follower.running.impairments.has("INSTALLING_SNAPSHOT")).toBe(true);
  const killed = follower.disk.kill({ seed: 1, latency });
  cluster.crash(follower);
  follower.disk = killed;
  void cluster.begin(follower);
  await cluster.clock.advance(1000);

  follower.disk = killed.crash({ seed: 1 }, 0);
  await cluster.restart(follower);
  await untilEqual(cluster);
  expect(valueAt(follower, "key")).toBe("149");
  await cluster.stopAll();
});

test("a start that finds a received snapshot and a torn tail needs no free space", async () => {
  const cluster = await SimulatedCluster.start(3, { snapshotCatchUpEntries: 10 });
  const leader = await cluster.untilLeader();
  const [follower] = cluster.others(leader);
  const never = new Promise<void>(() => {});
  // The old database is larger than the copy of the torn tail, which gets its space.
  for (let i = 0; i < 100; i++) await put(cluster, leader, `key${i}`, "x".repeat(5000));
  await cluster.clock.advance(500);
  await cluster.stop(follower);
  let isAtRename = false;
  let isWalStalled = false;
  const latency = ({ kind, path }: Operation) => {
    const isInstall = kind === "rename" && path.endsWith(".snap.db");
    isAtRename ||= isInstall;
    return isInstall || (isWalStalled && kind === "sync" && path.includes(WAL)) ? never : Promise.resolve();
  };
  cluster.crash(follower, { seed: 1, latency });
  await cluster.restart(follower);
  await cluster.healthy();
  cluster.isolate(follower);
  for (let i = 0; i < 150; i++) await put(cluster, leader, "key", `${i}`);
  cluster.network.heal();
  await cluster.until(() => isAtRename);
  await cluster.clock.advance(300);
  isWalStalled = true;
  await put(cluster, leader, "torn", "y".repeat(3000));
  await cluster.clock.advance(100);

  let repairCount = 0;
  for (const disk of [1, 2, 3, 4, 5, 6].map((seed) => follower.disk.copy({ seed }, 0.5))) {
    cluster.crash(follower);
    follower.disk = disk;
    disk.capacity = 1e9;
    disk.capacity -= disk.room;
    await cluster.restart(follower);
    expect(valueAt(follower, "key")).toBe("149");
    if ((await disk.list(WAL)).some((name) => name.endsWith(".broken"))) repairCount++;
  }
  expect(repairCount).toBeGreaterThan(0);
  await cluster.stopAll();
});
