/** The text of `.ci/status`. */
import { basename } from "node:path";
import { type Job, missingAmong, openFailuresOf, resultOf, type Run, TIERS } from "./runs.ts";

export interface Status {
  readonly lines: readonly string[];
  readonly isReleasable: boolean;
}

export function statusOf(jobs: readonly Job[], sources: string): Status {
  const width = Math.max(...jobs.map((job) => idOf(job).length));
  const rows = jobs.map((job) => `${idOf(job).padEnd(width)}  ${stateOf(job, sources)}`);
  const open = jobs.flatMap((job) =>
    openFailuresOf(job).map(({ id, commit, seed }) => `open failure: ${id} at ${commit}, seed ${seed}`)
  );
  const missing = missingAmong(jobs, sources);
  const neededCount = jobs.filter(({ tier }) => TIERS[tier].mustPass).length;
  const remedies = [
    ...[...Map.groupBy(missing, ({ tier }) => tier)].map(([tier, ofTier]) =>
      `to run what is missing: .ci/${tier} ${ofTier.map(({ name }) => name).join(" ")}`
    ),
    ...open.length > 0 ? ['to close a failure: .ci/status explain RUN "its cause, and its fix"'] : [],
  ];
  const isReleasable = missing.length === 0 && open.length === 0;
  const summary = `${isReleasable ? "ready" : "not ready"} for a release: ${neededCount - missing.length} of ` +
    `${neededCount} needed jobs have passed on sources ${sources}; open failures: ${open.length}`;
  return { lines: [...rows, "", ...open, ...remedies, summary], isReleasable };
}

function idOf({ tier, name }: Job): string {
  return `${tier}/${name}`;
}

function stateOf(job: Job, sources: string): string {
  const result = resultOf(job, sources);
  if (result !== undefined) return `${result.verdict === "passed" ? "passed " : "FAILED "} ${whenOf(result)}`;
  const state = TIERS[job.tier].mustPass ? "MISSING" : "not run";
  const last = job.runs.at(-1);
  if (last === undefined) return state;
  const reason = last.sources === sources ? "with uncommitted changes" : "on other sources";
  return `${state} (${last.verdict} ${reason} ${whenOf(last)})`;
}

function whenOf({ commit, id }: Run): string {
  return `at ${commit}, ${basename(id)}`;
}
