import { expect, test } from "bun:test";
import { expectedFailureOf } from "../harness/known_faults.ts";
import { checkCeilings, expectedFailuresIn } from "./expected_failures.ts";
import { Coverage } from "./world/coverage.ts";

const TITLE = "A member takes another's entry of the list";

test("an expected failure may reach its ceiling, but not exceed it", () => {
  const coverage = new Coverage();
  coverage.count("starts");
  coverage.count(expectedFailureOf(TITLE));
  const metBy = (seedCount: number) => Array(seedCount).fill(coverage).flatMap(expectedFailuresIn);
  expect(checkCeilings(metBy(30), 200)).toEqual([]);
  expect(checkCeilings(metBy(31), 200)).toEqual([`met too often: "${TITLE}" in 31 of 200 seeds, at most 30`]);
  expect(checkCeilings(metBy(11), 15)).toEqual([]);
});

test("an expected failure without a ceiling is not tolerated", () => {
  expect(checkCeilings(["Logouts"], 100)).toEqual([`met too often: "Logouts" in 1 of 100 seeds, at most 0`]);
});
