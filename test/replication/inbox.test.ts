import { expect, test } from "bun:test";
import { Inbox, INBOX_MESSAGES_MAX, INBOX_SIZE_MAX } from "../../src/replication/inbox.ts";
import { type Message, MessageType, newMessage } from "../../src/cluster/raft/mod.ts";

function message(index: number, size = 0): Message {
  const entries = size === 0 ? [] : [{ term: 1, index, type: 0 as const, data: new Uint8Array(size) }];
  return { ...newMessage(MessageType.APPEND, 1n), index, entries };
}

test("messages leave in the order in which they came", () => {
  const inbox = new Inbox();
  let next = 0;
  for (let i = 0; i < 3 * INBOX_MESSAGES_MAX; i++) {
    inbox.add(message(i));
    // The inbox is never empty, so it must reuse the space of the messages that have left.
    if (i > 10) expect(inbox.next()!.index).toBe(next++);
  }
  while (!inbox.isEmpty) expect(inbox.next()!.index).toBe(next++);
  expect([next, inbox.next(), inbox.droppedCount]).toEqual([3 * INBOX_MESSAGES_MAX, undefined, 0]);
});

test("messages that were taken are let go of, also while the inbox is never empty", async () => {
  const inbox = new Inbox();
  const refs: WeakRef<Message>[] = [];
  inbox.add(message(0));
  for (let i = 1; i < 1000; i++) {
    const next = message(i);
    refs.push(new WeakRef(next));
    inbox.add(next);
    expect(inbox.next()!.index).toBe(i - 1);
    if (i % 100 === 0) await undefined;
  }
  await new Promise((resolve) => setTimeout(resolve));
  Bun.gc(true);
  expect(refs.filter((ref) => ref.deref() !== undefined).length).toBeLessThan(100);
  expect(inbox.isEmpty).toBe(false);
});

test("what finds it full is dropped, by number and by size", () => {
  const inbox = new Inbox();
  for (let i = 0; i < INBOX_MESSAGES_MAX + 2; i++) inbox.add(message(i));
  expect(inbox.droppedCount).toBe(2);
  inbox.next();
  inbox.add(message(7));
  expect(inbox.droppedCount).toBe(2);

  const large = new Inbox();
  large.add(message(1, INBOX_SIZE_MAX));
  large.add(message(2));
  expect(large.droppedCount).toBe(1);
  large.next();
  large.add(message(3));
  expect(large.next()!.index).toBe(3);
});

test("a report of any kind keeps the inbox from being empty", () => {
  const [unreachable, gone, reported, empty] = Array.from({ length: 4 }, () => new Inbox());
  unreachable.unreachable.add(2n);
  gone.gone.add(2n);
  reported.snapshotReports.push({ id: 2n, hasArrived: true });
  expect([unreachable, gone, reported, empty].map(({ isEmpty }) => isEmpty)).toEqual([false, false, false, true]);
});
