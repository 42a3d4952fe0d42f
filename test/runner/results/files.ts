/**
 * Each run is kept in `.ci/results/TIER/JOB/START.json`. The files are committed, so that jobs can run on different
 * machines. No two runs share a file, so the results of those machines can be merged by copying them.
 */
import { execFileSync } from "node:child_process";
import { existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import * as v from "valibot";
import { PROJECT_DIRECTORY } from "../cache.ts";
import { type Job, openFailuresOf, type Run, type Tier, TIERS } from "./runs.ts";

const SCRIPTS = join(PROJECT_DIRECTORY, ".ci");
const RESULTS = join(SCRIPTS, "results");
const EXTENSION = ".json";

const STORED_RUN = v.strictObject({
  verdict: v.picklist(["passed", "failed"]),
  sources: v.string(),
  commit: v.string(),
  seed: v.number(),
  explanation: v.optional(v.string()),
});

/** The jobs that the scripts list, and those that are gone but have left an open failure. */
export function readJobs(): Job[] {
  return (Object.keys(TIERS) as Tier[]).flatMap((tier) => {
    const listed = execFileSync("bash", [join(SCRIPTS, tier), "--list"], { encoding: "utf8" }).trim().split("\n");
    const recorded = globSync(`results/${tier}/*`, { cwd: SCRIPTS }).map((path) => path.split("/")[2]);
    return [...new Set([...listed, ...recorded])].map((name) => readJob(tier, name))
      .filter((job) => listed.includes(job.name) || openFailuresOf(job).length > 0);
  });
}

export function readJob(tier: Tier, name: string): Job {
  const paths = globSync(`results/${tier}/${name}/*${EXTENSION}`, { cwd: SCRIPTS }).sort();
  return { tier, name, runs: paths.map((path) => readRun(path.slice("results/".length, -EXTENSION.length))!) };
}

/** Undefined if there is no such run. */
export function readRun(id: string): Run | undefined {
  const path = pathOf(id);
  if (!existsSync(path)) return undefined;
  try {
    return { id, ...v.parse(STORED_RUN, JSON.parse(readFileSync(path, "utf8"))) };
  } catch (error) {
    throw new Error(`cannot read ${path}: ${(error as Error).message}`);
  }
}

export function writeRun({ id, ...stored }: Run): void {
  mkdirSync(dirname(pathOf(id)), { recursive: true });
  writeFileSync(pathOf(id), `${JSON.stringify(stored, undefined, 2)}\n`);
}

export function removeRun({ id }: Run): void {
  rmSync(pathOf(id));
}

function pathOf(id: string): string {
  return join(RESULTS, `${id}${EXTENSION}`);
}
