/**
 * Records the results of the jobs in `.ci`, and shows them. `.ci/status` calls it, and so does `job` in `.ci/steps.sh`.
 *
 *   (no argument)                             prints the list, and exits with 1 unless a release may be made
 *   explain TIER/JOB TEXT                     closes the job's oldest open failure
 *   subject                                   prints what a job that begins now would test
 *   record TIER/JOB VERDICT SEED SUBJECT      records a run, given what `subject` has printed before it
 *
 * Read: runs, files, list.
 */
import { execFileSync } from "node:child_process";
import { refuse } from "../../harness/options.ts";
import { PROJECT_DIRECTORY } from "../cache.ts";
import { hashSources } from "../source_stamp.ts";
import { parseRun, readJobs, writeJob } from "./files.ts";
import { idOf, statusOf } from "./list.ts";
import { type Job, type Subject, withExplanation, withRun } from "./runs.ts";

const HASH_LENGTH = 12;
const USAGE = 'usage: .ci/status, or .ci/status explain TIER/JOB "TEXT"';

function git(...args: string[]): string {
  return execFileSync("git", args, { cwd: PROJECT_DIRECTORY, encoding: "utf8" }).trim();
}

function currentSources(): string {
  return hashSources().slice(0, HASH_LENGTH);
}

function currentSubject(): Subject {
  const hasChanges = git("status", "--porcelain", "--", ":(exclude).ci/results") !== "";
  return { sources: currentSources(), commit: `${git("rev-parse", "--short=9", "HEAD")}${hasChanges ? "+" : ""}` };
}

function jobNamed(id: string): Job {
  return readJobs().find((job) => idOf(job) === id) ?? refuse(`no job is called "${id}"; .ci/status lists them`);
}

function show(): void {
  const { lines, isReleasable } = statusOf(readJobs(), currentSources());
  console.log(lines.join("\n"));
  process.exitCode = isReleasable ? 0 : 1;
}

function explain(id: string, text: string): void {
  if (text.trim() === "") refuse("the explanation is empty");
  writeJob(withExplanation(jobNamed(id), text) ?? refuse(`${id} has no open failure`));
}

function record(id: string, verdict: string, seed: string, subject: string): void {
  const date = new Date().toISOString().slice(0, "YYYY-MM-DD".length);
  const run = parseRun({ verdict, ...JSON.parse(subject), seed: Number(seed), date });
  if (run.verdict === "passed" && run.sources !== currentSources()) {
    refuse(`the sources have changed while ${id} ran, so its pass is not recorded`);
  }
  writeJob(withRun(jobNamed(id), run));
}

const [command, ...args] = process.argv.slice(2);
if (command === undefined) show();
else if (command === "explain" && args.length === 2) explain(args[0], args[1]);
else if (command === "subject") console.log(JSON.stringify(currentSubject()));
else if (command === "record" && args.length === 4) record(args[0], args[1], args[2], args[3]);
else refuse(USAGE);
