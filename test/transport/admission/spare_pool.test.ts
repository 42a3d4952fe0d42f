import { expect, test } from "bun:test";
import { Budget, type BudgetShare, STALL_MS } from "../../../src/transport/admission/mod.ts";

const MIB = 1 << 20;

function hold(share: BudgetShare, size: number, owner: object = {}) {
  const holder = { isEnded: false, unsent: share.holdUnsent(() => holder.isEnded = true) };
  holder.unsent.keep(owner, size);
  return holder;
}

test("the watchers of one encoding count it once, and take nothing from calls and watchers", () => {
  const budget = new Budget(32 * MIB);
  const share = budget.share("a:1");
  const encoding = {};
  const holders = Array.from({ length: 1000 }, () => hold(share, MIB, encoding));
  budget.unsent.trim();
  expect([budget.used, budget.pooledSize, share.isTight, share.isInTransit]).toEqual([MIB, 0, false, false]);
  expect(holders.some(({ isEnded }) => isEnded)).toBe(false);
  for (const { unsent } of holders) unsent.end();
  expect(budget.used).toBe(0);
});

test("a full space ends those who have held most for longest, and spares readers and small holders", async () => {
  const budget = new Budget(32 * MIB);
  const share = budget.share("a:1");
  const small = hold(share, 1000);
  const reader = hold(share, MIB);
  const paused = Array.from({ length: 16 }, () => hold(share, MIB));
  reader.unsent.noteProgress();
  const latest = hold(share, MIB);
  expect([share.isTight, budget.refusals.bytes]).toEqual([false, 0]);
  await Promise.resolve();
  expect([small, reader, latest].some(({ isEnded }) => isEnded)).toBe(false);
  expect(paused.map(({ isEnded }) => isEnded)).toEqual(paused.map((_, i) => i < 3));
  expect(budget.refusals.bytes).toBe(3);
});

test("a holder that makes progress is ended only after the stalled ones, however much it holds", () => {
  const budget = new Budget(32 * MIB);
  const share = budget.share("a:1");
  const paused = Array.from({ length: 64 }, () => hold(share, MIB / 8));
  const reader = hold(share, 4 * MIB);
  budget.unsent.trim(STALL_MS);
  reader.unsent.noteProgress();
  for (let i = 0; i < 1000; i++) hold(share, 9000);
  budget.unsent.trim();
  expect([reader.isEnded, paused[0].isEnded]).toEqual([false, true]);
});

test("one message may be larger than the space", () => {
  const budget = new Budget(32 * MIB);
  const share = budget.share("a:1");
  const holders = [hold(share, 40 * MIB), hold(share, 1000)];
  budget.unsent.trim();
  expect(holders.some(({ isEnded }) => isEnded)).toBe(false);
});

test("the operator's limit for each client ends only that client's watchers", () => {
  const budget = new Budget(undefined, { clientBytesMax: 4 * MIB });
  const share = budget.share("a:1");
  const other = hold(budget.share("b:1"), MIB);
  for (let i = 0; i < 8; i++) hold(share, MIB);
  budget.unsent.trim();
  expect([budget.used, other.isEnded]).toEqual([5 * MIB, false]);
});

test.each(["one address", "many addresses"])("a flood of input from %s evicts only itself", async (source) => {
  const budget = new Budget(1 << 20);
  const evicted = new Set<string>();
  const other = budget.share("10.1.0.1:1");
  if (source === "many addresses") other.setUser("app");
  other.unreadInput(() => evicted.add("input")).set(100_000);
  other.holdUnsent(() => evicted.add("output")).keep({}, 500_000);
  for (let i = 0; i < 100; i++) {
    budget.share(`10.0.0.${source === "one address" ? 1 : i}:1`).unreadInput(() => evicted.add("flood")).set(20_000);
    await Promise.resolve();
  }
  budget.trim(0);
  expect([...evicted]).toEqual(["flood"]);
});

test("the input of waiting requests may exceed their client's own limit", () => {
  const budget = new Budget(16 << 20, { clientBytesMax: 1 << 20 });
  for (let i = 0; i < 20; i++) budget.share("10.0.0.1:1").unreadInput(() => {}).set(200_000);
  budget.trim(0);
  expect(budget.used).toBe(4_000_000);
});
