import { expect, test } from "bun:test";
import { TaskGroup } from "../../../src/io/tasks.ts";
import { ClusterEvents } from "../../../src/api/mod.ts";
import type { Member } from "../../../src/member/mod.ts";
import { TestMember } from "../../harness/member.ts";

test("changes of leader, members, connections and alarms are listed, the newest first", async () => {
  const owner = await TestMember.start();
  const [a, b] = [{ id: 1n, name: "a", isLearner: false }, { id: 2n, name: "b", isLearner: true }];
  const alarms: { name: string; memberId: bigint }[] = [];
  const member = { id: 1n, name: "a", members: [a], raftStatus: { leader: 1n, term: 2 }, facade: { alarms } };
  let isConnected = false;
  const tasks = new TaskGroup(owner.clock);
  const events = new ClusterEvents(member as unknown as Member, tasks, () => isConnected);
  const story: [() => unknown, string][] = [
    [() => {}, "a is the leader in term 2"],
    [() => member.members.push(b), "b was added as a learner"],
    [() => isConnected = true, "b connected"],
    [() => b.isLearner = false, "b was promoted to a voter"],
    [() => isConnected = false, "b became unreachable"],
    [() => member.raftStatus.leader = 0n, "The leader was lost"],
    [() => member.raftStatus = { leader: 2n, term: 3 }, "b is the leader in term 3"],
    [() => alarms.push({ name: "NOSPACE", memberId: 2n }), "Alarm NOSPACE on b was raised"],
    [() => member.members.pop(), "b was removed"],
    [() => alarms.pop(), "Alarm NOSPACE on b was disarmed"],
  ];
  for (const [change] of story) {
    change();
    await owner.clock.advance(600);
  }
  expect(events.recent().map(({ text }) => text).reverse()).toEqual(["a started", ...story.map(([, text]) => text)]);
  tasks.stop();
  await owner.stop();
});
