import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Coverage } from "./coverage.ts";
import { EVENTS } from "./events/mod.ts";
import { differences } from "./events/prefixes.ts";
import { Errors } from "./invariants/errors.ts";
import { defectOf } from "./invariants/healing.ts";
import { KEPT, planOfKept } from "./kept.ts";
import { MetPairs, pairsOf, possiblePairs } from "./pairs.ts";
import { planOf, stepNumbersOf, withSteps } from "./plan.ts";
import { chooseSetup, setupOf } from "./setup.ts";
import { shrink } from "./shrink.ts";
import { flagsOf } from "./site/flags.ts";
import { type Sample, trendsOf } from "./soak.ts";
import { CRASH, Story } from "./story.ts";
import type { View } from "./workload.ts";

const PLANS = Array.from({ length: 60 }, (_, seed) => planOf(seed));

test("a seed always gives the same plan, and removing steps leaves the others as they are", () => {
  const plan = planOf(7);
  const shorter = withSteps(plan, [2, 9]);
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

test("one kept life mixes the two kinds of build, and compares their hashes after each episode", () => {
  const mixed = KEPT.map((kept) => planOfKept(kept).setup.features).filter((features) => features.has("JIT members"));
  expect(mixed).toHaveLength(1);
  expect(mixed[0]).not.toContain("no locks");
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
  const directory = mkdtempSync(join(tmpdir(), "keelson-pairs-"));
  const path = join(directory, "pairs.txt");
  try {
    const possible = possiblePairs();
    const setup = setupOf(new Set(["1 member", "small values"]), 1, 0.5);
    const met = pairsOf([{ name: "wipe", size: 3, beganMs: 0, endedMs: 2 }, {
      name: "kill",
      size: undefined,
      beganMs: 1,
      endedMs: 3,
    }], setup);
    expect(met).toEqual(["kill + wipe", "wipe with 3 members", "wipe with small values", "kill with small values"]);
    expect(possible.has("etcd swap + secret rotation")).toBe(false);
    expect(possible.has("recover + resize")).toBe(false);
    expect(possible.has("partition with 1 member")).toBe(false);
    new MetPairs(path).add([...possible].filter((pair) => pair !== met[0] && pair !== met[1]));
    expect(new MetPairs(path).report().split("\n").slice(1)).toEqual(["  kill + wipe", "  wipe with 3 members"]);
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test("events meet only if they overlap", () => {
  const setup = setupOf(new Set(["small values"]), 1, 0.5);
  const periods = [["kill", 0, 2], ["pause", 2, 9], ["wipe", 4, 5]] as const;
  const occurrences = periods.map(([name, beganMs, endedMs]) => ({ name, size: 1, beganMs, endedMs }));
  expect(pairsOf(occurrences, setup).filter((pair) => pair.includes(" + "))).toEqual(["pause + wipe"]);
});

test("half of the seeds have no locks, and a seed can be made to have them", () => {
  const seeds = Array.from({ length: 400 }, (_, seed) => seed);
  const unlocked = seeds.filter((seed) => chooseSetup(seed).features.has("no locks"));
  expect(unlocked.length / seeds.length).toBeCloseTo(0.5, 1);
  expect(planOf(unlocked[0]!, ["no locks"]).setup.features).not.toContain("no locks");
});

test("a life with the packaged defaults compacts by itself, and has no tuning", () => {
  const setups = PLANS.map(({ setup }) => setup).filter(({ features }) => features.has("packaged defaults"));
  const flags = setups.map((setup) => flagsOf(setup, "keelson", "db-0").join(" "));
  expect(flags).not.toBeEmpty();
  expect(flags.filter((line) => !line.includes("--quota-auto-compaction=true"))).toEqual([]);
  expect(flags.filter((line) => /--data-dir|127\.0\.0\.1|--snapshot-count|--value-cache/.test(line))).toEqual([]);
});

test("a life that is judged for safety counts only losses and crashes", () => {
  const kindsOf = (isSafetyOnly: boolean) => {
    const story = new Story("/dev/null");
    if (isSafetyOnly) story.judgeSafetyOnly();
    story.violate(1, "loss", "");
    story.violate(2, "refusal", "");
    story.violate(3, CRASH, "");
    return story.violations.map(({ kind }) => kind);
  };
  expect([kindsOf(true), kindsOf(false)]).toEqual([["loss", CRASH], ["loss", "refusal", CRASH]]);
});

/** The cluster is whole from second 10 to 30. Times are in seconds. */
test.each([
  ["any error in a whole cluster", { text: "unavailable", began: 11, failed: 11, starved: 0 }, "violation"],
  [
    "a timeout in a whole cluster",
    { text: "context deadline exceeded", began: 11, failed: 16, starved: 0 },
    "violation",
  ],
  [
    "a timeout of a starved member",
    { text: "context deadline exceeded", began: 11, failed: 16, starved: 12 },
    "excused",
  ],
  ["another error of a starved member", { text: "unavailable", began: 11, failed: 16, starved: 12 }, "violation"],
  ["an election long after starvation", { text: "leader changed", began: 20, failed: 20, starved: 12 }, "violation"],
  ["a request from before", { text: "unavailable", began: 9, failed: 11, starved: 0 }, "ignored"],
  ["a request that a fault has met", { text: "unavailable", began: 29, failed: 31, starved: 0 }, "ignored"],
  ["an exception during a fault", { text: "Out of bounds access", began: 29, failed: 31, starved: 0 }, "violation"],
])("%s is judged", (_what, { text, began, failed, starved }, verdict) => {
  let now = 10;
  const story = new Story("/dev/null");
  const errors = new Errors(story, () => starved * 1000, () => now * 1000);
  errors.forbid();
  now = failed;
  if (now > 30) errors.allow();
  errors.judge("a request", { text, ageMs: (failed - began) * 1000 });
  expect(story.violations.length > 0 ? "violation" : errors.excusedCount > 0 ? "excused" : "ignored").toBe(verdict);
});

test("the life chosen for a missing pair is one episode of its seed's plan, and a pair is not tried for ever", () => {
  const coverage = new Coverage(1);
  const missing = new Set(["pause + wipe"]);
  const { plan, pairs } = coverage.choose(missing)!;
  expect(pairs).toEqual(missing);
  expect(plan.setup.features).toContain("no locks");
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
