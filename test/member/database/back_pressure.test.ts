import { expect, test } from "bun:test";
import {
  BACK_PRESSURE_FREE_SIZE,
  BACK_PRESSURE_STALL_MS,
  BackPressure,
} from "../../../src/member/database/checkpoint/back_pressure.ts";

function begin() {
  const world = { wal: { writtenSize: 0 }, ms: 0, wakeCount: 0 };
  const pressure = new BackPressure({ wal: world.wal, nowMs: () => world.ms, wake: () => void world.wakeCount++ });
  return { world, pressure };
}

test("checkpoints stay small although clients could write ten times as fast", () => {
  const { world, pressure } = begin();
  const step = 1 << 20;
  let size = BACK_PRESSURE_FREE_SIZE;
  for (let checkpoint = 0; checkpoint < 20; checkpoint++) {
    const logSize = world.wal.writtenSize;
    pressure.onBegin(logSize);
    for (let written = 0; written < size; pressure.onProgress(written += step)) {
      if (!pressure.holdsWrites(world.ms += 10)) world.wal.writtenSize += 10 * step;
    }
    pressure.onEnd();
    size = world.wal.writtenSize - logSize;
  }
  expect(size).toBeWithin(BACK_PRESSURE_FREE_SIZE, 3 * BACK_PRESSURE_FREE_SIZE);
});

test("writes wait neither between checkpoints nor for one that has stalled, and are woken at its end", () => {
  const { world, pressure } = begin();
  world.wal.writtenSize = 2 * BACK_PRESSURE_FREE_SIZE;
  expect(pressure.holdsWrites(0)).toBe(false);
  pressure.onBegin(0);
  expect([pressure.holdsWrites(BACK_PRESSURE_STALL_MS), pressure.holdsWrites(1)]).toEqual([false, true]);
  pressure.onEnd();
  expect([world.wakeCount, pressure.holdsWrites(1)]).toEqual([1, false]);
});

test("a checkpoint is relaxed only while clients write, and much more slowly than it does", () => {
  const { world, pressure } = begin();
  pressure.onBegin(0);
  pressure.onProgress(1000);
  const isRelaxedAt = (logSize: number) => (world.wal.writtenSize = logSize, pressure.isRelaxed);
  expect([0, 100, 400].map(isRelaxedAt)).toEqual([false, true, false]);
  pressure.onEnd();
  expect(isRelaxedAt(100)).toBe(false);
});
