import { expect, test } from "bun:test";
import { SortedLeases } from "../../../src/state/lease/mod.ts";
import { LeaseTable } from "../../../src/state/lease/table.ts";

function idsAfter(table: LeaseTable, after: bigint): bigint[] {
  const order = table.idOrder();
  while (!order.step(3));
  return [...order.after(after)].filter((id) => table.find(id) !== undefined);
}

test("IDs are in unsigned order, and each is listed once after later grants and revocations", () => {
  const table = new LeaseTable(1);
  for (const id of [5n, -1n, 9n, 2n, -7n]) table.add(id, 10, 0);
  expect([idsAfter(table, 0n), idsAfter(table, 9n), idsAfter(table, -7n)])
    .toEqual([[2n, 5n, 9n, -7n, -1n], [-7n, -1n], [-1n]]);
  const order = table.idOrder();
  for (const id of [5n, 9n]) table.remove(table.find(id)!);
  for (const id of [5n, 3n, 1n, -3n]) table.add(id, 10, 0);
  expect([idsAfter(table, 1n), table.idOrder() === order]).toEqual([[2n, 3n, 5n, -7n, -3n, -1n], true]);
});

test("an order is replaced after many changes, and the new one is complete", () => {
  const table = new LeaseTable(1);
  const order = table.idOrder();
  const ids = Array.from({ length: 10_100 }, (_, i) => BigInt(i + 1));
  for (const id of ids.toReversed()) table.add(id, 10, 0);
  expect([table.idOrder() === order, idsAfter(table, 0n)]).toEqual([false, ids]);
});

test("leases are sorted again only after one has changed", () => {
  const table = new LeaseTable(1);
  for (const id of [5n, 9n, 2n]) table.add(id, 10, 0);
  const needsWork = (): boolean => !SortedLeases.of(table.snapshot()).step(0);
  expect(needsWork()).toBe(true);
  while (!SortedLeases.of(table.snapshot()).step(1));
  expect(needsWork()).toBe(false);
  table.add(3n, 10, 0);
  expect(needsWork()).toBe(true);
});
