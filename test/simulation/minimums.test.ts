import { expect, test } from "bun:test";
import { type Feature, FEATURES } from "./deployment/setup.ts";
import { checkMinimums } from "./minimums.ts";
import { Coverage } from "./world/coverage.ts";

test("what a hundred seeds never met is told", () => {
  expect(checkMinimums({ kind: "members" }, new Coverage(), 100))
    .toContain("members that joined: 0, at least 35 in 100 seeds");
});

test("few seeds are not expected to meet everything", () => {
  expect(checkMinimums({ kind: "members" }, new Coverage(), 99)).toEqual([]);
});

test("deployments must meet holds, unless features are left out", () => {
  const missingWith = (features: Feature[]) => checkMinimums({ kind: "deployments", features }, new Coverage(), 50);
  expect(missingWith(Object.keys(FEATURES) as Feature[]))
    .toContain("holds tested in isolation: 0, at least 1 in 50 seeds");
  expect(missingWith(["quota"])).toEqual([]);
});
