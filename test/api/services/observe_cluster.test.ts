import { afterEach, beforeEach, expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Watch } from "../../../src/gen/keelson/v1/watch_pb.ts";
import { Cluster, type ClusterMember } from "../../harness/cluster.ts";
import { ClusterClient } from "../../harness/cluster_client.ts";
import { TestStream } from "../../harness/member.ts";

const OBSERVE = Watch.method.observe, key = utf8("a");

let cluster: Cluster, leader: ClusterMember, follower: ClusterMember;
beforeEach(async () => {
  cluster = await Cluster.start(3);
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

test("a learner, and a member whose disk is stalled, are unavailable for Observe", async () => {
  await cluster.healthy();
  const learner = await cluster.add("learner", true, leader);
  await cluster.ready();
  expect(await observe(learner)()).toBe("14 etcdserver: rpc not supported for learner");
  const next = observe(follower);
  expect([await next(), await next()]).toMatchObject([{ reset: true }, { synced: true }]);
  Object.defineProperty(follower.running, "diskStalledMs", { value: 60_000 });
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
