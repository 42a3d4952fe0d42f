import { expect, test } from "bun:test";
import { expectedFailureOf } from "../harness/known_limits.ts";
import { checkCeilings, EXPECTED_FAILURES, expectedFailureName, expectedFailuresIn } from "./expected_failures.ts";
import { Coverage } from "./world/coverage.ts";

const TITLE = "A write times out although its member is healthy";

test.each(Object.keys(EXPECTED_FAILURES))("the manual states the limit %j", (title) => {
  expect(expectedFailureOf(title)).toBe(expectedFailureName(title as typeof TITLE));
});

test("an expected failure may reach its ceiling, but not exceed it", () => {
  const coverage = new Coverage();
  coverage.count("starts");
  coverage.count(`a call failed because of an ${expectedFailureName(TITLE)}`);
  const metBy = (seedCount: number) => Array(seedCount).fill(coverage).flatMap(expectedFailuresIn);
  expect(checkCeilings(metBy(10), 200)).toEqual([]);
  expect(checkCeilings(metBy(11), 200)).toEqual([`met too often: "${TITLE}" in 11 of 200 seeds, at most 10`]);
  expect(checkCeilings(metBy(11), 15)).toEqual([]);
});

test("an expected failure without a ceiling is not tolerated", () => {
  expect(checkCeilings(["Logouts"], 100)).toEqual([`met too often: "Logouts" in 1 of 100 seeds, at most 0`]);
});
