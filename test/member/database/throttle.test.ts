import { expect, test } from "bun:test";
import type { Clock } from "../../../src/io/clock.ts";
import type { Replica } from "../../../src/member/core/mod.ts";
import { Throttle, THROTTLE_FREE_MS } from "../../../src/member/database/checkpoint/throttle.ts";

/** The share of the time that `workMs` of work get, beside so many requests a second. */
function shareOf(workMs: number, requestRate: number, shareMin?: number): number {
  let nowMs = 0;
  const clock = { monotonicMs: () => nowMs, after: (ms: number) => void (nowMs += ms) } as unknown as Clock;
  const replica = {
    get appliedIndex() {
      return Math.floor(nowMs * requestRate / 1000);
    },
    keyspace: { store: { operations: { ranges: 0 } } },
  } as unknown as Replica;
  const throttle = new Throttle(clock, replica);
  for (let i = 0; i < workMs; i++) {
    throttle.measure(() => nowMs++);
    throttle.pause(shareMin);
  }
  return workMs / nowMs;
}

test("a copy gets less time the busier the member is, and a short one is not throttled", () => {
  expect(shareOf(10_000, 0)).toBe(1);
  expect(shareOf(10_000, 100)).toBeCloseTo(0.47, 1);
  expect(shareOf(10_000, 10_000)).toBeWithin(0.06, 0.08);
  expect(shareOf(10_000, 10_000, 0.5)).toBeCloseTo(0.5, 1);
  expect(shareOf(THROTTLE_FREE_MS, 10_000)).toBe(1);
});
