import { expect, test } from "bun:test";
import { EMPTY_CONF_STATE, type Message, MessageType, newMessage, type Ready } from "../../src/cluster/raft/mod.ts";
import { AppendQueue } from "../../src/replication/append_queue.ts";

const data = new Uint8Array(1 << 20);
const acknowledgement = (fields: Partial<Message>) => ({ ...newMessage(MessageType.APPEND_RESPONSE, 1n), ...fields });

/** A queue of entries of 1 MiB, each with its hard state and acknowledgement. */
function queueOf(count: number): AppendQueue {
  const queue = new AppendQueue();
  for (let index = 1; index <= count; index++) {
    const hardState = { term: 1, vote: 0n, commit: index - 1 };
    queue.add({ entries: [{ term: 1, index, type: 0, data }], hardState, mustSync: true } as unknown as Ready);
    queue.addMessage(acknowledgement({ term: 1, index }));
  }
  return queue;
}

test("a backlog is written in pieces, each of which acknowledges only its own entries", () => {
  const queue = queueOf(10);
  const pieces = [queue.shift(), queue.shift(), queue.shift()];
  expect(pieces.map(({ entries }) => entries.map(({ index }) => index))).toEqual([[1, 2, 3, 4], [5, 6, 7, 8], [9, 10]]);
  expect(pieces.map(({ messages }) => messages.map(({ index }) => index))).toEqual([[4], [8], [10]]);
  expect([pieces.map(({ hardState }) => hardState!.commit), queue.size]).toEqual([[3, 7, 9], 0]);
});

test("a message replaces only one that it makes needless, and does not overtake the others", () => {
  const queue = queueOf(2);
  const vote = { type: MessageType.VOTE_RESPONSE };
  const sent = () => queue.first.messages.map(({ type, to, term, index }) => [type, to, term, index].join());
  for (const fields of [{ term: 1, index: 1 }, { to: 2n }, vote]) queue.addMessage(acknowledgement(fields));
  expect(sent()).toEqual(["4,1,1,2", "4,2,0,0", "6,1,0,0"]);
  queue.addMessage(acknowledgement({ term: 2, index: 1 }));
  expect(sent()).toEqual(["4,2,0,0", "6,1,0,0", "4,1,2,1"]);
});

test("a snapshot supersedes the entries of all pieces, and keeps their messages", () => {
  const queue = queueOf(10);
  const snapshot = { index: 20, term: 1, confState: EMPTY_CONF_STATE, data };
  queue.add({ snapshot, entries: [] } as unknown as Ready);
  expect(queue.first).toMatchObject({ snapshot, entries: [], messages: [{ index: 4 }, { index: 8 }, { index: 10 }] });
  expect(queue.size).toBe(0);
});
