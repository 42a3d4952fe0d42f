import { expect, test } from "bun:test";
import { Budget, type BudgetShare } from "../../../src/transport/admission/budget.ts";

const MIB = 1024 * 1024;

function connect(budget: Budget, tenant: string, user = "root"): BudgetShare {
  const share = budget.share("10.0.0.1:1");
  share.setUser(user);
  share.noteTenant({ id: tenant });
  return share;
}

test("a tenant that takes all the memory it can leaves some for another with the same user and address", () => {
  const budget = new Budget();
  const flood = Array.from({ length: 100 }, () => connect(budget, "/a/"));
  for (const share of flood) for (let size = 64 * MIB; size >= 1024; size /= 2) while (share.tryReserve(size));
  const quiet = connect(budget, "/b/");
  expect([connect(budget, "/a/").tryReserve(MIB), quiet.tryReserve(20 * MIB)]).toEqual([false, true]);
  quiet.setTenant("/a/");
  expect(quiet.tryReserve(MIB)).toBe(false);
});

test("time is divided among tenants, then their clients, then connections", () => {
  const budget = new Budget();
  const [a1, a2, ann, b] = [["/a/"], ["/a/"], ["/a/", "ann"], ["/b/"]].map(([id, user]) =>
    connect(budget, id, user).time
  );
  expect(a1.parent).toBe(a2.parent!);
  expect(a1.parent).not.toBe(ann.parent!);
  expect(a1.parent!.parent).toBe(ann.parent!.parent!);
  expect(a1.parent!.parent).not.toBe(b.parent!.parent!);
  expect(b.parent!.parent!.parent).toBeUndefined();
});

test("a connection follows the tenant of most of its requests, and rarely moves if it serves many", () => {
  const share = new Budget().share("10.0.0.1:1");
  const moves: (string | undefined)[] = [];
  share.onTenant = (id) => moves.push(id);
  const a = { id: "/a/" };
  for (let i = 0; i < 100; i++) share.noteTenant(i % 10 === 9 ? undefined : a);
  for (let i = 0; i < 300; i++) share.noteTenant(undefined);
  expect(moves).toEqual(["/a/", undefined]);
  for (let i = 0; i < 10_000; i++) share.noteTenant({ id: `/${i}/` });
  expect(moves.length).toBeLessThan(60);
});

test("a tenant's account ends with its last connection and byte", () => {
  const budget = new Budget();
  const share = connect(budget, "/a/");
  share.reserve(MIB);
  share.setTenant("/b/");
  share.close();
  expect(budget.accountCount).toBe(3);
  share.release(MIB);
  expect([budget.accountCount, budget.used]).toEqual([0, 0]);
});
