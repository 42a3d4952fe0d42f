import { expect, test } from "bun:test";
import { Budget, type BudgetShare } from "../../src/transport/admission/budget.ts";
import { type ClientLimits } from "../../src/transport/admission/pools.ts";
import { newTally } from "../../src/base/tally.ts";

const MB = 1 << 20;

/** The budgets of three threads. */
function threads(limits: ClientLimits = {}): Budget[] {
  const tally = newTally(7);
  return [0, 1, 2].map(() => new Budget(256 * MB, limits, tally));
}

/** The shares take a megabyte each in rotation, until none gets more. */
function takeAll(shares: readonly BudgetShare[]): number {
  while (shares.filter((share) => share.tryReserve(MB)).length > 0);
  return shares.reduce((sum, { used }) => sum + used / MB, 0);
}

test("a client gets as many bytes over several threads as on one, and leaves as much for others", () => {
  const several = threads();
  const one = new Budget(256 * MB);
  const shares = several.map((budget) => budget.share("10.0.0.1:1"));
  expect(takeAll(shares)).toBe(takeAll(several.map(() => one.share("10.0.0.1:1"))));
  const other = several[0].share("10.0.0.2:1");
  expect(takeAll([other])).toBe(takeAll([one.share("10.0.0.2:1")]));
  const figures = (budget: Budget) => [budget.used, budget.peak, budget.refusals, budget.largestClients()[0]];
  expect(figures(several[2])).toEqual(figures(one));
  for (const share of [...shares, other]) share.release(share.used);
  expect(several.map(({ used }) => used)).toEqual([0, 0, 0]);
});

test("a user's bound on bytes holds over all threads and addresses", () => {
  const shares = threads({ clientBytesMax: 10 * MB }).map((budget, i) => budget.share(`10.0.0.${i}:1`));
  for (const share of shares) share.setUser("alice");
  expect(takeAll(shares)).toBe(10);
});

test("connections are counted over all threads", () => {
  const budgets = threads({ connectionsMax: 30 });
  const connect = (address: (i: number) => string) =>
    Array.from({ length: 50 }, (_, i) => budgets[i % 3].tryConnect(address(i))).filter(Boolean).length;
  expect([connect(() => "10.0.0.1:1"), connect((i) => `10.0.1.${i}:1`)]).toEqual([20, 10]);
  budgets[0].disconnect("10.0.0.1:1");
  expect(budgets[1].tryConnect("10.0.2.1:1")).toBe(true);
});

test("every thread sees each process-wide sum and counter, and no two of them share a cell", () => {
  const [own, other] = threads();
  const sums = (budget: Budget) => {
    const { allowancePool, sharedPool, transitPool, lasting, overdrafts, connections } = budget;
    return [allowancePool, sharedPool, transitPool, lasting, overdrafts, connections]
      .concat(budget.unsent.size, budget.unread.size, budget.newcomers.count, budget.queues.map(({ count }) => count));
  };
  sums(own).forEach((sum, i) => sum.add((i + 1) * MB));
  for (const queue of own.queues) queue.tryOverdraw({});
  (["connections", "calls", "requests", "bytes"] as const).forEach((limit, i) => {
    for (let count = 0; count <= i; count++) own.noteRefusal(limit);
  });
  own.notePeak();
  expect(sums(other).map(({ used }) => used / MB)).toEqual(sums(other).map((_, i) => i + 1));
  expect([other.refusals, other.peak]).toEqual([{ connections: 1, calls: 2, requests: 3, bytes: 4 }, own.used]);
});

test("an overdraft on another thread counts as progress, but only for the waiters of its stage", () => {
  const [own, other] = threads();
  const stuckMs = (nowMs: number) => own.queues.map((queue) => queue.pollStuckMs(nowMs));
  for (const { count } of own.queues) count.add(1);
  stuckMs(0);
  other.queues[2].tryOverdraw({});
  expect(stuckMs(1000)).toEqual([1000, 1000, 0, 1000]);
});
