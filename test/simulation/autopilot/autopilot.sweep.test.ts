import { expect, test } from "bun:test";
import { FAULTS } from "./operator.ts";
import { runSeed, runSeeds } from "./run.ts";

const ACTIONS = "propose promise withdraw found apply join hold set_aside add_learner promote remove update transfer"
  .split(
    " ",
  );

test("through 1,000 wipes, moves and resizes the autopilot breaks no rule, and recovers or says why it cannot", () => {
  const { failures, counts } = runSeeds(1, 120);
  expect(failures).toEqual([]);
  expect(counts.get("wipe")! + counts.get("move")! + counts.get("resize")!).toBeGreaterThanOrEqual(1000);
  expect([...FAULTS, ...ACTIONS, "kill after an action", "recovered", "refused"].filter((name) => !counts.has(name)))
    .toEqual([]);
});

test("a seed always gives the same story", () => {
  expect(runSeed(7).story).toEqual(runSeed(7).story);
});
