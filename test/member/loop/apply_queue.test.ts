import { expect, test } from "bun:test";
import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { systemClock } from "../../../src/io/system/mod.ts";
import { ApplyQueue, type ApplyQueueParts } from "../../../src/member/loop/apply_queue.ts";
import type { Replica } from "../../../src/member/common/replica.ts";
import { EntryTimeline } from "../../../src/member/common/entry_timeline.ts";
import { type Entry, EntryType } from "../../../src/cluster/raft/mod.ts";
import { CommittedEntries } from "../../../src/replication/committed_entries.ts";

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

/** A queue for entries without operations, which need nothing but a position. */
function queueOf(parts: Partial<ApplyQueueParts>, wal = { durableCommit: 0 }) {
  const committed = new CommittedEntries(wal);
  const all: Partial<ApplyQueueParts> = {
    driver: { committed, onApplied() {} },
    applier: { txnOperationCount: 0 } as ApplyQueueParts["applier"],
    replica: { phase: "whole", advance() {} } as unknown as Replica,
    timeline: new EntryTimeline(systemClock, { startMs: 0 }),
    applyConfChange() {},
    onEmptyEntry() {},
    ...parts,
  };
  return { queue: new ApplyQueue(all as ApplyQueueParts), committed };
}

test("applied entries are let go of, also while the queue is never empty", async () => {
  const entries = new Entries();
  const applied: number[] = [];
  const { queue, committed } = queueOf({ onEmptyEntry: ({ index }) => applied.push(index) });
  committed.add(entries.page());
  for (let round = 0; round < 200; round++) {
    committed.add(entries.page());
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
  const wal = { durableCommit: 0 };
  const { queue, committed } = queueOf({ applyConfChange: ({ index }) => changes.push(index) }, wal);
  const entries = new Entries();
  committed.add(entries.page());
  committed.add(entries.page(EntryType.CONF_CHANGE));
  queue.run(() => false);
  expect([changes, queue.awaitsDisk, queue.hasWork]).toEqual([[], true, false]);
  wal.durableCommit = PAGE_LENGTH + 2;
  expect([queue.awaitsDisk, queue.hasWork]).toEqual([false, true]);
  queue.run(() => false);
  expect([changes, queue.awaitsDisk]).toEqual([[PAGE_LENGTH + 1, PAGE_LENGTH + 2], true]);
});

test("nothing is applied while a snapshot is installed; what it holds is dropped, what follows it is kept", () => {
  const replica = { phase: "whole", advance() {} };
  const applied: number[] = [];
  const { queue, committed } = queueOf({
    replica: replica as unknown as Replica,
    onEmptyEntry: ({ index }) => applied.push(index),
  });
  const entries = new Entries();
  committed.add(entries.page());
  committed.clear();
  replica.phase = "installing";
  committed.add(entries.page());
  queue.run(() => false);
  expect([applied, queue.hasWork]).toEqual([[], false]);
  replica.phase = "whole";
  queue.run(() => false);
  expect(applied[0]).toBe(PAGE_LENGTH + 1);
});
