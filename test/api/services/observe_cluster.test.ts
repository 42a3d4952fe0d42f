import { afterEach, beforeEach, expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { MessageType } from "../../../src/cluster/raft/mod.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Watch } from "../../../src/gen/keelson/v1/watch_pb.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import { ClusterClient } from "../../harness/cluster_client.ts";
import { TestStream } from "../../harness/member.ts";

const OBSERVE = Watch.method.observe;
const key = utf8("a");

let cluster: SimulatedCluster;
let leader: ClusterMember;
let follower: ClusterMember;
beforeEach(async () => {
  cluster = await SimulatedCluster.start(3);
  leader = await cluster.untilLeader();
  [follower] = cluster.others(leader);
});
afterEach(() => cluster.stopAll());

function observe(machine: ClusterMember, position = "") {
  const call = new ClusterClient(cluster, machine).stream(OBSERVE, { key, position });
  const stream = new TestStream(cluster.clock, call, OBSERVE.input, OBSERVE.output);
  return () => cluster.wait(stream.receive().catch(({ code, message }) => `${code} ${message}`));
}

test("a member that is cut off ends and refuses Observe, and another one continues from its position", async () => {
  const next = observe(follower);
  await next();
  const { position } = await next() as { position: string };
  cluster.isolate(follower);
  await new ClusterClient(cluster, leader).call(KV.method.put, { key });
  expect([await next(), await observe(follower, position)()]).toEqual(Array(2).fill("14 etcdserver: no leader"));
  const resumed = observe(leader, position);
  expect([await resumed(), await resumed()]).toMatchObject([{ progress: true }, {
    synced: true,
    events: [{ kv: { key } }],
  }]);
});

test("a member that does not yet know that it is cut off sends no outdated state", async () => {
  cluster.isolate(follower);
  await new ClusterClient(cluster, leader).call(KV.method.put, { key });
  expect(await observe(follower)()).toStartWith("14 etcdserver: ");
});

test("a member that was added later learns the marks, and so continues from a founder's position", async () => {
  await cluster.healthy();
  const next = observe(leader);
  await next();
  const { position } = await next() as { position: string };
  const added = await cluster.add("added", false, leader);
  await cluster.ready();
  await cluster.until(() => Object.keys(added.running.marks).length > 0);
  expect(added.running.marks).toEqual(leader.running.marks);
  expect(await observe(added, position)()).toMatchObject({ progress: true });
});

test("a learner, and a member whose disk cannot follow, are unavailable for Observe", async () => {
  await cluster.healthy();
  const learner = await cluster.add("learner", true, leader);
  await cluster.ready();
  expect(await observe(learner)()).toBe("14 etcdserver: rpc not supported for learner");
  const next = observe(follower);
  expect([await next(), await next()]).toMatchObject([{ reset: true }, { synced: true }]);
  follower.running.impairments.set("DISK_TOO_SLOW", true);
  expect(await next()).toStartWith("14 keelson: this member's disk is stalled");
});

test.each([false, true])(
  "Watch has no heartbeats while its member is cut off (frequent: %p)",
  async (frequentHeartbeats) => {
    const call = new ClusterClient(cluster, follower).stream(Watch.method.watch, {
      creates: [{ key }],
      frequentHeartbeats,
    });
    let count = 0;
    call.deliverTo({ take: () => ++count > 0, end() {} });
    cluster.isolate(follower);
    await cluster.clock.advance(6000);
    count = 0;
    await cluster.clock.advance(30_000);
    expect([count, call.isClosed]).toEqual([0, false]);
    cluster.network.heal();
    await cluster.until(() => count > 0, 5000);
  },
);

test("one read vouches for all frequent heartbeats, and they stop at a member that hears its leader but cannot reply", async () => {
  let count = 0;
  let readCount = 0;
  for (let i = 0; i < 10; i++) {
    new ClusterClient(cluster, follower).stream(Watch.method.watch, { creates: [{ key }], frequentHeartbeats: true })
      .deliverTo({ take: () => ++count > 0, end() {} });
  }
  await cluster.clock.advance(500);
  count = 0;
  cluster.network.filter = ({ type }) => (readCount += Number(type === MessageType.READ_INDEX), true);
  await cluster.clock.advance(4000);
  expect([count, readCount]).toEqual([20, 2]);
  cluster.network.filter = ({ from }) => from !== follower.running.id;
  await cluster.clock.advance(6000);
  expect(count).toBe(20);
});
