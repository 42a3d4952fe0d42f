import { expect, test } from "bun:test";
import type { SeedResult } from "../seed_result.ts";
import { runInProcesses } from "../workers.ts";

/** Only for what never ends: all time in here is simulated. */
const TIMEOUT_MS = 600_000;

/** In a process of their own, since simulated members have other limits than those of other tests. */
async function run(seeds: readonly number[], tellsStory: boolean): Promise<SeedResult[]> {
  const results: SeedResult[] = [];
  for await (const result of runInProcesses({ kind: "members" }, seeds, 1, tellsStory)) results.push(result);
  return results;
}

test("a seed lives through the same story every time, whatever ran before it", async () => {
  const [first, , second] = await run([42, 43, 42], true);
  expect(first.story.length).toBeGreaterThan(1000);
  expect(second.story.join("\n")).toBe(first.story.join("\n"));
  expect(second.coverage.counts).toEqual(first.coverage.counts);
}, TIMEOUT_MS);

test("telling the story changes nothing in it, and a seed is clean", async () => {
  const [told] = await run([44], true);
  const [untold] = await run([44], false);
  expect(untold.story).toEqual([]);
  expect(untold.coverage.counts).toEqual(told.coverage.counts);
  expect(untold.violations).toEqual([]);
}, TIMEOUT_MS);
