import { afterEach, expect, jest, test } from "bun:test";
import type { Caller } from "../../src/client/caller.ts";
import { Lease } from "../../src/client/lease.ts";

const DAY_MS = 86_400_000;
const TTL = 90 * 86_400;

afterEach(() => void jest.useRealTimers());

test("a lease whose TTL exceeds the longest timer is renewed seldom, and is not lost", async () => {
  jest.useFakeTimers();
  let renewalCount = 0;
  const call = () => (renewalCount++, Promise.resolve({ TTL: BigInt(TTL) }));
  const closing = new AbortController();
  const caller = { closed: closing.signal, transport: {}, call } as unknown as Caller;
  const lease = new Lease(caller, 1n, TTL, performance.now());
  for (let day = 0; day < 100; day++) {
    for (let turn = 0; turn < 20; turn++) await undefined;
    jest.advanceTimersByTime(DAY_MS);
  }
  expect(lease.lost.aborted).toBe(false);
  expect(renewalCount).toBeWithin(3, 6);
  closing.abort();
});
