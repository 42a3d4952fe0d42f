import { describe, expect, test } from "bun:test";
import { isFull, isRewriteDue } from "../../../src/member/database/checkpoint/policy.ts";
import { isCheckpointDue } from "../../../src/member/database/checkpoint/schedule.ts";

const MIB = 1 << 20;

describe("a checkpoint is due", () => {
  const options = { snapshotCount: 10_000, logSize: 16 * MIB, wholeSize: 0, tookMs: 100 };
  test.each([
    ["never without an entry", 0, 1000 * MIB, 1e6, false],
    ["not with few entries, however old", 9999, 31 * MIB, 1e6, false],
    ["with enough entries and log", 10_000, 16 * MIB, 0, true],
    ["not with enough small entries that are young", 10_000, 15 * MIB, 29_999, false],
    ["with enough small entries after a while", 10_000, 1, 30_000, true],
    ["with few entries of very much log", 200, 32 * MIB, 0, true],
  ])("%s", (_name, entryCount, logSize, ageMs, isDue) => {
    expect(isCheckpointDue({ entryCount, logSize, ageMs, isCompactionHeld: false }, options)).toBe(isDue);
  });

  test.each([
    ["at once after a short one", 10, 100, true],
    ["not while the last one has taken much of the time", 100, 999, false],
    ["after a pause", 100, 1000, true],
    ["half a minute after the longest one", 60_000, 30_000, true],
  ])("for a compaction that waits for it, %s", (_name, tookMs, ageMs, isDue) => {
    const growth = { entryCount: 2, logSize: 100, ageMs, isCompactionHeld: true };
    expect(isCheckpointDue(growth, { ...options, tookMs })).toBe(isDue);
  });

  test("later where much is written whole each time", () => {
    const growth = { entryCount: 10_000, logSize: 39 * MIB, ageMs: 0, isCompactionHeld: false };
    expect(isCheckpointDue(growth, { ...options, wholeSize: 40 * MIB })).toBe(false);
    expect(isCheckpointDue({ ...growth, logSize: 40 * MIB }, { ...options, wholeSize: 40 * MIB })).toBe(true);
  });
});

describe("a file", () => {
  /** In MiB. */
  const sizes = (size: number, fresh: number, { pending = 0, quota = Infinity, capacity = Infinity } = {}) => ({
    size: size * MIB,
    pendingSize: pending * MIB,
    freshSize: fresh * MIB,
    usedSize: fresh * MIB,
    quotaSize: quota * MIB,
    capacity: capacity * MIB,
    reserveSize: 10 * MIB,
  });

  test.each([
    ["is kept while half of it is live", sizes(100, 50), false],
    ["is rewritten when more than half of it is dead", sizes(100, 49), true],
    ["is kept if it is small", sizes(1, 0.01), false],
    ["is not rewritten for growing", sizes(80, 96, { pending: 16, quota: 100, capacity: 150 }), false],
    ["is kept below 90% of the quota", sizes(85, 70, { pending: 4, quota: 100 }), false],
    ["is rewritten before it exceeds that", sizes(85, 70, { pending: 6, quota: 100 }), true],
    ["may exceed the quota if the data nearly fills it", sizes(107, 90, { quota: 100 }), false],
    ["but only by a fifth of the data", sizes(109, 90, { quota: 100 }), true],
    ["is kept below half of the capacity", sizes(114, 100, { capacity: 230 }), false],
    ["is rewritten above that", sizes(116, 100, { capacity: 230 }), true],
    ["is rewritten for any gain if it is the last chance", sizes(101, 100, { pending: 2, capacity: 204 }), true],
  ])("%s", (_name, file, isDue) => expect(isRewriteDue(file)).toBe(isDue));

  test.each([
    ["takes puts while the reserve is free", sizes(130, 100, { pending: 9, capacity: 150 }), false],
    ["takes none beyond it", sizes(130, 100, { pending: 11, capacity: 150 }), true],
    ["takes them if a rewrite frees the reserve again", sizes(11, 10, { pending: 3, capacity: 23 }), false],
  ])("%s", (_name, file, expected) => expect(isFull(file)).toBe(expected));
});
