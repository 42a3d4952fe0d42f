import { expect, test } from "bun:test";
import { FORWARDED_HELD_MAX, FORWARDED_HELD_MS_MAX, LeaderlessQueue } from "../../src/replication/leaderless_queue.ts";

function released(held: LeaderlessQueue, nowMs: number): number[] {
  const bytes: number[] = [];
  held.release(nowMs, (data) => bytes.push(data[0]));
  return bytes;
}

test("proposals go on in their order, and once", () => {
  const held = new LeaderlessQueue();
  held.hold(Uint8Array.of(1), undefined, 0);
  held.hold(Uint8Array.of(2), undefined, 0);
  held.hold(Uint8Array.of(3), undefined, 1);
  expect(released(held, 10)).toEqual([1, 2, 3]);
  expect(released(held, 10)).toEqual([]);
});

test("what nobody waits for any more does not go on", () => {
  const held = new LeaderlessQueue();
  held.hold(Uint8Array.of(1), undefined, 0);
  held.hold(Uint8Array.of(2), undefined, 1000);
  expect(released(held, FORWARDED_HELD_MS_MAX)).toEqual([2]);
});

test("no more are held than there is room for", () => {
  const held = new LeaderlessQueue();
  for (let i = 0; i < FORWARDED_HELD_MAX; i++) held.hold(Uint8Array.of(1), undefined, 0);
  held.hold(Uint8Array.of(1), undefined, 0);
  expect(released(held, 0)).toHaveLength(FORWARDED_HELD_MAX);
  held.hold(Uint8Array.of(2), undefined, 0);
  expect(released(held, 0)).toEqual([2]);
});

test("what nobody waits for any more leaves its room to what comes", () => {
  const held = new LeaderlessQueue();
  for (let i = 0; i < FORWARDED_HELD_MAX; i++) held.hold(Uint8Array.of(1), undefined, 0);
  held.hold(Uint8Array.of(2), undefined, FORWARDED_HELD_MS_MAX);
  expect(released(held, FORWARDED_HELD_MS_MAX)).toEqual([2]);
});
