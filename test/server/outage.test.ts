import { expect, test } from "bun:test";
import { ApiError } from "../../src/api/mod.ts";
import type { WatchedMember } from "../../src/api/outage.ts";
import { watchOutages } from "../../src/server/outage.ts";
import { SimulatedClock } from "../harness/simulated_clock.ts";

const SERVING: WatchedMember = {
  isInQuarantine: false,
  isBehindDisk: false,
  leaderlessMs: 0,
  capacity: { isFallingBehind: false },
};

test.each<[string, Partial<WatchedMember>, ApiError | undefined]>([
  ["an election with a split vote is no outage", { leaderlessMs: 2000 }, undefined],
  ["a lost leader is one outage", { leaderlessMs: 2100 }, ApiError.NO_LEADER],
  ["a disk that cannot follow is one outage", { isBehindDisk: true }, ApiError.DISK_STALLED],
  ["quarantine is one outage", { isInQuarantine: true }, ApiError.IN_QUARANTINE],
  ["falling behind is one outage", { capacity: { isFallingBehind: true } }, ApiError.BEHIND],
])("%s", async (_, trouble, error) => {
  const clock = new SimulatedClock(), member = { ...SERVING }, changes: (string | undefined)[] = [];
  watchOutages(clock, member, 1000, (outage) => changes.push(outage?.message));
  for (const state of [SERVING, trouble, SERVING]) {
    Object.assign(member, state);
    await clock.advance(1000);
  }
  expect(changes).toStrictEqual(error === undefined ? [] : [error.message, undefined]);
});
