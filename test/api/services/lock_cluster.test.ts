import { afterEach, beforeEach, expect, test } from "bun:test";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Election } from "../../../src/gen/v3electionpb/election_pb.ts";
import { Lock } from "../../../src/gen/v3lockpb/lock_pb.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import { ClusterClient } from "../../harness/cluster_client.ts";

const name = utf8("a");
const NO_LEADER = "14 etcdserver: no leader";

let cluster: SimulatedCluster;
let leader: ClusterMember;
let follower: ClusterMember;
let atLeader: ClusterClient;
let atFollower: ClusterClient;
beforeEach(async () => {
  cluster = await SimulatedCluster.start(3);
  leader = await cluster.untilLeader();
  [follower] = cluster.others(leader);
  [atLeader, atFollower] = [leader, follower].map((machine) => new ClusterClient(cluster, machine));
  for (const ID of [1n, 2n, 3n]) await atLeader.call(Lease.method.leaseGrant, { ID, TTL: 1000n });
  await atLeader.call(Lock.method.lock, { name, lease: 1n });
});
afterEach(() => cluster.stopAll());

async function enqueue(client: ClusterClient, lease: bigint, isCampaign = false): Promise<{ result: Promise<string> }> {
  const call = isCampaign
    ? client.begin(Election.method.campaign, { name, lease })
    : client.begin(Lock.method.lock, { name, lease });
  await cluster.clock.advance(200);
  return call;
}

async function queue(): Promise<string[]> {
  const { kvs } = await atLeader.call(KV.method.range, { key: utf8("a/"), rangeEnd: utf8("a0") });
  return kvs.map(({ key }) => utf8Text(key));
}

test.each([[false, false], [true, false], [false, true]])(
  "a waiter that is cut off ends, and keeps its place at another member (hasleader %p, Campaign %p)",
  async (wantsLeader, isCampaign) => {
    atFollower.wantsLeader = wantsLeader;
    const first = await enqueue(atFollower, 2n, isCampaign);
    const behind = await enqueue(atLeader, 3n);
    cluster.isolate(follower);
    expect(await cluster.wait(first.result, 5000)).toBe(NO_LEADER);
    const repeated = await enqueue(atLeader, 2n, isCampaign);
    cluster.network.heal();
    await cluster.clock.advance(10_000);
    await atLeader.call(Lock.method.unlock, { key: utf8("a/1") });
    expect(await cluster.wait(repeated.result)).toBe("done");
    expect(await queue()).toEqual(["a/2", "a/3"]);
    await atLeader.call(Lock.method.unlock, { key: utf8("a/2") });
    expect(await cluster.wait(behind.result)).toBe("done");
  },
);

test.each([[0, ["a/1"]], [20_000, ["a/1", "a/2"]]])(
  "if its member is back %d ms after the waiter has ended, the queue is %j",
  async (laterMs, keys) => {
    const { result } = await enqueue(atFollower, 2n);
    cluster.isolate(follower);
    expect(await cluster.wait(result, 5000)).toBe(NO_LEADER);
    await cluster.clock.advance(laterMs);
    cluster.network.heal();
    await cluster.clock.advance(10_000);
    expect(await queue()).toEqual(keys);
  },
);

test("a waiter outlasts an ordinary election", async () => {
  const { result } = await enqueue(atFollower, 2n);
  cluster.isolate(leader);
  await cluster.clock.advance(10_000);
  await atFollower.call(Lock.method.unlock, { key: utf8("a/1") });
  expect(await cluster.wait(result)).toBe("done");
});
