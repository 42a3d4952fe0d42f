import { expect, test } from "bun:test";
import {
  BACK_PRESSURE_FREE_SIZE,
  BACK_PRESSURE_STALL_MS,
  Copy,
  type Priority,
  Throttle,
  THROTTLE_PERIOD_MS,
} from "../../../../src/member/database/checkpoint/pace.ts";

/** A member with `requestRate` requests a second, which write `putRate` bytes per millisecond. Timers fire at once. */
function world(requestRate = 0, putRate = 0, iterationMs = 0) {
  const state = { nowMs: 0, wakeCount: 0, isLagging: false };
  const wal = { writtenSize: 0 };
  const operations = { ranges: 0 };
  const pass = (ms: number): void => {
    state.nowMs += ms;
    operations.ranges += requestRate * ms / 1000;
    wal.writtenSize += putRate * ms;
  };
  const clock = {
    monotonicMs: () => state.nowMs,
    after: (ms: number, done: () => void) => (pass(ms), done()),
  } as never;
  const replica = { appliedIndex: 0, keyspace: { store: { operations } } } as never;
  const impairments = { has: () => state.isLagging };
  const parts = { clock, replica, impairments, wal, wake: () => void state.wakeCount++ };
  const copy = (priority: Priority) =>
    new Copy(parts, { turn: async () => pass(iterationMs), check() {} }, () => priority);
  return { state, wal, pass, copy, throttle: new Throttle(clock, replica) };
}

test("a copy gets less time the busier the member is, and a short one is not throttled", () => {
  const shareOf = (workMs: number, requestRate: number, shareMin?: number): number => {
    const { state, pass, throttle } = world(requestRate);
    for (let i = 0; i < workMs; i++) {
      throttle.measure(() => pass(1));
      throttle.pause(shareMin);
    }
    return workMs / state.nowMs;
  };
  expect(shareOf(10_000, 0)).toBe(1);
  expect(shareOf(10_000, 100)).toBeCloseTo(0.47, 1);
  expect(shareOf(10_000, 10_000)).toBeWithin(0.06, 0.08);
  expect(shareOf(10_000, 10_000, 0.5)).toBeCloseTo(0.5, 1);
  expect(shareOf(THROTTLE_PERIOD_MS, 10_000)).toBe(1);
});

/** Steps copy 256 KB in 1 ms, under requests that saturate the member. */
async function copyRate(priority: Priority, putRate: number, iterationMs = 0): Promise<number> {
  const { state, pass, copy } = world(5000, putRate, iterationMs);
  const pace = copy(priority);
  let size = 0;
  while (state.nowMs < 30_000) {
    pace.measure(() => pass(1));
    pace.onProgress(size += 256_000, Infinity);
    await pace.turn();
  }
  return size / state.nowMs;
}

test("a rewrite takes its least share of a saturated member, unless something waits for it", async () => {
  expect(await copyRate("background", 1000)).toBeWithin(0.06 * 256_000, 0.08 * 256_000);
  expect(await copyRate("requested", 1000)).toBeWithin(0.24 * 256_000, 0.26 * 256_000);
  expect(await copyRate("urgent", 1000)).toBeWithin(0.49 * 256_000, 0.51 * 256_000);
  expect(await copyRate("blocking", 1000)).toBe(256_000);
});

test("a requested rewrite gets its share although the other work of each iteration takes long", async () => {
  expect(await copyRate("requested", 1000, 10)).toBeWithin(0.24 * 256_000, 0.26 * 256_000);
});

test("a rewrite copies twice as fast as clients write, so that it catches up", async () => {
  expect(await copyRate("background", 30_000)).toBeWithin(59_000, 62_000);
});

test("checkpoints stay small although clients could write ten times as fast", () => {
  const { state, wal, copy } = world();
  const step = 1 << 20;
  let size = BACK_PRESSURE_FREE_SIZE;
  for (let checkpoint = 0; checkpoint < 20; checkpoint++) {
    const logSize = wal.writtenSize;
    const pace = copy("blocking");
    pace.begin();
    for (let written = 0; written < size; pace.onProgress(written += step, size)) {
      if (!pace.throttleWrites(state.nowMs += 10)) wal.writtenSize += 10 * step;
    }
    size = wal.writtenSize - logSize;
  }
  expect(size).toBeWithin(BACK_PRESSURE_FREE_SIZE, 3 * BACK_PRESSURE_FREE_SIZE);
});

test("writes wait neither for a copy that has stalled nor for one that checkpoints pass, and progress wakes them", () => {
  const { state, wal, copy } = world();
  wal.writtenSize = 2 * BACK_PRESSURE_FREE_SIZE;
  const pace = copy("blocking");
  expect([copy("background").throttleWrites(1), pace.throttleWrites(BACK_PRESSURE_STALL_MS), pace.throttleWrites(1)])
    .toEqual([false, false, true]);
  pace.onProgress(4 * BACK_PRESSURE_FREE_SIZE, Infinity);
  expect([state.wakeCount, pace.throttleWrites(1)]).toEqual([1, false]);
});

test("on a fast disk, a copy is gentle only while clients write, and much more slowly than it does", () => {
  const { wal, copy } = world();
  const pace = copy("blocking");
  pace.onProgress(1000, Infinity);
  expect([0, 100, 400].map((logSize) => (wal.writtenSize = logSize, pace.isGentle()))).toEqual([false, true, false]);
});

test("a copy that follows a lagging WAL is gentle to its end, although no client writes", () => {
  const { state, wal, copy } = world();
  const pace = copy("blocking");
  [state.isLagging, wal.writtenSize] = [true, 2 * BACK_PRESSURE_FREE_SIZE];
  pace.begin();
  state.isLagging = false;
  pace.onProgress(1000, Infinity);
  expect([pace.isGentle(), pace.throttleWrites(1)]).toEqual([true, false]);
});

test("a requested rewrite is gentle too, since large syncs would delay the WAL on a disk of limited bandwidth", () => {
  const { wal, copy } = world();
  const pace = copy("requested");
  pace.begin();
  wal.writtenSize += 1000;
  pace.onProgress(1 << 20, Infinity);
  expect(pace.isGentle()).toBe(true);
});
