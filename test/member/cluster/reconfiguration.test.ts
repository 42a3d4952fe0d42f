/** Concurrent membership changes must leave a quorum, whichever members receive them. */
import { expect, test } from "bun:test";
import type { Member } from "../../../src/member/mod.ts";
import { EntryType, MessageType } from "../../../src/cluster/raft/mod.ts";
import { type ClusterMember, peerUrl, SimulatedCluster } from "../../harness/cluster.ts";
import { put } from "../cluster_support.ts";

type Change = (settle: (members: unknown, error: string | undefined) => void) => void;

/** Requests all changes at the same moment. */
async function atOnce(cluster: SimulatedCluster, changes: readonly Change[]): Promise<(string | undefined)[]> {
  return await cluster.wait(
    Promise.all(
      changes.map((change) => new Promise<string | undefined>((resolve) => change((_, error) => resolve(error)))),
    ),
  );
}

const removes = (member: Member, id: bigint): Change => (settle) => member.removeMember(id, settle);
const adds = (member: Member, name: string): Change => (settle) => member.addMember([peerUrl(name)], false, settle);
const moves = (member: Member, url: string): Change => (settle) => member.updateMember(member.id, [url], settle);

async function start(
  count: number,
): Promise<{ cluster: SimulatedCluster; leader: ClusterMember; others: ClusterMember[] }> {
  const cluster = await SimulatedCluster.start(count);
  await cluster.healthy();
  const leader = await cluster.untilLeader();
  return { cluster, leader, others: cluster.others(leader) };
}

test("of two members that are removed at once one stays", async () => {
  const { cluster, leader, others: [other] } = await start(2);
  const { running } = leader;
  expect(await atOnce(cluster, [removes(running, other.running.id), removes(running, running.id)]))
    .toEqual([undefined, "not_enough_started_members"]);
  expect(await put(cluster, leader, "key", "value")).toBe("done");
  expect(running.membership.list()).toHaveLength(1);
});

test.each(["the leader", "a follower"])(
  "of three members that %s adds at once, none costs the quorum",
  async (whom) => {
    const { cluster, leader, others: [follower] } = await start(3);
    const asked = (whom === "the leader" ? leader : follower).running;
    expect(await atOnce(cluster, ["x", "y", "z"].map((name) => adds(asked, name))))
      .toEqual([undefined, undefined, "not_enough_started_members"]);
    expect(await put(cluster, leader, "key", "value")).toBe("done");
  },
);

test("of three members that are added through three others at once, none costs the quorum either", async () => {
  const { cluster, leader, others: [one, other] } = await start(3);
  const asked = [leader, one, other].map(({ running }) => running);
  const errors = await atOnce(cluster, asked.map((member, i) => adds(member, `x${i}`)));
  // The leader checks forwarded changes. It cannot send a refusal to a follower, so that client times out, as in etcd.
  expect(errors.filter((error) => error === undefined)).toHaveLength(2);
  expect(errors).toContain("timeout");
  expect(await put(cluster, leader, "key", "value")).toBe("done");
});

test("a single change is judged by the member that was asked, which may have been told not to", async () => {
  const { cluster, leader, others: [follower] } = await start(3);
  expect(await atOnce(cluster, [adds(leader.running, "x"), adds(leader.running, "y")])).toEqual([undefined, undefined]);
  await cluster.stop(follower);
  await cluster.wait(cluster.begin(follower, { strictReconfigCheck: false }));
  await cluster.healthy();
  expect(await atOnce(cluster, [adds(leader.running, "z")])).toEqual(["not_enough_started_members"]);
  expect(await atOnce(cluster, [adds(follower.running, "z")])).toEqual([undefined]);
});

test("a change that was lost with its leader holds up no other", async () => {
  const { cluster, leader, others: [follower] } = await start(3);
  cluster.network.filter = ({ type, entries }) =>
    type !== MessageType.PROPOSAL || entries.every((entry) => entry.type === EntryType.NORMAL);
  const lost = atOnce(cluster, [moves(follower.running, "http://x:2380")]);
  await cluster.clock.advance(10);
  cluster.network.filter = () => true;
  cluster.crash(leader);
  await cluster.untilLeader((machine) => machine !== leader);
  const startMs = cluster.clock.nowMs;
  expect(await atOnce(cluster, [moves(follower.running, "http://y:2380")])).toEqual([undefined]);
  expect(cluster.clock.nowMs - startMs).toBeLessThan(1000);
  expect(await lost).toEqual(["timeout_leader_failure"]);
});

test.each(["a repair", "the removal of one end"])(
  "the only member that reaches both others stays until %s",
  async (remedy) => {
    const { cluster, leader: { running }, others: [one, other] } = await start(3);
    cluster.network.isolate(one.running.id, [other.running.id]);
    expect(await atOnce(cluster, [removes(running, running.id)])).toEqual(["unhealthy_cluster"]);
    if (remedy === "a repair") cluster.network.heal();
    else expect(await atOnce(cluster, [removes(running, other.running.id)])).toEqual([undefined]);
    expect(await atOnce(cluster, [removes(running, running.id)])).toEqual([undefined]);
  },
);
