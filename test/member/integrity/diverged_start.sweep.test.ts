import { describe, expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import type { CorruptionOptions } from "../../../src/member/mod.ts";
import { type ClusterMember, peerUrl, SimulatedCluster } from "../../harness/cluster.ts";
import { MEMBER_DEFAULTS, seededEntropy } from "../../harness/member.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { restoredKeyCount, writeRestoredState } from "../../harness/restored_state.ts";
import { put } from "../cluster_support.ts";

/** The defaults of the flags, with a shorter interval. */
const CHECKS: CorruptionOptions = {
  checksAtStart: false,
  intervalMs: 0,
  compactionIntervalMs: 1000,
  alarmsAtCompactions: false,
};

/** Replaces the disk of a stopped member. Without keys and without `hasRun` it stays empty. */
async function restore(
  cluster: SimulatedCluster,
  machine: ClusterMember,
  keyCount: number,
  hasRun = false,
  seed = 1,
): Promise<void> {
  cluster.wipe(machine);
  if (keyCount === 0 && !hasRun) return;
  const { name, disk } = machine;
  const initial = cluster.machines.map(({ name }) => ({ name, peerUrls: [peerUrl(name)] }));
  await cluster.clock.run(writeRestoredState({
    ...{
      ...MEMBER_DEFAULTS,
      disk,
      clock: cluster.clock,
      entropy: seededEntropy(seed),
      warningApplyMs: () => 0,
      onFatal() {},
    },
    ...{ name, peerUrls: [peerUrl(name)], clientUrls: [], clusterToken: "test" },
  }, { initial, keyCount, hasRun }));
}

/** Starts three members with these numbers of keys, and lets ten seconds pass. */
async function startWith(keyCounts: readonly number[], hasRun = false) {
  const log = new RecordingLog();
  const cluster = await SimulatedCluster.start(3, { corruptionChecks: CHECKS, log });
  await cluster.stopAll();
  for (const [i, machine] of cluster.machines.entries()) await restore(cluster, machine, keyCounts[i], hasRun);
  for (const machine of cluster.machines) await cluster.restart(machine);
  await cluster.clock.advance(10_000);
  return { cluster, log };
}

const keyCounts = ({ machines }: SimulatedCluster): number[] =>
  machines.map(({ running }) => restoredKeyCount(running));
const haveLeader = ({ machines }: SimulatedCluster): boolean[] =>
  machines.map(({ running }) => running.raftStatus.leader !== 0n);
const alarms = ({ running }: ClusterMember): bigint[] => running.keyspace.alarms.list().map(({ memberId }) => memberId);

describe("at first contact", () => {
  test("members that were restored from the same snapshot work together, also after a restart", async () => {
    const { cluster } = await startWith([5, 5, 5]);
    await cluster.stopAll();
    for (const machine of cluster.machines.slice(1)) await cluster.restart(machine);
    expect(await put(cluster, await cluster.untilLeader(), "key", "value")).toBe("done");
    expect(cluster.machines[1].running.hasAgreed).toBe(true);
    await cluster.stopAll();
  });

  test.each([[[5, 0, 0]], [[25, 20, 20]], [[20, 25, 25]]])(
    "a restored member stays apart from two with other data, which raise the alarm (%j)",
    async (counts) => {
      const { cluster, log } = await startWith(counts);
      const [odd, other] = cluster.machines;
      expect(haveLeader(cluster)).toEqual([false, true, true]);
      expect(odd.running.impairments.has("QUARANTINED")).toBe(false);
      expect(alarms(other)).toEqual([odd.running.id]);
      expect(await put(cluster, other, "key", "value")).toBe("corrupt" as never);
      expect(keyCounts(cluster)).toEqual(counts);
      expect(log.with("started from different data").length).toBe(4);
      await cluster.stopAll();
    },
  );

  test.each([5, 0])(
    "a disk from an earlier start with the same command and %d keys overwrites nothing",
    async (count) => {
      const { cluster, log } = await startWith([count, count, count]);
      const [first, second, old] = cluster.machines;
      for (let i = 0; i < 9; i++) expect(await put(cluster, await cluster.untilLeader(), "key", "old")).toBe("done");
      await cluster.stopAll();
      for (const machine of [first, second]) await restore(cluster, machine, count, false, 2);
      for (const machine of [first, old, second]) {
        await cluster.clock.run(cluster.begin(machine, { entropy: seededEntropy(cluster.machines.indexOf(machine)) }));
      }
      await cluster.clock.advance(10_000);
      expect(haveLeader(cluster)).toEqual([true, true, false]);
      expect([first, second, old].map(({ running }) => running.keyspace.store.revision - count)).toEqual([1, 1, 10]);
      expect(log.with("started from different data").length).toBeGreaterThan(0);
      await cluster.stopAll();
    },
  );

  test("an empty member stays apart from two restored ones, across their restarts, until it is restored too", async () => {
    const { cluster } = await startWith([5, 5, 0]);
    const [first, second, empty] = cluster.machines;
    for (const machine of [first, second]) {
      await cluster.stop(machine);
      await cluster.restart(machine);
    }
    await cluster.clock.advance(10_000);
    expect(haveLeader(cluster)).toEqual([true, true, false]);
    expect(await put(cluster, first, "key", "value")).toBe("done");
    await cluster.stop(empty);
    await restore(cluster, empty, 5);
    await cluster.restart(empty);
    await cluster.ready();
    await cluster.stopAll();
  });

  test("a member that is restored into the cluster it has served in stays apart, and stops no other", async () => {
    const cluster = await SimulatedCluster.start(3, { corruptionChecks: CHECKS });
    const [restored, other] = cluster.machines;
    await cluster.stop(restored);
    await restore(cluster, restored, 5);
    await cluster.restart(restored);
    await cluster.clock.advance(10_000);
    expect(haveLeader(cluster)).toEqual([false, true, true]);
    expect(await put(cluster, other, "key", "value")).toBe("done");
    await cluster.stopAll();
  });

  test("a request that names no member, or a sound one, changes nothing", async () => {
    const { cluster } = await startWith([5, 5, 5]);
    const [machine, other] = cluster.machines;
    for (const body of ["", "{", "ffff", other.running.id.toString(16)]) {
      const { status } = await cluster.ask(machine, { method: "POST", path: "/keelson/v1/origin", body: utf8(body) });
      expect(status).toBe(200);
    }
    expect(await put(cluster, machine, "key", "value")).toBe("done");
    await cluster.stopAll();
  });
});

describe("where another program has joined members with different data", () => {
  test.each([[[5, 0, 0]], [[25, 20, 20]], [[0, 20, 20]]])(
    "the one that differs stops serving, raises the alarm, and keeps its data across a restart (%j)",
    async (counts) => {
      const { cluster } = await startWith(counts, true);
      const [odd, other] = cluster.machines;
      expect(cluster.machines.map(({ running }) => running.impairments.has("QUARANTINED"))).toEqual([
        true,
        false,
        false,
      ]);
      expect(alarms(other)).toEqual([odd.running.id]);
      await cluster.stop(odd);
      await cluster.restart(odd);
      await cluster.clock.advance(15_000);
      expect(odd.running.quarantineAdvice).toContain("may be the only correct copy");
      expect(keyCounts(cluster)).toEqual(counts);
      const names = await cluster.wait(odd.disk.list("data/member/snap"));
      expect(names.filter((name) => name.includes("diverged"))).toEqual(["db.diverged"]);
      await cluster.stopAll();
    },
  );
});
