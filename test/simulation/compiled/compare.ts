/** Runs seeds from the sources under the JIT compiler and in a compiled worker, and compares all that they report. */

import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { SeedResult } from "../seed_result.ts";
import { LostSeed, runInProcesses } from "../workers.ts";
import type { CompiledWorld } from "../worlds.ts";

export interface Comparison {
  /** Of the seeds that were equal. */
  readonly lineCount: number;
  /** One text for each seed that differs. */
  readonly differences: readonly string[];
  /** The seed at which the compiled worker hung or crashed. That ends the comparison. */
  readonly lostSeed?: LostSeed;
}

/** Replaces `folder`, and leaves in it both records of each seed that differs. */
export async function compareSeeds(
  { executable, ...world }: CompiledWorld,
  seeds: readonly number[],
  jobs: number,
  folder: string,
): Promise<Comparison> {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const pathOf = (seed: number, compilation: string): string => join(folder, `${seed}.${compilation}.txt`);
  // Hundreds of stories would not fit into memory.
  for await (const result of runInProcesses(world, seeds, jobs, true)) {
    if (result.story.length === 0) throw new Error(`seed ${result.seed} of ${world.kind} has no story to compare`);
    writeFileSync(pathOf(result.seed, "jit"), recordOf(result));
  }
  const differences: string[] = [];
  let lineCount = 0;
  try {
    for await (const result of runInProcesses({ ...world, executable }, seeds, jobs, true)) {
      const jitPath = pathOf(result.seed, "jit");
      const aotPath = pathOf(result.seed, "aot");
      const jit = readFileSync(jitPath, "utf8");
      const aot = recordOf(result);
      if (jit === aot) {
        lineCount += result.story.length;
        rmSync(jitPath);
      } else {
        writeFileSync(aotPath, aot);
        differences.push(`seed ${result.seed} differs ${firstDifference(jit, aot)}\n  diff ${jitPath} ${aotPath}`);
      }
    }
  } catch (error) {
    if (!(error instanceof LostSeed)) throw error;
    return { lineCount, differences, lostSeed: error };
  }
  return { lineCount, differences };
}

/** Everything that a seed determines. Stack traces are left out, because their paths and frames depend on the build. */
function recordOf({ story, violations, coverage, simulatedMs, operationCount, faultCount }: SeedResult): string {
  const counts = [...coverage.counts].map(([name, count]) => `${count}  ${name}`);
  const summary = `${simulatedMs} simulated ms, ${operationCount} operations, ${faultCount} faults`;
  return [...story, ...violations, ...counts, summary].join("\n").replace(/\n +at .*/g, "");
}

function firstDifference(jit: string, aot: string): string {
  const jitLines = jit.split("\n");
  const aotLines = aot.split("\n");
  let i = 0;
  while (i < jitLines.length && jitLines[i] === aotLines[i]) i++;
  return `in line ${i + 1}\n  JIT: ${jitLines[i] ?? "(the end)"}\n  AOT: ${aotLines[i] ?? "(the end)"}`;
}
