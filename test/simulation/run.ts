/** Many seeds: what failed, how fast it went, and how much was met. */

import { FEATURES } from "./deployment/setup.ts";
import { checkCeilings, expectedFailuresIn } from "./expected_failures.ts";
import { checkMinimums } from "./minimums.ts";
import { runInProcesses } from "./workers.ts";
import { Coverage } from "./world/coverage.ts";
import type { WorldChoice } from "./worlds.ts";

export interface RunOptions {
  readonly world: WorldChoice;
  readonly seeds: readonly number[];
  /** Processes that run them. */
  readonly jobs: number;
  /** Stop at the first seed that fails. */
  readonly stopsAtFailure: boolean;
}

/** Violations of one seed that are printed; the story has all. */
const VIOLATIONS_PRINTED_MAX = 3;
const FAILURES_REPEATED_MAX = 20;

/** True if every seed is clean, no expected failure exceeds its ceiling, and the seeds have met their minimums. */
export async function runSeeds({ world, seeds, jobs, stopsAtFailure }: RunOptions): Promise<boolean> {
  const coverage = new Coverage();
  const failures: string[] = [];
  const expectedFailures: string[] = [];
  const sums = { seedCount: 0, operationCount: 0, faultCount: 0, simulatedMs: 0, processorMs: 0 };
  const startMs = performance.now();
  for await (const result of runInProcesses(world, seeds, jobs)) {
    sums.seedCount++;
    for (const name of ["operationCount", "faultCount", "simulatedMs", "processorMs"] as const) {
      sums[name] += result[name];
    }
    coverage.add(result.coverage);
    expectedFailures.push(...expectedFailuresIn(result.coverage));
    if (result.violations.length === 0) continue;
    const failure = [
      `seed ${result.seed} failed; to see its story: npm run sim -- ${flagsOf(world)} --seed ${result.seed} --story`,
      ...result.violations.slice(0, VIOLATIONS_PRINTED_MAX).map((violation) => `  ${violation}`),
    ].join("\n");
    console.log(failure);
    failures.push(failure);
    if (stopsAtFailure) break;
  }
  const missing = stopsAtFailure ? [] : checkMinimums(world, coverage, sums.seedCount);
  if (!stopsAtFailure) {
    failures.push(...checkCeilings(expectedFailures, sums.seedCount));
    for (const [name, count] of [...coverage.counts].sort(([a], [b]) => a < b ? -1 : 1)) {
      console.log(`${String(count).padStart(10)}  ${name}`);
    }
    for (const text of missing) console.log(`met too seldom: ${text}`);
    // Once more, below the long list, where a reader looks first.
    for (const failure of failures.slice(0, FAILURES_REPEATED_MAX)) console.log(failure);
  }
  console.log(
    `${sums.seedCount} seeds of ${world.kind}, ${sums.operationCount} operations, ${sums.faultCount} faults, ` +
      `${(sums.simulatedMs / 3_600_000).toFixed(1)} simulated hours: ${failures.length} failed, ` +
      `${missing.length} kinds met too seldom; ${((performance.now() - startMs) / 1000).toFixed(1)} s, ` +
      `${(sums.processorMs / 1000).toFixed(1)} s of CPU time`,
  );
  return failures.length === 0 && missing.length === 0;
}

/** The flags that choose this world again. */
function flagsOf(world: WorldChoice): string {
  if (world.kind === "members" && world.lives !== undefined) return `--world members --lives ${world.lives}`;
  const isLimited = world.kind === "deployments" && world.features.length < Object.keys(FEATURES).length;
  return `--world ${world.kind}${isLimited ? ` --features ${world.features}` : ""}`;
}
