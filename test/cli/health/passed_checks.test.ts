import { expect, test } from "bun:test";
import { condition, conditionOf } from "../../../src/base/conditions/condition.ts";
import { foldPassedChecks } from "../../../src/cli/health/passed_checks.ts";
import { about } from "../../../src/cluster/membership/mod.ts";

const DISK = condition("DISK_SUFFICES", { neededBytes: 1, availableBytes: 2 });
const CPU = condition("MAIN_THREAD_FREE", { percent: 1, averagePercent: 1 });
const STARVED = condition("MAIN_THREAD_STARVED", { percent: 1, averagePercent: 1, waitPercent: 90 });

test("members share a line only for the checks that each of them has passed", () => {
  const findings = [
    ...about("m1", [DISK, CPU]),
    ...about("m2", [DISK, STARVED]),
    ...about("m3", [DISK, CPU]),
    ...about("m4", [CPU]),
  ];
  expect(foldPassedChecks(findings).map(({ severity, about, text }) => [severity, about, text])).toEqual([
    ["warning", "m2", STARVED.text],
    ["fine", "m1, m3", "passed the checks of disk space, CPU load"],
    ["fine", "m2", "passed the checks of disk space"],
    ["fine", "m4", "passed the checks of CPU load"],
  ]);
});

test("a harmless condition that is no routine check keeps its line", () => {
  const findings = about("history", [conditionOf("COMPACTED_BY_KUBERNETES")]);
  expect(foldPassedChecks(findings)).toEqual(findings);
});
