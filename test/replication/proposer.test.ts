import { expect, test } from "bun:test";
import { MessageType } from "../../src/cluster/raft/mod.ts";
import { append, startFollower } from "./follower.ts";

test("a proposal that only a leader may make is not forwarded by a follower", async () => {
  const { driver, receive, write, sent } = await startFollower();
  receive(append(1, 1));
  await write();
  driver.proposeAsLeader(Uint8Array.of(1));
  receive();
  expect(sent.filter(({ type }) => type === MessageType.PROPOSAL)).toEqual([]);
});
