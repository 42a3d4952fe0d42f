import { expect, test } from "bun:test";
import { ANONYMOUS, type MemberOptions } from "../../../src/member/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";

const TTL = 100;
const CHECKPOINTED: Partial<MemberOptions> = { leaseCheckpointIntervalMs: 20_000 };

function renew(cluster: SimulatedCluster, { running }: ClusterMember, id: bigint): Promise<number> {
  return cluster.clockUntilSettled<number>((settle) => running.facade.leases.renew(ANONYMOUS, id, settle));
}

/** Makes another member the leader. */
async function changeLeader(cluster: SimulatedCluster): Promise<ClusterMember> {
  const leader = await cluster.untilLeader();
  const [next] = cluster.others(leader);
  await cluster.clockUntilSettled((settle) => leader.running.moveLeader(next.running.id, settle));
  return await cluster.untilLeader((machine) => machine === next);
}

test("a new leader goes on with what was left of a lease, about, and does not begin its time again", async () => {
  const cluster = await SimulatedCluster.start(3, CHECKPOINTED);
  const leader = await cluster.untilLeader();
  await cluster.grant(leader, 7n, TTL);
  await cluster.clock.advance(50_000);
  const next = await changeLeader(cluster);
  const left = await cluster.remainingTtl(next, 7n);
  // The last checkpoint is up to twenty seconds old, and a new leader adds an election timeout.
  expect(left).toBeGreaterThanOrEqual(50);
  expect(left).toBeLessThanOrEqual(72);
  await cluster.stopAll();
});

test("without checkpoints a new leader begins its time again", async () => {
  const cluster = await SimulatedCluster.start(3);
  await cluster.grant(await cluster.untilLeader(), 7n, TTL);
  await cluster.clock.advance(50_000);
  expect(await cluster.remainingTtl(await changeLeader(cluster), 7n)).toBeGreaterThanOrEqual(TTL);
  await cluster.stopAll();
});

test("a renewal forgets the checkpoint first, so that no later leader expires the lease by it", async () => {
  const cluster = await SimulatedCluster.start(3, CHECKPOINTED);
  const leader = await cluster.untilLeader();
  await cluster.grant(leader, 7n, TTL);
  await cluster.clock.advance(80_000);
  for (const machine of cluster.machines) expect(await renew(cluster, machine, 7n)).toBe(TTL);
  const next = await changeLeader(cluster);
  expect(await cluster.remainingTtl(next, 7n)).toBeGreaterThanOrEqual(TTL - 1);
  await cluster.clock.advance(90_000);
  for (const { running } of cluster.machines) expect(running.keyspace.lessor.has(7n)).toBe(true);
  await cluster.clock.advance(20_000);
  for (const { running } of cluster.machines) expect(running.keyspace.lessor.has(7n)).toBe(false);
  await cluster.stopAll();
});

test(
  "all checkpoints of a flood of leases are written, and all are revoked in time, more than a thousand a second",
  async () => {
    const cluster = await SimulatedCluster.start(3, CHECKPOINTED);
    const leader = await cluster.untilLeader();
    const count = 3000;
    for (let id = 1n; id <= count; id++) await cluster.grant(leader, id, 60);
    await cluster.clock.advance(30_000);
    const next = await changeLeader(cluster);
    const { lessor } = next.running.keyspace;
    const startMs = cluster.clock.nowMs;
    let before = lessor.leaseCount;
    expect(before).toBe(count);
    let fastest = 0;
    while (lessor.leaseCount > 0 && cluster.clock.nowMs - startMs < 120_000) {
      await cluster.clock.advance(1000);
      fastest = Math.max(fastest, before - lessor.leaseCount);
      before = lessor.leaseCount;
    }
    expect(before).toBe(0);
    expect(fastest).toBeGreaterThan(1000);
    // The leases had forty seconds left.
    expect(cluster.clock.nowMs - startMs).toBeLessThan(60_000);
    await cluster.stopAll();
  },
  120_000,
);
