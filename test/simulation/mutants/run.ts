/**
 * Measures the search. Each mutant runs the seeds that are clean without it, until one fails; no unit test takes part.
 * A survivor either changed some run without a checker noticing, or changed none: then no run reaches it, or it is
 * equivalent. Only a reader can tell those two apart, so the score is printed both ways.
 */

import type { Feature } from "../deployment/setup.ts";
import type { SeedResult } from "../seed_result.ts";
import { runInProcesses } from "../workers.ts";
import { Random } from "../world/random.ts";
import type { Mutant } from "../worlds.ts";
import { type Area, drawMutants, mutantText } from "./draw.ts";
import { seededBugs } from "./seeded.ts";

export interface MutantOptions {
  readonly count: number;
  /** The seed of the draw. */
  readonly draw: number;
  /** For each mutant, at most. */
  readonly seedCount: number;
  readonly features: readonly Feature[];
  readonly jobs: number;
  /** Areas, or numbers of mutants, separated by commas. */
  readonly only: string | undefined;
}

type Fate = "caught" | "unnoticed" | "no effect";

/** Of the mutants that change a run. */
const CAUGHT_SHARE_MIN = 0.8;

export async function runMutants({ count, draw, seedCount, features, jobs, only }: MutantOptions): Promise<boolean> {
  const drawn = drawMutants(new Random(draw), count).map((one, i) => ({ ...one, number: i + 1 }))
    .filter(({ area, number }) => only?.split(",").some((name) => name === area.name || name === `${number}`) ?? true);
  const featuresOf = (area: Area): Feature[] => area.features.filter((feature) => features.includes(feature));
  const baselines = new Map<Area, Map<number, string>>();
  for (const area of new Set(drawn.map(({ area }) => area))) {
    baselines.set(area, await cleanRuns(featuresOf(area), seedCount, jobs));
  }
  const counts = { "caught": 0, "unnoticed": 0, "no effect": 0 };
  const waiting = drawn.values();
  await Promise.all(Array.from({ length: jobs }, async () => {
    for (const { area, mutant, number } of waiting) {
      const [fate, detail] = await fateOf(mutant, featuresOf(area), baselines.get(area)!);
      counts[fate]++;
      console.log(`${String(number).padStart(3)} ${fate.padEnd(9)} ${mutantText(mutant)}${detail}`);
    }
  }));
  const { caught, unnoticed } = counts;
  console.log(`${caught} caught of ${caught + unnoticed} that changed a run, and of ${drawn.length} in all`);
  return caught > 0 && caught >= CAUGHT_SHARE_MIN * (caught + unnoticed);
}

/** True if each seeded bug, or each of those named, fails a seed that is clean without it. */
export async function runSeededBugs({ seedCount, jobs, only }: Pick<MutantOptions, "seedCount" | "jobs" | "only">) {
  const chosen = seededBugs().filter(({ name }) => only?.split(",").includes(name) ?? true);
  const waiting = chosen.values();
  let foundCount = 0;
  await Promise.all(Array.from({ length: jobs }, async () => {
    for (const { name, features, mutant } of waiting) {
      const failure = await firstFailure(mutant, features, seedCount);
      if (failure !== undefined) foundCount++;
      console.log(failure === undefined ? `FAIL ${name}: not found in ${seedCount} seeds` : `ok   ${name}: ${failure}`);
    }
  }));
  console.log(`${foundCount} of ${chosen.length} seeded bugs found`);
  return chosen.length > 0 && foundCount === chosen.length;
}

async function firstFailure(mutant: Mutant, features: readonly Feature[], count: number): Promise<string | undefined> {
  for await (
    const { seed, violations } of runInProcesses({ kind: "deployments", features, mutant }, seedsUpTo(count), 1)
  ) {
    if (violations.length === 0) continue;
    const [original] = await Array.fromAsync(runInProcesses({ kind: "deployments", features }, [seed], 1));
    if (original.violations.length === 0) return `seed ${seed}: ${violations[0].split("\n")[0]}`;
  }
  return undefined;
}

function seedsUpTo(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1);
}

/** The trace of each clean seed, in the order of the seeds. */
async function cleanRuns(features: readonly Feature[], count: number, jobs: number): Promise<Map<number, string>> {
  const results = await Array.fromAsync(runInProcesses({ kind: "deployments", features }, seedsUpTo(count), jobs));
  const clean = results.filter(({ violations }) => violations.length === 0).sort((a, b) => a.seed - b.seed);
  console.log(`${clean.length} of ${count} seeds with ${features} are clean`);
  return new Map(clean.map((result) => [result.seed, traceOf(result)]));
}

async function fateOf(
  mutant: Mutant,
  features: readonly Feature[],
  traces: ReadonlyMap<number, string>,
): Promise<[Fate, detail: string]> {
  let changedCount = 0;
  try {
    for await (const result of runInProcesses({ kind: "deployments", features, mutant }, [...traces.keys()], 1)) {
      const [violation] = result.violations;
      if (violation !== undefined) return ["caught", `\n      seed ${result.seed}: ${violation.split("\n")[0]}`];
      if (traceOf(result) !== traces.get(result.seed)) changedCount++;
    }
  } catch (error) {
    return ["caught", `\n      ${(error as Error).message}`];
  }
  return changedCount === 0 ? ["no effect", ""] : ["unnoticed", `\n      it changed ${changedCount} runs`];
}

/** Any other order of events changes these. */
function traceOf({ simulatedMs, operationCount, coverage }: SeedResult): string {
  return JSON.stringify([simulatedMs, operationCount, [...coverage.counts]]);
}
