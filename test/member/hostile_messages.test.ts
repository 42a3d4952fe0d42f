/** Messages that a program sends in a member's name must not crash the other members. */
import { expect, test } from "bun:test";
import { MessageType, newMessage } from "../../src/cluster/raft/mod.ts";
import { SimulatedCluster } from "../harness/cluster.ts";
import { put, untilEqual, valueAt } from "./cluster_support.ts";
import { POISON, UNREACHABLE } from "./poison.ts";

test("a proposal that no member could carry out does not come into the log, through whomever it is passed on", async () => {
  const cluster = await SimulatedCluster.start(3);
  const leader = await cluster.untilLeader();
  const [follower, mask] = cluster.others(leader);
  for (const [what, poison] of [...UNREACHABLE, ...POISON]) {
    for (const { running: { id } } of [leader, follower]) {
      const message = newMessage(MessageType.PROPOSAL, id);
      message.from = mask.running.id;
      message.entries = [poison];
      cluster.network.endpoints.get(id)!.handler.receive(message);
    }
    expect([what, await put(cluster, follower, "key", what)]).toEqual([what, "done"]);
  }
  await untilEqual(cluster);
  for (const machine of cluster.machines) {
    expect(machine.fatal).toEqual([]);
    expect(valueAt(machine, "key")).toBe(POISON.at(-1)![0]);
  }
  await cluster.stopAll();
});

test("a read in the name of no member, and about nothing, is not answered", async () => {
  const cluster = await SimulatedCluster.start(3);
  const leader = await cluster.untilLeader();
  const [follower] = cluster.others(leader);
  cluster.network.endpoints.get(leader.running.id)!.handler.receive(
    newMessage(MessageType.READ_INDEX, leader.running.id),
  );
  expect(await put(cluster, follower, "key", "value")).toBe("done");
  expect(leader.fatal).toEqual([]);
  await cluster.stopAll();
});

test("a heartbeat of an earlier term keeps nobody from voting, whatever it commits", async () => {
  const cluster = await SimulatedCluster.start(3);
  const leader = await cluster.untilLeader();
  for (const { running: { id } } of cluster.others(leader)) {
    const message = newMessage(MessageType.HEARTBEAT, id);
    message.from = leader.running.id;
    message.term = leader.running.raftTerm - 1;
    message.commit = 1_000_000;
    cluster.network.endpoints.get(id)!.handler.receive(message);
  }
  cluster.crash(leader);
  await cluster.untilLeader((machine) => machine !== leader);
  await cluster.stopAll();
});
