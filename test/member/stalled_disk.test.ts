import { expect, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { MessageType } from "../../src/cluster/raft/mod.ts";
import { type MemberOptions, newestRevisionTime } from "../../src/member/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../harness/cluster.ts";
import { ClusterClient } from "../harness/cluster_client.ts";
import type { Operation } from "../harness/simulated_disk.ts";
import { beginPut, beginRead, put, read, untilEqual, valueAt } from "./cluster_support.ts";

/** Three members. `stall` stops the writes to the first one's WAL, and returns the function that resumes them. */
async function start(role: "leader" | "follower", options: Partial<MemberOptions> = {}) {
  const cluster = await SimulatedCluster.start(3, options);
  const [slow, other] = cluster.machines;
  let stalled: Promise<void> | undefined;
  cluster.crash(slow, { seed: 1, latency: ({ path }) => path.includes("/wal") && stalled || Promise.resolve() });
  await cluster.restart(slow);
  await cluster.ready();
  const leader = role === "leader" ? slow : other;
  await moveLeader(cluster, leader);
  await cluster.healthy();
  const stall = () => {
    const { promise, resolve } = Promise.withResolvers<void>();
    stalled = promise;
    return () => (stalled = undefined, resolve());
  };
  return { cluster, slow, leader, stall };
}

async function moveLeader(cluster: SimulatedCluster, target: ClusterMember): Promise<void> {
  const { running } = await cluster.untilLeader();
  await cluster.clockUntilSettled((settle) => running.moveLeader(target.running.id, settle));
  await cluster.untilLeader((machine) => machine === target);
}

/** Makes puts one after the other, and returns the longest time that one took. */
async function longestOf(cluster: SimulatedCluster, machine: ClusterMember, count: number, value = "value") {
  let longestMs = 0;
  for (let i = 0; i < count; i++) {
    const startMs = cluster.clock.nowMs;
    expect(await put(cluster, machine, `key${i}`, value)).toBe("done");
    longestMs = Math.max(longestMs, cluster.clock.nowMs - startMs);
  }
  return longestMs;
}

const codesOf = ({ running }: ClusterMember) => running.conditions.map(({ code }) => code);

test("a stalled follower serves more writes than fit in flight, and reports its stall", async () => {
  const { cluster, slow, stall } = await start("follower", { snapshotCatchUpEntries: 10 });
  const resume = stall();
  expect(await longestOf(cluster, slow, 700)).toBeLessThanOrEqual(10);
  expect(await read(cluster, slow, "key699")).toBe("value");
  expect([codesOf(slow), cluster.network.snapshotCount]).toEqual([["DISK_STALLED", "DISK_LAGGING"], 0]);
  resume();
  await cluster.stopAll();
});

test("it continues after lost messages, and under a new leader, without a snapshot", async () => {
  const { cluster, slow, leader, stall } = await start("follower", { snapshotCatchUpEntries: 50 });
  const resume = stall();
  await longestOf(cluster, slow, 300);
  cluster.isolate(slow);
  await longestOf(cluster, leader, 3);
  cluster.network.heal();
  expect(await longestOf(cluster, slow, 20)).toBeLessThan(250);
  await moveLeader(cluster, cluster.machines[2]);
  expect(await longestOf(cluster, slow, 20)).toBeLessThan(250);
  expect(cluster.network.snapshotCount).toBe(0);
  resume();
  await cluster.stopAll();
});

test("a receipt commits nothing", async () => {
  const { cluster, slow, leader, stall } = await start("follower");
  const resume = stall();
  cluster.isolate(cluster.machines[2]);
  const waiting = beginPut(slow, "key", "value");
  await cluster.clock.advance(5000);
  expect([waiting.answer, valueAt(leader, "key"), slow.running.impairments.has("DISK_TOO_SLOW")]).toEqual([
    undefined,
    undefined,
    false,
  ]);
  resume();
  await cluster.until(() => waiting.answer === "done");
  await cluster.stopAll();
});

test("a leader that does not ask gets no receipt, and its stalled follower falls behind", async () => {
  const { cluster, slow, leader, stall } = await start("follower");
  let receiptCount = 0;
  cluster.network.filter = (message) => {
    if (message.type === MessageType.HEARTBEAT) Object.assign(message, { index: 0 });
    if (message.type === MessageType.HEARTBEAT_RESPONSE && message.index > 0) receiptCount++;
    return true;
  };
  await cluster.clock.advance(200);
  receiptCount = 0;
  const resume = stall();
  await longestOf(cluster, leader, 600);
  await cluster.until(() => slow.running.impairments.has("DISK_TOO_SLOW"), 4000);
  expect(receiptCount).toBe(0);
  resume();
  await cluster.until(() => !slow.running.impairments.has("DISK_TOO_SLOW"), 2000);
  await cluster.stopAll();
});

test("no checkpoint passes a stalled WAL, so the member starts after a power loss", async () => {
  const { cluster, slow, leader, stall } = await start("follower", { snapshotCount: 5, checkpointLogSize: 1 });
  stall();
  await longestOf(cluster, slow, 50);
  await cluster.clock.advance(40_000);
  // The times of revisions wait for the WAL too, since `recover` judges the age of the data by them.
  expect((await cluster.wait(newestRevisionTime(slow.disk, "data/member/times")))?.revision ?? 1).toBe(1);
  cluster.crash(slow);
  await cluster.restart(slow);
  await put(cluster, leader, "last", "value");
  await untilEqual(cluster);
  expect([valueAt(slow, "key49"), slow.fatal]).toEqual(["value", []]);
  await cluster.stopAll();
});

test("a member restarts at the commit index of its database, if the WAL has a lower one", async () => {
  const { cluster, slow, stall } = await start("follower");
  await longestOf(cluster, slow, 1);
  stall();
  await cluster.clock.advance(15_000);
  const { commitIndex } = slow.running.raftStatus;
  cluster.isolate(slow);
  cluster.crash(slow);
  await cluster.restart(slow);
  expect(slow.running.raftStatus).toMatchObject({ commitIndex, appliedIndex: commitIndex });
  await cluster.stopAll();
});

test("a received snapshot replaces the database only after a stalled checkpoint has ended", async () => {
  const cluster = await SimulatedCluster.start(3, { snapshotCatchUpEntries: 10 });
  const leader = await cluster.untilLeader();
  const [slow] = cluster.others(leader);
  const { promise: stalled, resolve: resume } = Promise.withResolvers<void>();
  let isStalling = false;
  const latency = ({ kind, path }: Operation) =>
    isStalling && kind === "rename" && path.endsWith("/tmp-db") ? stalled : Promise.resolve();
  cluster.crash(slow, { seed: 1, latency });
  await cluster.restart(slow);
  await cluster.healthy();
  isStalling = true;
  slow.running.defragment().catch(() => {});
  cluster.isolate(slow);
  await longestOf(cluster, leader, 150);
  cluster.network.heal();
  await cluster.until(() => slow.running.impairments.has("INSTALLING_SNAPSHOT"));
  await cluster.clock.advance(1000);
  expect(valueAt(slow, "key149")).toBeUndefined();
  resume();
  await untilEqual(cluster);
  cluster.crash(slow);
  await cluster.restart(slow);
  expect([valueAt(slow, "key149"), slow.fatal]).toEqual(["value", []]);
  await cluster.stopAll();
});

test("a stop first writes the applied entries to the WAL, however long that takes", async () => {
  const { cluster, slow, stall } = await start("follower");
  const resume = stall();
  await longestOf(cluster, slow, 50);
  cluster.clock.after(5000, resume);
  await cluster.stop(slow);
  await cluster.stopAll();
  await cluster.restart(slow);
  expect(valueAt(slow, "key49")).toBe("value");
  await cluster.stopAll();
});

test("at the limit of its backlog it stops applying, sends its clients away, and recovers", async () => {
  const { cluster, slow, leader, stall } = await start("follower", { backlogSizeMax: 200_000 });
  let sentAwayCount = 0;
  slow.running.impairments.onOutage(() => sentAwayCount++);
  const resume = stall();
  const value = "v".repeat(1000);
  await longestOf(cluster, leader, 150, value);
  expect([valueAt(slow, "key70"), valueAt(slow, "key90")]).toEqual([value, undefined]);
  await cluster.clock.advance(3500);
  expect([codesOf(slow), sentAwayCount]).toEqual([expect.arrayContaining(["DISK_TOO_SLOW", "DISK_STALLED"]), 1]);
  resume();
  await cluster.until(() => !slow.running.impairments.has("DISK_TOO_SLOW"), 3000);
  expect([valueAt(slow, "key149"), codesOf(slow)]).toEqual([value, ["DISK_LAGGING"]]);
  await cluster.until(() => codesOf(slow).length === 0, 1000);
  await cluster.stopAll();
});

test("without a leader it sends no clients away, since no other member may serve either", async () => {
  const { cluster, slow, leader, stall } = await start("follower", { backlogSizeMax: 20_000 });
  const resume = stall();
  await longestOf(cluster, leader, 20, "v".repeat(1000));
  await cluster.until(() => slow.running.impairments.has("DISK_TOO_SLOW"), 4000);
  cluster.isolate(slow);
  await cluster.until(() => !slow.running.impairments.has("DISK_TOO_SLOW"), 6000);
  resume();
  await cluster.stopAll();
});

test("a membership change waits for the disk, so the member is behind until that responds", async () => {
  const { cluster, slow, leader, stall } = await start("follower");
  const resume = stall();
  await cluster.add("learner", true, leader);
  const waiting = beginPut(slow, "key", "value");
  const reading = beginRead(slow, "key");
  await cluster.until(() => slow.running.impairments.has("DISK_TOO_SLOW"), 4000);
  expect([slow.running.members.length, waiting.answer, reading.result]).toEqual([3, "timeout", "timeout"]);
  resume();
  await cluster.until(() => slow.running.members.length === 4 && !slow.running.impairments.has("DISK_TOO_SLOW"));
  await cluster.stopAll();
});

test("a member that falls behind ends a waiting removal, and lets a later read wait for the disk", async () => {
  const { cluster, slow, leader, stall } = await start("follower");
  const resume = stall();
  await cluster.add("learner", true, leader);
  await cluster.clock.advance(1000);
  let removal: string | undefined;
  slow.running.removeMember(leader.running.id, (_, error) => removal = error);
  await cluster.until(() => slow.running.impairments.has("DISK_TOO_SLOW"), 4000);
  expect(removal).toBe("timeout");
  const reading = beginRead(slow, "key");
  await cluster.clock.advance(500);
  resume();
  await cluster.until(() => !slow.running.impairments.has("DISK_TOO_SLOW"));
  expect([reading.result, leader.running.members.length]).toEqual(["nothing", 4]);
  await cluster.stopAll();
});

test("the only voter keeps its clients, however long an entry waits for its disk", async () => {
  const cluster = await SimulatedCluster.start(1);
  const [only] = cluster.machines;
  const { promise: stalled, resolve: resume } = Promise.withResolvers<void>();
  let commitIndex = Infinity;
  // The disk stalls once the change is committed, so that the entry waits for its commit index to be durable.
  const latency = () => (only.member?.raftStatus.commitIndex ?? 0) > commitIndex ? stalled : Promise.resolve();
  cluster.crash(only, { seed: 1, latency });
  await cluster.restart(only);
  await cluster.healthy();
  commitIndex = only.running.raftStatus.commitIndex;
  only.running.addMember(["http://learner:2380"], true, () => {});
  await cluster.clock.advance(5000);
  const { appliedIndex, commitIndex: committed } = only.running.raftStatus;
  expect([committed - appliedIndex, only.running.impairments.has("DISK_TOO_SLOW")]).toEqual([1, false]);
  resume();
  await cluster.stopAll();
});

test("a stalled leader hands over if a broken link has stopped its commits", async () => {
  const { cluster, slow, stall } = await start("leader");
  cluster.network.isolate(slow.running.id, [cluster.machines[2].running.id]);
  const resume = stall();
  expect(await longestOf(cluster, slow, 5)).toBeLessThan(1500);
  expect(cluster.leader()).toBe(cluster.machines[1]);
  resume();
  await cluster.stopAll();
});

test("it stays, and serves reads, if no successor could be elected without its vote", async () => {
  const { cluster, slow, stall } = await start("leader");
  await cluster.stop(cluster.machines[2]);
  const resume = stall();
  beginPut(slow, "key", "value");
  await cluster.clock.advance(5000);
  expect([cluster.leader(), await read(cluster, slow, "key")]).toEqual([slow, "nothing"]);
  resume();
  await cluster.stopAll();
});

test("however long its volume hangs, no periodic task begins a second operation on it", async () => {
  const cluster = await SimulatedCluster.start(3);
  const leader = await cluster.untilLeader();
  const [slow] = cluster.others(leader);
  const disk = slow.disk as unknown as Record<string, () => unknown>;
  const begun: string[] = [];
  for (const name of ["open", "stat", "list", "remove", "rename", "space", "syncDirectory"]) {
    expect(disk[name]).toBeFunction();
    disk[name] = () => new Promise(() => void begun.push(name));
  }
  await put(cluster, leader, "key", "value");
  await cluster.clock.advance(65_000);
  const first = [...begun];
  await put(cluster, leader, "key", "value");
  await cluster.clock.advance(95_000);
  expect([first.length > 0, begun]).toEqual([true, first]);
});

test("a put that waits for the backlog is refused as soon as the member turns its clients away", async () => {
  const { cluster, slow, leader, stall } = await start("follower", { backlogSizeMax: 20_000 });
  const resume = stall();
  const client = new ClusterClient(cluster, slow);
  await longestOf(cluster, leader, 20, "v".repeat(1000));
  const startMs = cluster.clock.nowMs;
  expect(await client.errorOf(KV.method.put, { key: utf8("key") })).toStartWith(
    "14 keelson: this member's disk is stalled",
  );
  expect(cluster.clock.nowMs - startMs).toBeLessThan(3500);
  resume();
  await cluster.stopAll();
});

test("a rewrite that catches up waits for a stalled WAL, so the member starts after a power loss", async () => {
  const cluster = await SimulatedCluster.start(3, { snapshotCount: 10 });
  const first = await cluster.untilLeader();
  const [slow] = cluster.others(first);
  const newFile = Promise.withResolvers<void>();
  const never = new Promise<void>(() => {});
  let isRewriting = false;
  let isWalStalled = false;
  const latency = ({ path }: { path: string }) => {
    if (isWalStalled && path.includes("/wal")) return never;
    return isRewriting && path.endsWith("/tmp-db") ? newFile.promise : Promise.resolve();
  };
  cluster.crash(slow, { seed: 1, latency });
  await cluster.restart(slow);
  await cluster.ready();
  const leader = await cluster.untilLeader();
  const write = async (count: number) => {
    for (let i = 0; i < count; i++) await put(cluster, leader, `key${i}`, "value");
  };
  await write(20);
  await cluster.clock.advance(10_000);
  isRewriting = true;
  slow.running.defragment().catch(() => {});
  await cluster.clock.advance(1000);
  // A checkpoint passes the rewrite, which must then catch up.
  await write(20);
  await cluster.clock.advance(10_000);
  isWalStalled = true;
  await put(cluster, leader, "ahead", "value");
  await cluster.clock.advance(5);
  newFile.resolve();
  await cluster.clock.advance(2000);
  cluster.crash(slow);
  await cluster.restart(slow);
  await untilEqual(cluster);
  expect([valueAt(slow, "ahead"), slow.fatal]).toEqual(["value", []]);
  await cluster.stopAll();
});

test("a stop does not save the database if a queued snapshot has superseded the entries that the WAL lacks", async () => {
  const { cluster, slow, leader, stall } = await start("follower", { snapshotCatchUpEntries: 10 });
  const resume = stall();
  await longestOf(cluster, slow, 20, "ahead");
  cluster.isolate(slow);
  await longestOf(cluster, leader, 150);
  cluster.network.heal();
  await cluster.until(() => slow.running.raftStatus.commitIndex === leader.running.raftStatus.commitIndex);
  expect([valueAt(slow, "key19"), cluster.network.snapshotCount]).toEqual(["ahead", 1]);
  cluster.clock.after(100, resume);
  await cluster.stop(slow);
  await cluster.restart(slow);
  await untilEqual(cluster);
  expect([valueAt(slow, "key149"), slow.fatal]).toEqual(["value", []]);
  await cluster.stopAll();
});
