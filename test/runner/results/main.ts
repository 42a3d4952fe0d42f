/**
 * Records the results of the jobs in `.ci`, and shows them. `.ci/status` calls it, and so does `.ci/steps.sh`.
 *
 *   (no argument)         prints the list, and exits with 1 unless a release may be made
 *   explain RUN TEXT      closes a failure
 *   begin TIER/JOB SEED   records a run as failed, and prints its ID
 *   pass RUN              records that the run has passed
 *   subject               prints the hash of the sources, and the commit
 *
 * Read: runs, subject, files, list.
 */
import { refuse } from "../../harness/options.ts";
import { readJob, readJobs, readRun, removeRun, writeRun } from "./files.ts";
import { statusOf } from "./list.ts";
import { openFailuresOf, outdatedRunsOf, type Tier, TIERS } from "./runs.ts";
import { currentSources, currentSubject } from "./subject.ts";

const USAGE = 'usage: .ci/status, or .ci/status explain RUN "TEXT"';

function show(): void {
  const { lines, isReleasable } = statusOf(readJobs(), currentSources());
  console.log(lines.join("\n"));
  process.exitCode = isReleasable ? 0 : 1;
}

function explain(id: string, explanation: string): void {
  if (explanation.trim() === "") refuse("the explanation is empty");
  const failure = readJobs().flatMap(openFailuresOf).find((run) => run.id === id);
  writeRun({ ...failure ?? refuse(`${id} is no open failure; .ci/status lists them`), explanation });
}

function begin(jobId: string, seed: string): void {
  const [tier, name] = jobId.split("/");
  if (!Object.hasOwn(TIERS, tier)) refuse(`${tier} is not one of ${Object.keys(TIERS).join(", ")}`);
  const subject = currentSubject();
  outdatedRunsOf(readJob(tier as Tier, name), subject.sources).forEach(removeRun);
  const id = `${jobId}/${new Date().toISOString().replace(/[-:]/g, "")}`;
  writeRun({ id, verdict: "failed", ...subject, seed: Number(seed) });
  console.log(id);
}

function pass(id: string): void {
  const run = readRun(id) ?? refuse(`the record of ${id} was removed while it ran`);
  if (run.sources === currentSources()) return writeRun({ ...run, verdict: "passed" });
  removeRun(run);
  refuse(`the sources have changed while ${id} ran, so its pass is not recorded`);
}

const [command, ...args] = process.argv.slice(2);
if (command === undefined) show();
else if (command === "explain" && args.length === 2) explain(args[0], args[1]);
else if (command === "begin" && args.length === 2) begin(args[0], args[1]);
else if (command === "pass" && args.length === 1) pass(args[0]);
else if (command === "subject") console.log(Object.values(currentSubject()).join(" "));
else refuse(USAGE);
