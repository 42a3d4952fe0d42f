import { expect, test } from "bun:test";
import { oldestNeeded } from "../../../src/backup/archiver/retention.ts";

test.each<[string, number[], number | undefined]>([
  ["regular bases", [0, 10, 20, 30, 40], 10],
  ["frequent bases", [0, 5, 10, 15, 20, 25, 30, 35], 5],
  ["a clock that is ahead", [0, 10, 20, 9000], undefined],
  ["a clock that stays ahead", [0, 10, 20, 9000, 9010, 9020], 10],
  ["a clock that was ahead", [0, 10, 9000, 21, 31], undefined],
  ["a clock that was behind", [9000, 9010, 0, 9011, 9021], undefined],
  ["a member that runs rarely", [0, 100, 200, 300, 400, 500], 200],
])("a retention of three intervals, with %s", (_, times, oldest) => {
  expect(oldestNeeded(times.map((ms) => ({ ms })), { retentionMs: 30, baseIntervalMs: 10 })?.ms).toBe(oldest);
});
