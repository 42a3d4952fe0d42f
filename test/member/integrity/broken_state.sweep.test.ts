/** A committed entry needs a value that is damaged on one member's disk. */
import { expect, test } from "bun:test";
import type { ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import { beginPut, beginRead, put, untilEqual, valueAt } from "../cluster_support.ts";
import { damageValue, expectAllValues, isWell, proposeUseOf, startFilled } from "./damage_support.ts";

const INDEXED = { indexedSizeMin: 0 };

async function expectRepaired(cluster: SimulatedCluster, bad: ClusterMember): Promise<void> {
  await cluster.until(() => isWell(bad), 100_000);
  await untilEqual(cluster);
  const revisions = cluster.machines.map(({ running }) => running.keyspace.store.revision);
  expect([new Set(revisions).size, bad.fatal]).toEqual([1, []]);
  expectAllValues(bad);
}

test.each([["keep", "follower"], ["compare", "follower"], ["compare", "leader"]] as const)(
  "an entry that has to %s the value makes a %s repair itself, and the repair is durable",
  async (use, role) => {
    const cluster = await startFilled(3, INDEXED);
    const leader = await cluster.untilLeader();
    const bad = role === "leader" ? leader : cluster.others(leader)[0];
    const { revision } = bad.running.keyspace.store;
    await damageValue(bad, 1);
    proposeUseOf(leader, 1, use);
    await cluster.until(() => bad.running.statistics.quarantineCount > 0);
    await expectRepaired(cluster, bad);
    expect([bad.running.keyspace.store.revision, bad.running.statistics.rebuildCount]).toEqual([revision + 1, 1]);
    // These members never compare their data.
    expect([...bad.disk.contents().keys()].filter((path) => path.includes("diverged"))).toHaveLength(1);
    cluster.crash(bad);
    await cluster.restart(bad);
    expect(bad.running.impairments.has("QUARANTINED")).toBe(false);
    await expectRepaired(cluster, bad);
    await cluster.stopAll();
  },
);

test("while the third member is down it keeps the quorum, also after a restart, and completes no read", async () => {
  const cluster = await startFilled(3, INDEXED);
  const leader = await cluster.untilLeader();
  const [bad, third] = cluster.others(leader);
  await cluster.stop(third);
  await damageValue(bad, 1);
  proposeUseOf(leader, 1, "compare");
  for (let life = 0; life < 2; life++) {
    expect(await put(cluster, await cluster.untilLeader(), "life", `${life}`)).toBe("done");
    await untilEqual(cluster);
    const read = beginRead(bad, "life");
    await cluster.clock.advance(12_000);
    expect([read.result, bad.running.impairments.has("QUARANTINED"), bad.fatal]).toEqual(["timeout", true, []]);
    await cluster.stop(bad);
    await cluster.restart(bad);
  }
  await cluster.restart(third);
  await expectRepaired(cluster, bad);
  expect([valueAt(bad, "swapped"), valueAt(bad, "life")]).toEqual(["yes", "1"]);
  await cluster.stopAll();
});

test("a write that the broken member has skipped is not proposed again after a failover", async () => {
  const cluster = await startFilled(3, INDEXED);
  const leader = await cluster.untilLeader();
  const [bad, third] = cluster.others(leader);
  const { revision } = bad.running.keyspace.store;
  await damageValue(bad, 1);
  proposeUseOf(bad, 1, "keep");
  const skipped = beginPut(bad, "skipped", "value");
  await cluster.until(() => bad.running.statistics.quarantineCount > 0);
  await cluster.clockUntilSettled((settle) => leader.running.moveLeader(third.running.id, settle));
  await expectRepaired(cluster, bad);
  expect([skipped.answer, bad.running.keyspace.store.revision]).toEqual(["timeout_leader_failure", revision + 2]);
  await cluster.stopAll();
});

test("a single member stops at every start, and names the key and the remedy", async () => {
  const cluster = await startFilled(1, INDEXED);
  const [machine] = cluster.machines;
  const message = /the value of key "key1" at revision 3 is damaged.*--drop-damaged/;
  await damageValue(machine, 1);
  proposeUseOf(machine, 1, "keep");
  await cluster.until(() => machine.fatal.length > 0);
  expect(machine.fatal[0].message).toMatch(message);
  for (let life = 0; life < 2; life++) {
    cluster.crash(machine);
    await expect(cluster.restart(machine)).rejects.toThrow(message);
  }
  await cluster.stopAll();
});

test("a member without an index file refuses a damaged database, and says what to do", async () => {
  const cluster = await startFilled(3);
  const [bad] = cluster.others(await cluster.untilLeader());
  await cluster.stop(bad);
  await damageValue(bad, 1);
  await expect(cluster.restart(bad)).rejects.toThrow(/is damaged.*remove this member and add it again/);
  await cluster.stopAll();
});
