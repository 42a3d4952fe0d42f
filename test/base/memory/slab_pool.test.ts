import { expect, test } from "bun:test";
import { SlabPool } from "../../../src/base/memory/slab_pool.ts";

test("a busy store gets a prepared slab, but never one that the other thread still writes to", async () => {
  const prepared: { slab: Uint8Array; finish: () => void }[] = [];
  const pool = new SlabPool(64, (slab) => new Promise((finish) => prepared.push({ slab, finish })));
  pool.take();
  expect([prepared.length, pool.size]).toEqual([0, 0]);
  const taken = [pool.take(), pool.take()];
  expect([prepared.length, pool.size]).toEqual([1, 64]);
  expect(taken.some((slab) => slab === prepared[0].slab)).toBe(false);
  prepared[0].finish();
  await Promise.resolve();
  expect(pool.take()).toBe(prepared[0].slab);
  expect(prepared).toHaveLength(2);
});
