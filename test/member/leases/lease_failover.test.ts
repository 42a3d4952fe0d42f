import { expect, test } from "bun:test";
import { ANONYMOUS } from "../../../src/member/mod.ts";
import { MessageType } from "../../../src/cluster/raft/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import { MEMBER_DEFAULTS } from "../../harness/member.ts";
import { untilEqual } from "../cluster_support.ts";

const LEASE = 7n;
const TTL_MS = 3000;
const ELECTION_MS = MEMBER_DEFAULTS.tickMs * MEMBER_DEFAULTS.electionTicks;

async function startWithLease(seed = 1): Promise<{ cluster: SimulatedCluster; leader: ClusterMember }> {
  const cluster = await SimulatedCluster.start(3, {}, seed);
  const leader = await cluster.untilLeader();
  await cluster.grant(leader, LEASE, TTL_MS / 1000);
  return { cluster, leader };
}

/** The leader keeps running, but its peers find its address refusing connections. */
function refuse(cluster: SimulatedCluster, leader: ClusterMember): void {
  cluster.isolate(leader);
  for (const { running: { id } } of cluster.others(leader)) {
    cluster.network.endpoints.get(id)!.handler.reportGone(leader.running.id);
  }
}

/** Renews at the old leader until the lease has ended at the others. Returns by how much it outlived the last promise. */
async function marginMs(cluster: SimulatedCluster, leader: ClusterMember): Promise<number> {
  const { clock } = cluster;
  const [other] = cluster.others(leader);
  let promisedMs = 0;
  while (other.running.keyspace.lessor.has(LEASE)) {
    const sentMs = clock.nowMs;
    leader.running.facade.leases.renew(ANONYMOUS, LEASE, (ttl) => {
      if (ttl > 0) promisedMs = Math.max(promisedMs, sentMs + 1000 * ttl);
    });
    await clock.advance(50);
  }
  expect(promisedMs).toBeGreaterThan(0);
  return clock.nowMs - promisedMs;
}

function renew(cluster: SimulatedCluster, { running }: ClusterMember, id: bigint): Promise<number | string> {
  return cluster.clockUntilSettled((settle) =>
    running.facade.leases.renew(ANONYMOUS, id, (ttl, error) => settle(error ?? ttl))
  );
}

test.each([1, 2, 3])(
  "a leader that its peers refuse promises no TTL that its successor breaks (seed %d)",
  async (seed) => {
    const { cluster, leader } = await startWithLease(seed);
    await renew(cluster, leader, LEASE);
    refuse(cluster, leader);
    expect(await marginMs(cluster, leader)).toBeGreaterThan(0);
    await cluster.stopAll();
  },
);

test("a leader without a quorum stops acknowledging renewals before it steps down", async () => {
  const { cluster, leader } = await startWithLease();
  expect(await renew(cluster, leader, LEASE)).toBe(3);
  cluster.isolate(leader);
  await cluster.clock.advance(ELECTION_MS / 2);
  expect(leader.running.isLeader).toBe(true);
  expect(await renew(cluster, leader, LEASE)).toBe("no_leader");
  await cluster.stopAll();
});

test("a lease does not expire without a quorum, and has its whole TTL when the quorum returns", async () => {
  const { cluster } = await startWithLease();
  const holders = () => cluster.machines.filter(({ running }) => running.keyspace.lessor.has(LEASE)).length;
  await untilEqual(cluster);
  for (const machine of cluster.machines) cluster.isolate(machine);
  await cluster.clock.advance(5 * TTL_MS);
  cluster.network.heal();
  await cluster.untilLeader();
  await cluster.clock.advance(TTL_MS);
  expect(holders()).toBe(3);
  await cluster.until(() => holders() === 0);
  await cluster.stopAll();
});

test("after an early election leases last as long as a predecessor that is etcd may have promised", async () => {
  const { cluster, leader } = await startWithLease();
  const refusedMs = cluster.clock.nowMs;
  refuse(cluster, leader);
  const successor = await cluster.untilLeader((machine) => machine !== leader);
  await cluster.until(() => !successor.running.keyspace.lessor.has(LEASE));
  expect(cluster.clock.nowMs - refusedMs).toBeGreaterThanOrEqual(2 * ELECTION_MS + TTL_MS);
  await cluster.stopAll();
});

test("a deposed leader does not report a lease as gone that its successor has granted", async () => {
  const { cluster, leader } = await startWithLease();
  const [successor] = cluster.others(leader);
  await untilEqual(cluster);
  cluster.network.filter = ({ to, from, type }) =>
    type === MessageType.TIMEOUT_NOW || (to !== leader.running.id && from !== leader.running.id);
  leader.running.moveLeader(successor.running.id, () => {});
  await cluster.until(() => successor.running.isLeader);
  await cluster.grant(successor, 8n, 60);
  expect(leader.running.isLeader).toBe(true);
  const renewed = renew(cluster, leader, 8n);
  cluster.network.filter = () => true;
  expect(await renewed).toBe(60);
  await cluster.stopAll();
});
