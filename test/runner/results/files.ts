/**
 * The results are kept in `.ci/results/TIER/JOB.jsonl`, one run a line. They are committed, so that jobs can run on
 * different machines. Each job has a file of its own, so that their commits do not conflict.
 */
import { execFileSync } from "node:child_process";
import { existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import * as v from "valibot";
import { PROJECT_DIRECTORY } from "../cache.ts";
import { type Job, openFailuresOf, type Run, type Tier, TIERS } from "./runs.ts";

const SCRIPTS = join(PROJECT_DIRECTORY, ".ci");
const RESULTS = join(SCRIPTS, "results");

const RUN = v.strictObject({
  verdict: v.picklist(["passed", "failed"]),
  sources: v.string(),
  commit: v.string(),
  seed: v.number(),
  date: v.string(),
  explanation: v.optional(v.string()),
});

/** The jobs that the scripts list, and those that are gone but have left an open failure. */
export function readJobs(): Job[] {
  return (Object.keys(TIERS) as Tier[]).flatMap((tier) => {
    const listed = listedIn(tier);
    const recorded = globSync(`${tier}/*.jsonl`, { cwd: RESULTS }).map((path) => basename(path, ".jsonl"));
    return [...new Set([...listed, ...recorded])].map((name) => ({ tier, name, runs: readRuns(tier, name) }))
      .filter((job) => listed.includes(job.name) || openFailuresOf(job).length > 0);
  });
}

/** Reads only the file of the job `TIER/NAME`. Undefined if there is no such job. */
export function readJob(id: string): Job | undefined {
  const tier = (Object.keys(TIERS) as Tier[]).find((known) => id.startsWith(`${known}/`));
  if (tier === undefined) return undefined;
  const name = id.slice(tier.length + 1);
  const isKnown = listedIn(tier).includes(name) || existsSync(pathOf(tier, name));
  return isKnown ? { tier, name, runs: readRuns(tier, name) } : undefined;
}

export function writeJob({ tier, name, runs }: Job): void {
  const path = pathOf(tier, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, runs.map((run) => `${JSON.stringify(run)}\n`).join(""));
}

function listedIn(tier: Tier): string[] {
  return execFileSync("bash", [join(SCRIPTS, tier), "--list"], { encoding: "utf8" }).trim().split("\n");
}

function readRuns(tier: Tier, name: string): Run[] {
  const path = pathOf(tier, name);
  if (!existsSync(path)) return [];
  try {
    return readFileSync(path, "utf8").split("\n").filter((line) => line.trim() !== "")
      .map((line) => v.parse(RUN, JSON.parse(line)));
  } catch (error) {
    throw new Error(`cannot read ${path}: ${(error as Error).message}`);
  }
}

function pathOf(tier: Tier, name: string): string {
  return join(RESULTS, tier, `${name}.jsonl`);
}
