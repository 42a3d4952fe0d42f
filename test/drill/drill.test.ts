import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Coverage } from "./coverage.ts";
import { EVENTS } from "./events/mod.ts";
import { differences } from "./events/prefixes.ts";
import { defectOf } from "./invariants/healing.ts";
import { KEPT, planOfKept } from "./kept.ts";
import { MetPairs, pairsOf, possiblePairs } from "./pairs.ts";
import { planOf, stepNumbersOf, withSteps } from "./plan.ts";
import { setupOf } from "./setup.ts";
import { shrink } from "./shrink.ts";
import { type Sample, trendsOf } from "./soak.ts";
import type { View } from "./workload.ts";

const PLANS = Array.from({ length: 60 }, (_, seed) => planOf(seed));

test("a seed always gives the same plan, and removing steps leaves the others as they are", () => {
  const plan = planOf(7), shorter = withSteps(plan, [2, 9]);
  expect(planOf(7)).toEqual(plan);
  expect(stepNumbersOf(shorter)).toEqual([2, 9]);
  expect(shorter.episodes.flat()).toEqual([plan.episodes.flat()[1]!, plan.episodes.flat()[8]!]);
});

test("each kept life still has the events that it was kept for", () => {
  for (const kept of KEPT) {
    const steps = planOfKept(kept).episodes.flat().map(({ number, event }) => [number, event.name]);
    expect({ seed: kept.seed, steps: Object.fromEntries(steps) }).toEqual({ seed: kept.seed, steps: kept.steps });
  }
});

test("seeds choose every event, and only in setups that allow it", () => {
  const steps = PLANS.flatMap(({ setup, episodes }) => episodes.flat().map(({ event }) => ({ event, setup })));
  expect(new Set(steps.map(({ event }) => event.name)).size).toBe(EVENTS.length);
  expect(steps.filter(({ event, setup }) => event.isPossible?.(setup) === false)).toEqual([]);
});

test("in every setup the data fits the quota with a rollback and its undo, and a value fits the history", () => {
  for (const { setup } of PLANS) {
    expect(setup.liveSize + 3 * setup.historySize).toBeLessThan(setup.quotaSize);
    expect(setup.valueSizeMax).toBeLessThan(setup.historySize);
  }
});

test("shrinking keeps exactly the steps that a failure needs", async () => {
  const steps = Array.from({ length: 21 }, (_, i) => i + 1);
  const fails = (kept: readonly number[]) => Promise.resolve([4, 5, 19].every((step) => kept.includes(step)));
  expect(await shrink(steps, fails, () => false)).toEqual([4, 5, 19]);
  expect(await shrink(steps, fails, () => true)).toEqual(steps);
  expect(await shrink(steps, () => Promise.resolve(true), () => false)).toEqual([]);
});

test("pairs that were met are kept across runs, and impossible ones are not missed", () => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-pairs-")), path = join(directory, "pairs.txt");
  try {
    const possible = possiblePairs(), setup = setupOf(new Set(["1 member", "small values"]), 1, 0.5);
    const met = pairsOf([{ name: "wipe", size: 3 }, { name: "kill", size: undefined }], setup);
    expect(met).toEqual(["kill + wipe", "wipe with 3 members", "wipe with small values", "kill with small values"]);
    expect(possible.has("etcd swap + secret rotation")).toBe(false);
    expect(possible.has("partition with 1 member")).toBe(false);
    new MetPairs(path).add([...possible].filter((pair) => pair !== met[0] && pair !== met[1]));
    expect(new MetPairs(path).report().split("\n").slice(1)).toEqual(["  kill + wipe", "  wipe with 3 members"]);
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test("the life chosen for a missing pair is one episode of its seed's plan, and a pair is not tried for ever", () => {
  const coverage = new Coverage(1), missing = new Set(["pause + wipe"]);
  const { plan, pairs } = coverage.choose(missing)!;
  expect(pairs).toEqual(missing);
  expect(plan).toEqual(withSteps(planOf(plan.seed), stepNumbersOf(plan)));
  expect(plan.episodes.map((steps) => steps.map(({ event }) => event.name))).toEqual([
    expect.arrayContaining(["pause", "wipe"]),
  ]);
  const seeds = Array.from({ length: 4 }, () => coverage.choose(missing)?.plan.seed);
  expect(new Set([plan.seed, ...seeds]).size).toBe(5);
  expect(seeds.at(-1)).toBeUndefined();
});

test("a cluster is whole only if every member serves, as a voter of the same cluster", () => {
  const view = { clusterId: "1", voters: ["a", "b"], learners: 0, alarms: [] };
  const defectWith = (change: Partial<View>) =>
    defectOf(["a", "b"], [{ name: "a", ...view }, { name: "b", ...view, ...change }]);
  expect(defectWith({})).toBeUndefined();
  expect(defectWith({ name: "c" })).toBe("b does not run");
  expect(defectWith({ error: "no leader" })).toBe("b does not serve: no leader");
  expect(defectWith({ voters: ["b"] })).toBe("b has the voters b and 0 learners");
  expect(defectWith({ clusterId: "2" })).toBe("two clusters serve");
});

test("two states differ in changed, missing and extra keys, unless a late write explains it", () => {
  const a = { revision: 1, values: { same: 1, changed: 1, missing: 1, late: 1 }, doubtful: [] };
  const b = { revision: 2, values: { same: 1, changed: 2, extra: 1, late: 2 }, doubtful: ["late"] };
  expect(differences(a, b)).toEqual(["changed", "missing", "extra"]);
});

test("the soak reports steady growth, but not growth in the first quarter or a spike", () => {
  const grown = (descriptors: (i: number) => number) =>
    trendsOf(Array.from({ length: 100 }, (_, i) => ({ descriptors: descriptors(i) }) as Sample))
      .filter(({ hasGrown }) => hasGrown).map(({ measure }) => measure);
  expect(grown((i) => 40 + i)).toEqual(["descriptors"]);
  expect(grown((i) => Math.min(40 + 10 * i, 250))).toEqual([]);
  expect(grown((i) => i === 90 ? 1000 : 40)).toEqual([]);
});
