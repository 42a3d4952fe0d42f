import { describe, expect, test } from "bun:test";
import { Budget, type BudgetShare } from "../../../src/transport/admission/budget.ts";
import { ALLOWANCE_SIZE_MAX } from "../../../src/transport/admission/pools.ts";
import { SimulatedRandom } from "../../harness/simulated_disk.ts";

const MIB = 1024 * 1024;

/** Takes all that a connection can get, in ever smaller pieces. */
function takeAll(share: BudgetShare): number {
  for (let size = 64 * MIB; size >= 1; size = Math.floor(size / 2)) while (share.tryReserve(size));
  return share.used;
}

describe("greedy connections leave room for others", () => {
  test("of their own address: a large answer for some, small calls for hundreds", () => {
    const budget = new Budget();
    const taken = [];
    for (let i = 0; i < 5; i++) taken.push(takeAll(budget.share(`10.0.0.1:${i}`)) / MIB);
    expect(taken.map(Math.floor)).toEqual([76, 30, 12, 4, 1]);
    for (let i = 5; i < 200; i++) takeAll(budget.share(`10.0.0.1:${i}`));
    expect(budget.share("10.0.0.1:999").tryReserve(ALLOWANCE_SIZE_MAX)).toBe(true);
  });

  test("of other addresses: a third of everything, whatever their number", () => {
    const budget = new Budget();
    for (let i = 0; i < 10_000; i++) takeAll(budget.share(`10.0.0.1:${i}`));
    expect(budget.used).toBeLessThanOrEqual(Math.ceil(budget.limit * 2 / 3));
    expect(takeAll(budget.share("10.0.0.2:1"))).toBeGreaterThan(20 * MIB);
  });

  test("of a whole IPv6 network, which is one client", () => {
    const budget = new Budget();
    for (let i = 0; i < 5000; i++) takeAll(budget.share(`[2001:db8:0:1::${i.toString(16)}]:1`));
    expect(budget.used).toBeLessThanOrEqual(Math.ceil(budget.limit * 2 / 3));
    expect(takeAll(budget.share("[2001:db8::1]:1"))).toBeGreaterThan(20 * MIB);
  });

  test("and an IPv4 client is the same one on a socket for both kinds", () => {
    const budget = new Budget();
    takeAll(budget.share("10.0.0.1:1"));
    expect(takeAll(budget.share("[::ffff:10.0.0.1]:2"))).toBeLessThan(31 * MIB);
  });
});

test("whatever connections do, the sums are right, the limit holds, and in the end nothing is held", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = new SimulatedRandom(seed);
    const budget = new Budget(1 + random.below(4 * MIB));
    const open = new Map<BudgetShare, number[]>();
    for (let i = 0; i < 2000; i++) {
      const shares = [...open.keys()];
      const share = shares[random.below(shares.length + 1)];
      const action = random.below(10);
      if (share === undefined) open.set(budget.share(`10.0.0.${random.below(3)}:${i}`), []);
      else if (action === 0) {
        // What is held for a connection may outlive it.
        share.close();
        for (const size of open.get(share)!) share.release(size);
        expect(share.used).toBe(0);
        open.delete(share);
      } else if (action < 7) {
        const size = random.below(1 + random.below(200_000));
        if (share.tryReserve(size)) open.get(share)!.push(size);
      } else share.release(open.get(share)!.pop() ?? 0);
      let held = 0;
      for (const sizes of open.values()) for (const size of sizes) held += size;
      expect(budget.used).toBe(held);
      expect(held).toBeLessThanOrEqual(budget.limit);
    }
    for (const [share, sizes] of open) for (const size of sizes) share.release(size);
    expect(budget.used).toBe(0);
  }
});
