import { expect, test } from "bun:test";
import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { systemClock } from "../../../src/io/system/mod.ts";
import { ApplyQueue, type ApplyQueueParts } from "../../../src/member/loop/apply_queue.ts";
import type { Replica } from "../../../src/member/common/replica.ts";
import { EntryTimeline } from "../../../src/member/common/entry_timeline.ts";
import { type Entry, EntryType } from "../../../src/cluster/raft/mod.ts";

const PAGE_LENGTH = 32;

class Entries {
  readonly refs: WeakRef<Entry>[] = [];

  page(type: EntryType = EntryType.NORMAL): Entry[] {
    const page = Array.from({ length: PAGE_LENGTH }, () => {
      const entry = { term: 1, index: this.refs.length + 1, type, data: EMPTY_BYTES };
      this.refs.push(new WeakRef(entry));
      return entry;
    });
    return page;
  }

  get heldCount(): number {
    Bun.gc(true);
    return this.refs.filter((ref) => ref.deref() !== undefined).length;
  }
}

const driverWith = (isCommitDurable: (index: number) => boolean) =>
  ({ onApplied() {}, log: { isCommitDurable } }) as unknown as ApplyQueueParts["driver"];

/** A queue for entries without operations, which need nothing but a position. */
function queueOf(parts: Partial<ApplyQueueParts>): ApplyQueue {
  const all: Partial<ApplyQueueParts> = {
    driver: driverWith(() => true),
    replica: { phase: "whole", advance() {} } as unknown as Replica,
    timeline: new EntryTimeline(systemClock, { startMs: 0 }),
    applyConfChange() {},
    onEmptyEntry() {},
    ...parts,
  };
  return new ApplyQueue(all as ApplyQueueParts);
}

test("applied entries are let go of, also while the queue is never empty", async () => {
  const entries = new Entries();
  const applied: number[] = [];
  const queue = queueOf({ onEmptyEntry: ({ index }) => applied.push(index) });
  queue.add(entries.page());
  for (let round = 0; round < 200; round++) {
    queue.add(entries.page());
    // The time slice is already used up, so the queue applies only as many entries as have just arrived.
    queue.run(() => true);
    expect(queue.hasWork).toBe(true);
    await undefined;
  }
  expect(applied).toEqual(Array.from({ length: 200 * PAGE_LENGTH }, (_, i) => i + 1));
  await new Promise((resolve) => setTimeout(resolve));
  expect(entries.heldCount).toBeLessThan(10 * PAGE_LENGTH);
});

test("a change of the membership waits until its commit index is durable, and what follows waits with it", () => {
  const changes: number[] = [];
  let durable = 0;
  const queue = queueOf({
    driver: driverWith((index) => index <= durable),
    applyConfChange: ({ index }) => changes.push(index),
  });
  const entries = new Entries();
  queue.add(entries.page());
  queue.add(entries.page(EntryType.CONF_CHANGE));
  queue.run(() => false);
  expect([changes, queue.isCommitAwaited, queue.hasWork]).toEqual([[], true, false]);
  durable = PAGE_LENGTH + 2;
  expect([queue.isCommitAwaited, queue.hasWork]).toEqual([false, true]);
  queue.run(() => false);
  expect([changes, queue.isCommitAwaited]).toEqual([[PAGE_LENGTH + 1, PAGE_LENGTH + 2], true]);
});

test("nothing is applied while a snapshot is installed; what it holds is dropped, what follows it is kept", () => {
  const replica = { phase: "whole", advance() {} };
  const applied: number[] = [];
  const queue = queueOf({
    replica: replica as unknown as Replica,
    onEmptyEntry: ({ index }) => applied.push(index),
  });
  const entries = new Entries();
  queue.add(entries.page());
  queue.clear();
  replica.phase = "installing";
  queue.add(entries.page());
  queue.run(() => false);
  expect([applied, queue.hasWork]).toEqual([[], false]);
  replica.phase = "whole";
  queue.run(() => false);
  expect(applied[0]).toBe(PAGE_LENGTH + 1);
});
