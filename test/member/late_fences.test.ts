/** A follower learns from a peer stream that its leader honors fences, which may be long after the term has begun. */
import { expect, test } from "bun:test";
import { type Message, MessageType } from "../../src/cluster/raft/mod.ts";
import { SimulatedCluster } from "../harness/cluster.ts";
import { beginPut, untilEqual } from "./cluster_support.ts";

test("a barrier does not repeat a write that was sent before the leader's support for fences was known", async () => {
  const cluster = await SimulatedCluster.start(3);
  const leader = await cluster.untilLeader();
  const [follower] = cluster.others(leader);
  const { network, clock } = cluster;
  const taken: Message[] = [];
  await clock.advance(200);
  network.filter = (message) => message.type !== MessageType.PROPOSAL || !taken.push(message);
  network.ofUnknownRelease.add(leader.running.id);
  const early = beginPut(follower, "early", "value");
  await clock.advance(20);
  network.ofUnknownRelease.clear();
  const late = beginPut(follower, "late", "value");
  await clock.advance(20);
  network.filter = () => true;
  expect(taken.map(({ term }) => term)).toEqual([0, follower.running.raftTerm]);

  // The barrier voids only the fenced attempt, so the leader still appends the other one when it arrives.
  await cluster.until(() => late.answer !== undefined);
  for (const message of taken) network.endpoints.get(message.to)!.handler.receive(message);
  await cluster.until(() => early.answer !== undefined);
  await clock.advance(20);
  await untilEqual(cluster);
  const { keyspace: { store }, statistics } = follower.running;
  expect([early.answer, late.answer, store.revision, statistics.repeatedProposalCount]).toEqual(["done", "done", 3, 1]);
  await cluster.stopAll();
});
