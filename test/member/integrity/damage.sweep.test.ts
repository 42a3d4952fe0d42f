/** Damaged values: restarts, power failures and long waits. An index file lets a member start without reading the value. */
import { expect, test } from "bun:test";
import { find } from "../../../src/base/conditions/condition.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { RecordView } from "../../../src/state/mvcc/mod.ts";
import type { Fault } from "../../harness/simulated_disk.ts";
import { put, untilEqual, valueAt } from "../cluster_support.ts";
import {
  compactAll,
  damageValue,
  DATABASE,
  expectAllValues,
  flipBit,
  isWell,
  loadValue,
  positionOf,
  SCRUB,
  startFilled,
} from "./damage_support.ts";

const INDEXED = { indexedSizeMin: 0 };

test("a single member never serves after a restart, until the value can be read again", async () => {
  const cluster = await startFilled(1, INDEXED);
  const [machine] = cluster.machines;
  const position = positionOf(machine, 1);
  await flipBit(machine, position);
  await loadValue(cluster, machine, 1);
  for (let life = 0; life < 3; life++) {
    await cluster.until(() => machine.fatal.length > 0);
    expect(machine.fatal.pop()!.message).toContain('key "key1"');
    cluster.crash(machine);
    if (life === 2) break;
    // The failure ends the start, or comes just after it.
    await cluster.restart(machine).catch((error) => machine.fatal.push(error));
    expect(machine.member?.impairments.has("QUARANTINED")).not.toBe(false);
  }
  await flipBit(machine, position);
  await cluster.restart(machine);
  await cluster.until(() => isWell(machine));
  expectAllValues(machine);
  await cluster.stopAll();
});

test("damage from while a member was down is found by the scrub after its start, and repaired under writes", async () => {
  const cluster = await startFilled(3, { ...INDEXED, scrub: SCRUB });
  const leader = await cluster.untilLeader();
  const [bad] = cluster.others(leader);
  await cluster.stop(bad);
  await damageValue(bad, 1);
  await cluster.restart(bad);
  let count = 0;
  while (count < 1000 && !(bad.running.statistics.rebuildCount === 1 && isWell(bad))) {
    expect(await put(cluster, leader, "counter", `${++count}`.padEnd(2000))).toBe("done");
    await cluster.clock.advance(20);
  }
  await untilEqual(cluster);
  expect([isWell(bad), bad.running.statistics.rebuildCount, Number(valueAt(bad, "counter"))]).toEqual([true, 1, count]);
  expectAllValues(bad);
  await cluster.stopAll();
});

test("after a power failure at any disk operation of a repair, the member repairs itself", async () => {
  for (let count = 0, hasCrashed = true; hasCrashed; count++) {
    const cluster = await startFilled(3, { ...INDEXED, scrub: SCRUB });
    const [bad] = cluster.others(await cluster.untilLeader());
    let left = Infinity;
    const fault = (): Fault | undefined => left-- > 0 ? undefined : "crash-before";
    cluster.crash(bad, { seed: count, fault });
    await cluster.restart(bad);
    await cluster.ready();
    await damageValue(bad, 1);
    left = count;
    await cluster.until(() => left < 0 || (bad.running.statistics.rebuildCount === 1 && isWell(bad)));
    hasCrashed = left < 0;
    cluster.crash(bad, { seed: count });
    await cluster.restart(bad);
    await cluster.until(() => bad.running.statistics.scrubPassCount > 0 && isWell(bad), 200_000);
    expectAllValues(bad);
    expect([count, bad.fatal, hasCrashed || count > 10]).toEqual([count, [], true]);
    await cluster.stopAll();
  }
}, 120_000);

test("two of three members with different damaged values both repair themselves", async () => {
  const cluster = await startFilled(3, { scrub: SCRUB });
  const bad = cluster.others(await cluster.untilLeader());
  for (const [i, machine] of bad.entries()) await damageValue(machine, i);
  await cluster.until(() => bad.every((machine) => machine.running.statistics.rebuildCount === 1 && isWell(machine)));
  bad.forEach(expectAllValues);
  await cluster.stopAll();
});

test("without --self-repair a member stays in quarantine, until a compaction has removed the value", async () => {
  const corruptionChecks = { checksAtStart: false, intervalMs: 0, compactionIntervalMs: 0, repairsItself: false };
  const cluster = await startFilled(3, { corruptionChecks });
  const leader = await cluster.untilLeader();
  const [bad] = cluster.others(leader);
  await damageValue(bad, 1);
  await loadValue(cluster, bad, 1);
  await cluster.clock.advance(1000);
  expect(bad.running.quarantineAdvice).toContain("--self-repair is off");
  expect(await put(cluster, leader, "key1", "new")).toBe("done");
  await compactAll(cluster, leader);
  await cluster.until(() => isWell(bad));
  await untilEqual(cluster);
  expect([valueAt(bad, "key1"), bad.running.statistics.rebuildCount]).toEqual(["new", 0]);
  await cluster.stopAll();
});

test("the scrub keeps its rate and its interval, and leaves the cache alone", async () => {
  const cluster = await startFilled(1, { scrub: { intervalMs: 60_000, bytesPerSecond: 50_000 } });
  const { statistics, keyspace: { store }, databaseSizes } = cluster.machines[0].running;
  const cache = () => [store.sizes().slabLive, { ...store.valueCounts }];
  const before = cache();
  await cluster.clock.advance(33_000);
  expect(statistics.scrubPassCount).toBe(0);
  await cluster.clock.advance(50_000);
  expect([statistics.scrubPassCount, statistics.damagedFileCount]).toEqual([1, 0]);
  expect(statistics.scrubbedSize).toBeWithin(databaseSizes.total - 8192, databaseSizes.total + 1);
  await cluster.clock.advance(15_000);
  expect([statistics.scrubPassCount, cache()]).toEqual([2, before]);
  await cluster.stopAll();
});

test("in a file without checksums the scrub verifies the values, and a restart does not take a damaged one for good", async () => {
  const cluster = await startFilled(1);
  const [machine] = cluster.machines;
  // A snapshot has no checksums, like a file that etcd wrote.
  const snapshot = await cluster.wait(machine.running.openSnapshot());
  const bytes = new Uint8Array(snapshot.size);
  await snapshot.read(bytes, 0).finally(() => snapshot.close());
  await cluster.stop(machine);
  machine.disk.place(DATABASE, bytes);
  await cluster.wait(cluster.begin(machine, { scrub: SCRUB }));
  await damageValue(machine, 1);
  await cluster.until(() => machine.fatal.length > 0);
  expect(machine.fatal.pop()!.message).toContain("it is not what was written there");
  cluster.crash(machine);
  await cluster.restart(machine).catch((error) => machine.fatal.push(error));
  await cluster.until(() => machine.fatal.length > 0);
  expect(machine.fatal[0].message).toMatch(/key "key1" .*it has changed since it was written/);
  await cluster.stopAll();
});

test("a damaged member whose data also differs from its peers' is rebuilt from the majority", async () => {
  const corruptionChecks = { checksAtStart: false, intervalMs: 0, compactionIntervalMs: 3_600_000 };
  const cluster = await startFilled(3, { corruptionChecks });
  const leader = await cluster.untilLeader();
  await cluster.until(() => cluster.machines.every(({ running }) => running.hasAgreed));
  const [bad] = cluster.others(leader);
  await put(cluster, leader, "small", "right");
  await untilEqual(cluster);
  const { store } = bad.running.keyspace;
  const record = new RecordView();
  store.readRecord(store.getRow(utf8("small"), 0), record);
  record.bytes[record.valueStart] ^= 1;
  await damageValue(bad, 1);
  await loadValue(cluster, bad, 1);
  await cluster.until(() => isWell(bad));
  expect([valueAt(bad, "small"), bad.disk.contents().has(`${DATABASE}.diverged`)]).toEqual(["right", true]);
  expectAllValues(bad);
  await cluster.stopAll();
});

test("members that cannot send each other a database say why each source failed", async () => {
  const cluster = await startFilled(2, { scrub: SCRUB });
  for (const [i, machine] of cluster.machines.entries()) await damageValue(machine, i);
  await Promise.all(cluster.machines.map((machine, i) => loadValue(cluster, machine, i)));
  await cluster.until(() =>
    cluster.machines.every(({ running }) => find(running.conditions, "QUARANTINED")?.facts.detail !== undefined)
  );
  for (const { running } of cluster.machines) {
    expect(find(running.conditions, "QUARANTINED")?.facts.detail).toMatch(
      /no member sent its database .*this member is in quarantine.*add it again/,
    );
  }
  await cluster.stopAll();
});
