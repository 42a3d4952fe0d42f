import { expect, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { MessageType } from "../../src/cluster/raft/mod.ts";
import { Auth } from "../../src/gen/etcdserverpb/auth_pb.ts";
import { Cluster } from "../../src/gen/etcdserverpb/cluster_pb.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import {
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmType,
  Maintenance,
} from "../../src/gen/etcdserverpb/maintenance_pb.ts";
import { SimulatedCluster } from "../harness/cluster.ts";
import { ClusterClient } from "../harness/cluster_client.ts";
import { untilEqual } from "../member/cluster_support.ts";

/** Ann has lost the role root, and a follower that she can reach has not heard of that. */
async function start() {
  const cluster = await SimulatedCluster.start(3);
  const leader = await cluster.untilLeader();
  const [follower] = cluster.others(leader);
  const root = new ClusterClient(cluster, leader);
  const ann = new ClusterClient(cluster, follower);
  for (const name of ["root", "ann"]) {
    await root.call(Auth.method.userAdd, { name, password: name });
    await root.call(Auth.method.userGrantRole, { user: name, role: "root" });
    await root.call(KV.method.put, { key: utf8(name) });
  }
  await root.call(Auth.method.authEnable);
  root.token = (await root.call(Auth.method.authenticate, { name: "root", password: "root" })).token;
  ann.token = (await ann.call(Auth.method.authenticate, { name: "ann", password: "ann" })).token;
  await cluster.healthy();
  cluster.network.filter = ({ type, to }) => type !== MessageType.APPEND || to !== follower.running.id;
  await root.call(Auth.method.userRevokeRole, { name: "ann", role: "root" });
  return { cluster, leader, follower, ann };
}

test("a former administrator changes nothing through a member that lags", async () => {
  const { cluster, leader, follower, ann } = await start();
  const { commitIndex } = leader.running.raftStatus;
  const calls = [
    ann.begin(KV.method.compact, { revision: 3n }),
    ann.begin(Maintenance.method.alarm, { action: AlarmAction.ACTIVATE, alarm: AlarmType.NOSPACE }),
    ann.begin(Maintenance.method.downgrade, { action: 1, version: "3.6" }),
    ann.begin(Cluster.method.memberRemove, { ID: follower.running.id }),
  ];
  await cluster.clock.advance(500);
  cluster.network.filter = () => true;
  const results = await cluster.wait(Promise.all(calls.map(({ result }) => result)));
  await untilEqual(cluster);
  expect([...new Set(results)]).toEqual(["7 etcdserver: permission denied"]);
  expect(leader.running.raftStatus.commitIndex).toBe(commitIndex);
  await cluster.stopAll();
});

test("a member without a quorum still defragments and hashes", async () => {
  const { cluster, follower, ann } = await start();
  cluster.isolate(follower);
  await cluster.until(() => follower.running.raftStatus.leader === 0n);
  for (const method of [Maintenance.method.defragment, Maintenance.method.hashKV, Maintenance.method.status]) {
    expect(await ann.errorOf(method as never)).toBe("none");
  }
  await cluster.stopAll();
});
