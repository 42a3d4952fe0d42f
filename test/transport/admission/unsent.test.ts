import { expect, test } from "bun:test";
import { Budget, type BudgetShare, STALL_MS } from "../../../src/transport/admission/mod.ts";

const MIB = 1 << 20;

function hold(share: BudgetShare, size: number, owner: object = {}) {
  const holder = { isEnded: false, unsent: share.holdUnsent(() => holder.isEnded = true) };
  holder.unsent.keep(owner, size);
  return holder;
}

function stall(budget: Budget): void {
  for (const nowMs of [0, STALL_MS]) budget.unsent.review(nowMs);
}

test("the watchers of one encoding count it once, and take nothing from calls and watchers", () => {
  const budget = new Budget(32 * MIB), share = budget.share("a:1"), encoding = {};
  const holders = Array.from({ length: 1000 }, () => hold(share, MIB, encoding));
  stall(budget);
  expect([budget.used, budget.pooledSize, share.isTight, share.isInTransit]).toEqual([MIB, 0, false, false]);
  expect(holders.some(({ isEnded }) => isEnded)).toBe(false);
  for (const { unsent } of holders) unsent.end();
  expect(budget.used).toBe(0);
});

test("a burst makes only its own client wait, until the largest of those who have stalled are ended", async () => {
  const budget = new Budget(32 * MIB), [share, other] = ["a:1", "b:1"].map((address) => budget.share(address));
  const small = hold(share, 1000), reader = hold(share, 2 * MIB), large = [];
  while (!share.isTight) large.push(hold(share, MIB));
  const room = share.whenUnsentRoom();
  expect([large.length, room instanceof Promise, other.whenUnsentRoom()]).toEqual([13, true, undefined]);
  budget.unsent.review(0);
  reader.unsent.noteProgress();
  budget.unsent.review(STALL_MS);
  await room;
  expect([small.isEnded, reader.isEnded]).toEqual([false, false]);
  expect(large.filter(({ isEnded }) => isEnded)).toHaveLength(3);
  expect(share.whenUnsentRoom()).toBeUndefined();
  expect(budget.refusals.bytes).toBe(3);
});

test("a waiter continues as soon as readers have made space", async () => {
  const share = new Budget(32 * MIB).share("a:1"), { unsent } = hold(share, 15 * MIB), room = share.whenUnsentRoom();
  unsent.end();
  await room;
  expect(share.whenUnsentRoom()).toBeUndefined();
});

test("the operator's limit for each client holds for its paused watchers", () => {
  const budget = new Budget(undefined, { clientBytesMax: 4 * MIB }), share = budget.share("a:1");
  for (let i = 0; i < 5; i++) hold(share, MIB);
  expect(share.isTight).toBe(true);
  stall(budget);
  expect(budget.used).toBe(3 * MIB);
});
