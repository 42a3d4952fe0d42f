import { expect, test } from "bun:test";
import { RaftMessages } from "../../src/replication/raft_messages.ts";
import type { DriverParts } from "../../src/replication/parts.ts";
import { type Message, MessageType, newMessage } from "../../src/cluster/raft/mod.ts";

/** Which of these responses wait for the WAL, by their positions. */
function sentOf(...steps: (Partial<Message> | "tick")[]): number[] {
  const sent: number[] = [];
  let position = 0;
  const log = { sendWhenDurable: () => sent.push(position) };
  const messages = new RaftMessages({} as DriverParts, log as never, {} as never);
  for (const step of steps) {
    if (step === "tick") messages.tick();
    else messages.sendWhenDurable([{ ...newMessage(MessageType.APPEND_RESPONSE, 1n), term: 2, index: 7, ...step }]);
    position++;
  }
  return sent;
}

test("a follower acknowledges an index once, and again after a tick in case that was lost", () => {
  expect(sentOf({}, {}, {}, "tick", {}, {})).toEqual([0, 4]);
});

test("another index, term or leader is no repetition", () => {
  expect(sentOf({}, { index: 8 }, {}, { term: 3 }, {}, { to: 2n })).toEqual([0, 1, 2, 3, 4, 5]);
});

test("votes are always sent", () => {
  const vote = { type: MessageType.VOTE_RESPONSE };
  expect(sentOf({}, vote, vote)).toEqual([0, 1, 2]);
});

test("of the heartbeat responses of one turn, only the last is sent", () => {
  const { HEARTBEAT_RESPONSE, PROPOSAL } = MessageType, sent: Message[] = [];
  const parts = { raft: { role: "follower" }, send: (messages: Message[]) => sent.push(...messages) };
  const ready = [HEARTBEAT_RESPONSE, PROPOSAL, HEARTBEAT_RESPONSE, HEARTBEAT_RESPONSE]
    .map((type, i) => ({ ...newMessage(type, 1n), context: Uint8Array.of(i) }));
  new RaftMessages(parts as unknown as DriverParts, {} as never, {} as never).send(ready);
  expect(sent).toEqual([ready[1], ready[3]]);
});
