import { expect, test } from "bun:test";
import { bestRecords, earliestTimes, recordsOf } from "../../../src/member/facade/cluster_times.ts";
import { SimulatedCluster } from "../../harness/cluster.ts";
import { put, untilEqual } from "../cluster_support.ts";

test("a member that was cut off gives the revision that the cluster had, and says if it cannot ask", async () => {
  const cluster = await SimulatedCluster.start(3);
  const { clock } = cluster;
  const leader = await cluster.untilLeader();
  const [late] = cluster.others(leader);
  await put(cluster, leader, "first", "");
  await clock.advance(3000);
  cluster.isolate(late);
  await put(cluster, leader, "wanted", "");
  await clock.advance(3000);
  const ms = Math.floor(clock.wallMs());
  await clock.advance(3000);
  await put(cluster, leader, "mistake", "");
  cluster.network.heal();
  await untilEqual(cluster);
  await clock.advance(2000);
  expect(await cluster.wait(late.running.revisionAt(ms))).toMatchObject({
    revision: 3n,
    isExact: true,
    unheardMembers: 0,
  });
  cluster.isolate(late);
  expect(await cluster.wait(late.running.revisionAt(ms))).toMatchObject({ revision: 2n, unheardMembers: 2 });
});

test("a member whose clock is behind does not select a later state", () => {
  const at = (revision: number, nowMs: number) =>
    recordsOf({ before: { revision, ms: 1000 }, after: undefined, isExact: true }, nowMs);
  expect(bestRecords(at(5, 600_000), [at(9, 1000), at(6, 600_500)])).toMatchObject({ revision: 6n, unheardMembers: 1 });
});

test("a member gives the cluster's times for the changes that it missed or forgot in a crash", async () => {
  const cluster = await SimulatedCluster.start(3);
  const { clock } = cluster;
  const leader = await cluster.untilLeader();
  const [late] = cluster.others(leader);
  const writtenMs: number[] = [];
  const write = async () => {
    await put(cluster, leader, "key", "");
    writtenMs.push(clock.wallMs());
    await clock.advance(3000);
  };
  await write();
  cluster.crash(late);
  await write();
  await write();
  await cluster.restart(late);
  await untilEqual(cluster);
  await clock.advance(2000);
  const times = await cluster.wait(late.running.timesOf([2, 3, 4]));
  expect(times.map((ms, index) => Math.abs(ms - writtenMs[index]) <= 1100)).toEqual([true, true, true]);
});

test("the time of a revision is the earliest known one among the members whose clocks agree", () => {
  const others = [{ nowMs: 9000, times: [3000, 0, 0] }, { nowMs: 1000, times: [1, 1, 1] }, undefined];
  expect(earliestTimes({ nowMs: 9500, times: [8000, 8000, 0] }, others)).toEqual([3000, 8000, 0]);
});
