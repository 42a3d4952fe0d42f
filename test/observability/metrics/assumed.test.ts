import { expect, test } from "bun:test";
import { idText } from "../../../src/cluster/membership/mod.ts";
import { MessageType, newMessage } from "../../../src/cluster/raft/mod.ts";
import { assumedMetrics } from "../../../src/observability/metrics/assumed.ts";
import { metricsText } from "../../../src/observability/prometheus/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import { put, untilEqual } from "../../member/cluster_support.ts";

/** The lag that `machine` reports of itself, or of `follower`. NaN if it reports none. */
function lagAt(machine: ClusterMember, follower?: ClusterMember): number {
  const lines = metricsText(assumedMetrics(machine.running)).split("\n");
  const labels = follower === undefined ? "" : `{To="${idText(follower.running.id)}"}`;
  const valueOf = (name: string) => Number(lines.find((line) => line.startsWith(`${name}${labels} `))?.split(" ")[1]);
  return valueOf("etcd_server_leader_commits_index") - valueOf("etcd_server_apply_commits_index");
}

test("the leader reports the lag of a follower that is cut off, and the follower once it hears an append", async () => {
  const cluster = await SimulatedCluster.start(3);
  const leader = await cluster.untilLeader();
  const [behind, other] = cluster.others(leader);
  await put(cluster, leader, "key", "value");
  await untilEqual(cluster);
  cluster.isolate(behind);
  for (let i = 0; i < 20; i++) await put(cluster, leader, "key", "value");
  await cluster.until(() => lagAt(leader, other) === 0 && lagAt(other) === 0);
  expect([lagAt(leader, behind), lagAt(leader), lagAt(behind), lagAt(other, behind)]).toEqual([20, 0, 0, NaN]);

  // It must reject an append that begins beyond its log, so its own commit index stays where it is.
  const { term, commitIndex } = leader.running.raftStatus;
  cluster.network.endpoints.get(behind.running.id)!.handler.receive({
    ...newMessage(MessageType.APPEND, behind.running.id),
    ...{ from: leader.running.id, term, index: commitIndex, logTerm: term, commit: commitIndex },
  });
  await cluster.until(() => lagAt(behind) === 20, 1000);
  expect(behind.running.raftStatus.commitIndex).toBe(leader.running.raftStatus.commitIndex - 20);

  cluster.network.heal();
  await cluster.until(() => lagAt(leader, behind) === 0 && lagAt(behind) === 0);
  await cluster.stopAll();
});
