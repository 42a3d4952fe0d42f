import { describe, expect, test } from "bun:test";
import { walGrowthCount } from "../../../src/member/common/memory_limits.ts";
import { assess, diskUse, INITIAL_STATE, Level, sizeToReclaim } from "../../../src/member/space/capacity_model.ts";
import { isRewriteDue, planOf } from "../../../src/member/database/checkpoint/ledger.ts";

const MIB = 1 << 20;

/** The arguments are in MiB. */
const sizes = (size: number, fresh: number, { pending = 0, quota = Infinity, capacity = Infinity, wal = 0 } = {}) => ({
  size: size * MIB,
  pendingSize: pending * MIB,
  pendingRowsSize: pending * MIB,
  freshSize: fresh * MIB,
  usedSize: fresh * MIB,
  quotaSize: quota * MIB,
  capacity: capacity * MIB,
  reserveSize: 10 * MIB,
  baseReserveSize: Infinity,
  walGrowthSize: wal * MIB,
  heldSize: 0,
  keptSize: 0,
  freeingSize: 0,
  indexSize: 0,
  overheadSize: 0,
});

/** In MB, of a limit that leaves 900 for the state and so 600 for what cannot be evicted. */
const memory = (used: number, tombstones = 0, limit = 1200) => ({
  limit: limit * 1e6,
  unevictableSize: used * 1e6,
  tombstonesSize: tombstones * 1e6,
});

describe("a file", () => {
  test.each([
    ["is kept while half of it is live", sizes(100, 50), false],
    ["is rewritten when more than half of it is dead", sizes(100, 49), true],
    ["is kept if it is small", sizes(1, 0.01), false],
    ["is not rewritten for growing", sizes(80, 96, { pending: 16, quota: 100, capacity: 150 }), false],
    ["is kept well below 80% of the quota", sizes(67, 50, { pending: 4, quota: 100 }), false],
    ["is rewritten before it reaches that", sizes(67, 50, { pending: 6, quota: 100 }), true],
    ["is rewritten before it exceeds the quota, up to 75% of data", sizes(85, 75, { pending: 6, quota: 100 }), true],
    ["may exceed the quota if the data nearly fills it", sizes(107, 90, { quota: 100 }), false],
    ["but only by a fifth of the data", sizes(109, 90, { quota: 100 }), true],
    ["is kept below half of the capacity", sizes(114, 100, { capacity: 230 }), false],
    ["is rewritten above that", sizes(116, 100, { capacity: 230 }), true],
    ["is rewritten earlier if the WAL may grow meanwhile", sizes(114, 100, { capacity: 230, wal: 10 }), true],
    ["but leaves the WAL only a quarter of a small disk", sizes(86, 70, { capacity: 230, wal: 256 }), false],
    [
      "is not rewritten for a small gain, even at the last chance",
      sizes(101, 100, { pending: 2, capacity: 204 }),
      false,
    ],
  ])("%s", (_name, file, isDue) => expect(isRewriteDue(file)).toBe(isDue));

  test.each([
    ["is in order with space for a second copy", sizes(110, 100, { capacity: 230 }), Level.OK],
    ["takes puts while the reserve is free", sizes(130, 100, { pending: 9, capacity: 150 }), Level.LOW],
    ["takes none beyond it", sizes(130, 100, { pending: 11, capacity: 150 }), Level.FULL],
    ["takes none of its leader's beyond half of it", sizes(130, 100, { pending: 16, capacity: 150 }), Level.EXHAUSTED],
    ["takes them if a rewrite frees the reserve again", sizes(11, 10, { pending: 3, capacity: 23 }), Level.OK],
  ])("%s", (_name, file, level) => expect(assess(file, memory(0), INITIAL_STATE).disk).toBe(level));

  test("inflated sizes never raise the level, and a snapshot that did not fit exhausts the disk", () => {
    const [full, empty] = [sizes(140, 100, { capacity: 141 }), sizes(0, 0)];
    const low = { ...INITIAL_STATE, disk: Level.LOW };
    const levels = [full, empty].map((file) => assess(file, memory(0), low, { isInflated: true }).disk);
    expect([assess(full, memory(0), low).disk, ...levels]).toEqual([Level.EXHAUSTED, Level.LOW, Level.OK]);
    expect(assess(empty, memory(0), low, { lacksSnapshot: true }).disk).toBe(Level.EXHAUSTED);
  });

  test("stays full until the rewrite that frees its reserve has succeeded", () => {
    const full = { ...INITIAL_STATE, disk: Level.FULL };
    const levels = [145, 2].map((size) => assess(sizes(size, 2, { capacity: 150 }), memory(0), full).disk);
    expect(levels).toEqual([Level.FULL, Level.OK]);
  });

  test("is not appended to during a rewrite if the WAL needs that space", () => {
    const rewrite = { size: 160 * MIB, isPassed: false };
    const actions = [0, 64].map((wal) => planOf({ ...sizes(260, 160, { capacity: 480, wal }), rewrite }).action);
    expect(actions).toEqual(["append", "wait"]);
  });

  test("leaves the WAL the space of a backlog, or of the segments that --max-wals keeps", () => {
    expect([0, 1, 5, 11].map(walGrowthCount)).toEqual([4, 4, 4, 10]);
  });

  test("lets writes wait before their WAL takes the space of a rewrite that is due and fits", () => {
    const waits = (size: number, pending: number, wal: number) =>
      planOf(sizes(size, 100, { capacity: 500, pending, wal })).holdsPuts;
    expect([waits(300, 47, 64), waits(300, 48, 64)]).toEqual([false, true]);
    // The rewrite is not due, it does not fit, or the WAL has its own disk.
    expect([waits(0, 90, 64), waits(450, 90, 64), waits(300, 90, 0)]).toEqual([false, false, false]);
  });

  test("lets writes wait for a running rewrite, unless they take none of its space", () => {
    const waits = (size: number, isPassed: boolean, wal: number) =>
      [0, 15.9, 16.1].map((pending) =>
        planOf({
          ...sizes(300, 50, { capacity: 500, pending, wal }),
          rewrite: { size: size * MIB, isPassed },
        }).holdsPuts
      );
    expect([waits(160, true, 0), waits(160, false, 64)]).toEqual([[false, false, true], [false, false, true]]);
    expect([waits(220, true, 0), waits(160, false, 0)]).toEqual([[false, true, true], [false, false, false]]);
  });

  test("is compacted for what is sure to fit, and else for what may", () => {
    const limits = (used: number) =>
      diskUse(sizes(used, used, { capacity: 840, wal: 210 })).limits.map((size) => Math.round(size / MIB));
    expect([limits(200), limits(350)]).toEqual([[300], [300, 400]]);
  });

  test("stays full until a little more than the reserve is free", () => {
    const full = { ...INITIAL_STATE, disk: Level.FULL };
    const levels = [150.2, 151].map((capacity) => assess(sizes(140, 100, { capacity }), memory(0), full).disk);
    expect(levels).toEqual([Level.FULL, Level.LOW]);
  });
});

describe("memory", () => {
  const { OK, LOW, FULL, EXHAUSTED } = Level;

  test.each<[string, Parameters<typeof memory>[], Level[]]>([
    ["fills", [[440], [450], [599], [600], [658], [660]], [OK, LOW, LOW, FULL, FULL, EXHAUSTED]],
    ["empties with hysteresis", [[600], [575], [565], [425], [415]], [FULL, FULL, LOW, LOW, OK]],
    ["is full earlier if the keys could not be deleted", [[440, 440], [450, 450]], [LOW, FULL]],
    ["is never exhausted by a delete", [[440, 440], [880, 0], [880, 0]], [LOW, FULL, FULL]],
    ["is exhausted while the deleted keys still load", [[3850, 3850, 8000], [3950, 3950, 8000]], [FULL, EXHAUSTED]],
    ["follows its limit", [[600], [600, 0, 2400], [600, 0, 800]], [FULL, OK, EXHAUSTED]],
  ])("%s", (_name, steps, levels) => {
    let state = INITIAL_STATE;
    expect(steps.map((step) => (state = assess(sizes(0, 0), memory(...step), state)).memory)).toEqual(levels);
  });
});

test.each<[string, number, number[], number, number, boolean, number]>([
  ["nothing below 75%", 740, [1000], 110, 110, false, 0],
  ["an eighth of the history from there", 750, [1000], 110, 110, false, 80],
  ["nothing below halfway from the live keys", 890, [1000], 800, 800, false, 0],
  ["before tenants are refused", 810, [850, 970, 1000], 770, 770, false, 5],
  ["before the rest of them are", 930, [850, 970, 1000], 890, 890, false, 5],
  ["nothing because of a delete", 780, [850, 970, 1000], 600, 770, false, 0],
  ["what was deleted, once a write waits", 990, [1000], 110, 990, true, 320],
  ["nothing if the live keys alone do not fit", 1100, [1000], 1000, 1000, true, 0],
])("a compaction frees %s", (_name, used, limits, liveSize, peakSize, isAwaited, size) => {
  expect(sizeToReclaim({ used, limits }, liveSize, peakSize, isAwaited)).toBe(size);
});
