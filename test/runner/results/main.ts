/**
 * Records the results of the jobs in `.ci`, and shows them. `.ci/status` calls it, and so does `.ci/steps.sh`.
 *
 *   (no argument)             prints the list, and exits with 1 unless a release may be made
 *   explain TIER/JOB N TEXT   closes a failure
 *   begin TIER/JOB SEED       records a run, as failed
 *   pass TIER/JOB             records that this run has passed
 *   subject                   prints the commit, and the hash of the sources
 *
 * Read: runs, subject, files, list.
 */
import { refuse } from "../../harness/options.ts";
import { readJob, readJobs, writeJob } from "./files.ts";
import { statusOf } from "./list.ts";
import { type Job, withExplanation, withPass, withRun } from "./runs.ts";
import { currentSources, currentSubject } from "./subject.ts";

const USAGE = 'usage: .ci/status, or .ci/status explain TIER/JOB N "TEXT"';

function jobNamed(id: string): Job {
  return readJob(id) ?? refuse(`no job is called "${id}"; .ci/status lists them`);
}

function show(): void {
  const { lines, isReleasable } = statusOf(readJobs(), currentSources());
  console.log(lines.join("\n"));
  process.exitCode = isReleasable ? 0 : 1;
}

function explain(id: string, number: string, text: string): void {
  if (text.trim() === "") refuse("the explanation is empty");
  writeJob(withExplanation(jobNamed(id), Number(number), text) ?? refuse(`${id} has no open failure ${number}`));
}

function begin(id: string, seed: string): void {
  const date = new Date().toISOString().slice(0, "YYYY-MM-DD".length);
  writeJob(withRun(jobNamed(id), { verdict: "failed", ...currentSubject(), seed: Number(seed), date }));
}

function pass(id: string): void {
  const job = jobNamed(id);
  if (job.runs.at(-1)?.sources === currentSources()) return writeJob(withPass(job));
  writeJob({ ...job, runs: job.runs.slice(0, -1) });
  refuse(`the sources have changed while ${id} ran, so its pass is not recorded`);
}

const [command, ...args] = process.argv.slice(2);
if (command === undefined) show();
else if (command === "explain" && args.length === 3) explain(args[0], args[1], args[2]);
else if (command === "begin" && args.length === 2) begin(args[0], args[1]);
else if (command === "pass" && args.length === 1) pass(args[0]);
else if (command === "subject") console.log(Object.values(currentSubject()).join(" "));
else refuse(USAGE);
