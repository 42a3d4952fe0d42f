/** Tests the simulation with changed sources. A change is found if it fails a seed that is clean without it. */

import { execute } from "../../processes/execute.ts";
import type { SeedResult } from "../seed_result.ts";
import { LostSeed, runInProcesses } from "../workers.ts";
import { Random } from "../world/random.ts";
import type { WorldChoice } from "../worlds.ts";
import { drawMutants, type Mutant, mutantText, probeOf } from "./draw.ts";
import { type SeededBug, seededBugs } from "./seeded.ts";

export interface Search {
  readonly worlds: readonly WorldChoice[];
  /** Seeds are taken from 1 to this. */
  readonly seedCount: number;
  readonly jobs: number;
  /** Names of seeded bugs, or areas and numbers of mutants. */
  readonly only: readonly string[] | undefined;
}

export interface Draw {
  readonly count: number;
  readonly seed: number;
  /** Seeds that one mutant runs, at most. */
  readonly triesMax: number;
}

type Fate = "caught" | "survived" | "unreached";

/** A mutant hangs if a seed takes this many times its usual CPU time, after the time that a process needs to start. */
const HANG_FACTOR = 5;
const START_MS = 10_000;
const TEST_MS_MAX = 300_000;
const PRELOAD = `${import.meta.dirname}/preload.ts`;

/**
 * True if each seeded bug is found. A bug of deployments is searched with the few features that it needs. With `seedsOf`,
 * it must be found in those seeds as they usually run, with all features of the chosen world. Otherwise a rare bug runs its
 * recorded seed first, and must also fail its test file.
 */
export async function runSeededBugs(
  { worlds, seedCount, jobs, only }: Search,
  seedsOf?: (world: WorldChoice) => readonly number[],
): Promise<boolean> {
  const chosen = seededBugs()
    .filter(({ name, world }) => worlds.some(({ kind }) => kind === world.kind) && (only?.includes(name) ?? true));
  let foundCount = 0;
  const stale: string[] = [];
  await inParallel(chosen, jobs, async (bug) => {
    const chosenWorld = worlds.find(({ kind }) => kind === bug.world.kind)!;
    const world = seedsOf === undefined && bug.world.kind === "deployments" ? bug.world : chosenWorld;
    const { name } = bug;
    const rare = seedsOf === undefined ? bug.rare : undefined;
    const seeds = seedsOf?.(world) ?? seedsUpTo(seedCount);
    const report = (failure: string | undefined, searched: string): boolean => {
      console.log(`${failure === undefined ? "FAIL" : "ok  "} ${name}: ${failure ?? `not found in ${searched}`}`);
      return failure !== undefined;
    };
    const recorded = rare && await firstFailure({ ...bug, world }, [rare.seed]);
    if (rare !== undefined && recorded === undefined) {
      stale.push(name);
      console.log(`STALE ${name}: seed ${rare.seed} no longer finds it; searching for another`);
    }
    const isFoundBySeed = report(recorded ?? await firstFailure({ ...bug, world }, seeds), `${seeds.length} seeds`);
    const isFoundByTest = rare === undefined || report(await failedTest(name, rare.testFile), rare.testFile);
    if (isFoundBySeed && isFoundByTest) foundCount++;
  });
  const expectedCount = only?.length ?? chosen.length;
  if (stale.length > 0) console.log(`record new seeds in test/simulation/mutants/rare_bugs.ts for ${stale.join(", ")}`);
  console.log(`${foundCount} of ${expectedCount} seeded bugs found`);
  return foundCount > 0 && foundCount === expectedCount;
}

/** A seed that hangs only with the bug has found it too. */
async function firstFailure({ world, changes }: SeededBug, seeds: readonly number[]): Promise<string | undefined> {
  const isCleanWithoutBug = async (seed: number): Promise<boolean> =>
    (await Array.fromAsync(runInProcesses(world, [seed], 1)))[0].violations.length === 0;
  try {
    for await (const result of runInProcesses({ ...world, changes }, seeds, 1)) {
      if (result.violations.length > 0 && await isCleanWithoutBug(result.seed)) return failureText(result);
    }
  } catch (error) {
    if (error instanceof LostSeed && await isCleanWithoutBug(error.seed)) return error.message;
    throw error;
  }
  return undefined;
}

/** Names the first test of the file that fails with this bug. The other tiers show that it passes without the bug. */
async function failedTest(name: string, testFile: string): Promise<string | undefined> {
  const args = ["test", "--bail", "--timeout", `${TEST_MS_MAX}`, "--preload", PRELOAD, `./${testFile}`];
  const options = { environment: { KEELSON_SEEDED_BUG: name }, timeoutMs: 2 * TEST_MS_MAX };
  const { stderr } = await execute(process.execPath, args, options);
  const test = /^\(fail\) (.*)/m.exec(stderr)?.[1];
  return test && `${testFile}: ${test}`;
}

/**
 * Prints how many of the drawn mutants are caught. The seeds first run once, with the probes of all mutants. Each mutant
 * then runs those in which it changes the most decisions.
 *
 * A draw of a few dozen is too small for a pass mark. So this is false only if the measurement is not valid: a seed
 * fails without a mutant, or none is caught.
 */
export async function runMutants({ worlds, seedCount, jobs, only }: Search, draw: Draw): Promise<boolean> {
  const drawn = drawMutants(new Random(draw.seed), draw.count).map((mutant, i) => ({ mutant, number: i + 1 }))
    .filter(({ mutant, number }) => only?.some((name) => name === mutant.area.name || name === `${number}`) ?? true);
  const fates: { area: string; fate: Fate }[] = [];
  let isValid = true;
  for (const world of worlds) {
    const own = drawn.filter(({ mutant }) => mutant.area.world === world.kind);
    if (own.length === 0) continue;
    const changes = own.flatMap(({ mutant, number }) => probeOf(mutant, number));
    const runs = await Array.fromAsync(runInProcesses({ ...world, changes }, seedsUpTo(seedCount), jobs));
    const clean = runs.filter(({ violations }) => violations.length === 0);
    for (const run of runs) if (!clean.includes(run)) console.log(`FAIL without a mutant: ${failureText(run)}`);
    isValid &&= clean.length === runs.length;
    await inParallel(own, jobs, async ({ mutant, number }) => {
      const countIn = ({ probeCounts }: SeedResult): number => probeCounts![number] ?? 0;
      const reaching = clean.filter((run) => countIn(run) > 0 || mutant.kind === "limit")
        .sort((a, b) => countIn(b) - countIn(a) || a.seed - b.seed);
      const [fate, detail] = await fateOf(mutant, world, reaching.slice(0, draw.triesMax));
      fates.push({ area: mutant.area.name, fate });
      console.log(`${String(number).padStart(3)} ${fate.padEnd(9)} ${mutantText(mutant)}`);
      if (fate !== "unreached") console.log(`      ${reaching.length} of ${clean.length} seeds apply; ${detail}`);
    });
  }
  for (const [name, own] of [...Map.groupBy(fates, ({ area }) => area), ["all", fates] as const]) {
    const countOf = (wanted: Fate): number => own.filter(({ fate }) => fate === wanted).length;
    const missed = `${countOf("survived")} survived, ${countOf("unreached")} unreached`;
    console.log(`${name}: ${countOf("caught")} caught of ${own.length} (${missed})`);
  }
  return isValid && fates.some(({ fate }) => fate === "caught");
}

async function fateOf(mutant: Mutant, world: WorldChoice, runs: readonly SeedResult[]): Promise<[Fate, string]> {
  if (runs.length === 0) return ["unreached", ""];
  const { file, position, before, after } = mutant;
  const changed = { ...world, changes: [{ file, position, before, after }] };
  const seedMsMax = START_MS + HANG_FACTOR * Math.max(...runs.map(({ processorMs }) => processorMs));
  let changedCount = 0;
  try {
    for await (const result of runInProcesses(changed, runs.map(({ seed }) => seed), 1, false, seedMsMax)) {
      if (result.violations.length > 0) return ["caught", failureText(result)];
      if (traceOf(result) !== traceOf(runs.find(({ seed }) => seed === result.seed)!)) changedCount++;
    }
  } catch (error) {
    return ["caught", (error as Error).message];
  }
  return ["survived", `${changedCount} of the ${runs.length} that it ran took another course`];
}

/** Any other order of events changes these. */
function traceOf({ simulatedMs, operationCount, coverage }: SeedResult): string {
  return JSON.stringify([simulatedMs, operationCount, [...coverage.counts]]);
}

function failureText({ seed, violations }: SeedResult): string {
  return `seed ${seed}: ${violations[0].split("\n")[0].slice(0, 200)}`;
}

function seedsUpTo(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1);
}

async function inParallel<Item>(
  items: readonly Item[],
  jobs: number,
  run: (item: Item) => Promise<void>,
): Promise<void> {
  const waiting = items.values();
  await Promise.all(Array.from({ length: jobs }, async () => {
    for (const item of waiting) await run(item);
  }));
}
