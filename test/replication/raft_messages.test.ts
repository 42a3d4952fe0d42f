import { expect, test } from "bun:test";
import { EMPTY_CONF_STATE, type Message, MessageType } from "../../src/cluster/raft/mod.ts";
import { append, message, startFollower } from "./follower.ts";

const { HEARTBEAT, HEARTBEAT_RESPONSE, READ_INDEX, VOTE } = MessageType;

/** The positions of the steps to which the follower responds. */
async function respondedTo(...steps: (Message | "tick")[]): Promise<number[]> {
  const { driver, receive, write, sent } = await startFollower();
  const positions: number[] = [];
  for (const [position, step] of steps.entries()) {
    if (step === "tick") driver.tick();
    else receive(step);
    await write();
    if (sent.splice(0).length > 0) positions.push(position);
  }
  return positions;
}

test("a follower acknowledges an index once, and again after a tick in case that was lost", async () => {
  const same = append(1, 7);
  expect(await respondedTo(same, same, same, "tick", same, same)).toEqual([0, 4]);
});

test("another index, term or leader is no repetition", async () => {
  const later = { ...append(1, 8), term: 2 };
  expect(await respondedTo(append(1, 7), append(1, 8), later, { ...later, from: 3n })).toEqual([0, 1, 2, 3]);
});

test("votes are always sent", async () => {
  expect(await respondedTo(message(VOTE), message(VOTE))).toEqual([0, 1]);
});

test("of the heartbeat responses of one turn, only the last is sent", async () => {
  const { receive, sent } = await startFollower();
  const heartbeat = (i: number) => message(HEARTBEAT, { context: Uint8Array.of(i) });
  receive(heartbeat(0), message(READ_INDEX, { from: 3n, term: 0 }), heartbeat(2), heartbeat(3));
  expect(sent).toMatchObject([{ type: READ_INDEX }, { type: HEARTBEAT_RESPONSE, context: Uint8Array.of(3) }]);
});

test("the leader's commit index is noted from appends and heartbeats, but not from an earlier term", async () => {
  const { receive, statistics } = await startFollower();
  const steps = [
    append(1, 1, { term: 2, commit: 5 }),
    message(HEARTBEAT, { term: 2, index: 7 }),
    append(1, 1, { commit: 9 }),
  ];
  expect(steps.map((step) => (receive(step), statistics.announcedCommitIndex))).toEqual([5, 7, 7]);
});

test("the database of a snapshot that Raft refuses is discarded", async () => {
  let count = 0;
  const { receive } = await startFollower({ parts: { discardSnapshot: () => void count++ } });
  receive(append(1, 5, { commit: 5 }));
  const confState = { ...EMPTY_CONF_STATE, voters: [1n, 2n, 3n] };
  receive(message(MessageType.SNAPSHOT, { snapshot: { index: 3, term: 1, confState, data: new Uint8Array() } }));
  expect(count).toBe(1);
});
