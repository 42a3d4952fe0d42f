import { expect, test } from "bun:test";
import { bestRecords, recordsOf } from "../../../src/member/times/cluster_times.ts";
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

test("a member gives no time for the changes that it missed, and dates later ones by itself", async () => {
  const cluster = await SimulatedCluster.start(3);
  const { clock } = cluster;
  const leader = await cluster.untilLeader();
  const [late] = cluster.others(leader);
  cluster.crash(late);
  for (const key of ["first", "second"]) await put(cluster, leader, key, "");
  await clock.advance(3000);
  await cluster.restart(late);
  await cluster.wait(late.running.whenReady);
  await put(cluster, leader, "third", "");
  const writtenMs = clock.wallMs();
  await clock.advance(3000);
  expect([2, 3].map((revision) => late.running.timeOf(revision))).toEqual([0, 0]);
  expect(Math.abs(late.running.timeOf(4) - writtenMs)).toBeLessThan(1100);
});

test("a member gives no time for the changes during its partition, also after a restart", async () => {
  const cluster = await SimulatedCluster.start(3);
  const { clock } = cluster;
  const leader = await cluster.untilLeader();
  const [late] = cluster.others(leader);
  await put(cluster, leader, "before", "");
  await clock.advance(3000);
  cluster.isolate(late);
  await put(cluster, leader, "during", "");
  await clock.advance(10_000);
  cluster.network.heal();
  await untilEqual(cluster);
  await clock.advance(2000);
  await put(cluster, leader, "after", "");
  await clock.advance(3000);
  const dated = () => [2, 3, 4].map((revision) => late.running.timeOf(revision) !== 0);
  expect(dated()).toEqual([true, false, true]);
  await cluster.wait(late.running.stop());
  await cluster.restart(late);
  await cluster.wait(late.running.whenReady);
  await clock.advance(1000);
  expect(dated()).toEqual([true, false, true]);
});
