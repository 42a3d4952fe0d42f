import { expect, test } from "bun:test";
import { BufferPool } from "../../../src/base/memory/buffer_pool.ts";

test("a buffer has the announced capacity, and is reused for sizes of its class only", () => {
  const pool = new BufferPool();
  for (const size of [0, 1, 2047, 2048, 2049, 65536, 1 << 20, (1 << 20) + 1]) {
    expect(pool.take(size).length).toBe(BufferPool.capacityFor(size));
    expect(BufferPool.capacityFor(size)).toBeWithin(size, 2 * size + 1);
  }
  const buffer = pool.take(5000);
  expect(pool.give(buffer)).toBe(true);
  expect(pool.take(4096)).not.toBe(buffer);
  expect(pool.take(8193)).not.toBe(buffer);
  expect(pool.take(8192)).toBe(buffer);
  expect(pool.take(8192)).not.toBe(buffer);
});

test("a pool keeps 4 MiB at most, and nothing of another size", () => {
  const pool = new BufferPool();
  for (const size of [100, 5000, 2 << 20]) expect(pool.give(new Uint8Array(size))).toBe(false);
  const give = () => pool.give(new Uint8Array(1 << 20));
  expect([give(), give(), give(), give(), give()]).toEqual([true, true, true, true, false]);
  pool.take(1 << 20);
  expect(give()).toBe(true);
});

test("a pool that is full of one size makes space for another", () => {
  const pool = new BufferPool();
  while (pool.give(new Uint8Array(4096)));
  const buffer = pool.take(200_000);
  expect(pool.give(buffer)).toBe(true);
  expect(pool.take(200_000)).toBe(buffer);
});
