/** The recorded runs of a job, and what they mean for a release. */

/** What a run has tested. */
export interface Subject {
  /** A hash of all that is built or shipped. Results hold for as long as it stays the same. */
  readonly sources: string;
  /** It ends with "+" if the checkout had changes. */
  readonly commit: string;
}

export interface Run extends Subject {
  /** A run that has not ended, or was interrupted, has failed. */
  readonly verdict: "passed" | "failed";
  readonly seed: number;
  readonly date: string;
  /** Why it has failed, and what was done about that. */
  readonly explanation?: string;
}

/**
 * The scripts in `.ci` that have jobs. A release needs a pass of each job that `mustPass`, and an explanation of each
 * failure that `mayBeUnsafe`. Only a reader can tell whether a failure concerns safety, so each is taken for one.
 */
export const TIERS = {
  nightly: { mustPass: true, mayBeUnsafe: true },
  release: { mustPass: true, mayBeUnsafe: true },
  search: { mustPass: false, mayBeUnsafe: true },
  report: { mustPass: false, mayBeUnsafe: false },
} as const;

export type Tier = keyof typeof TIERS;

export interface Job {
  readonly tier: Tier;
  readonly name: string;
  /** The oldest is first. */
  readonly runs: readonly Run[];
}

/** A failed run, with its number among the job's failures. Those are never dropped, so the number stays the same. */
export interface Failure {
  readonly run: Run;
  readonly number: number;
}

/** A later pass closes no failure, and neither does a change of the sources: a lost write may show in only one run. */
export function openFailuresOf({ tier, runs }: Job): Failure[] {
  return runs.filter(({ verdict }) => TIERS[tier].mayBeUnsafe && verdict === "failed")
    .map((run, index) => ({ run, number: index + 1 }))
    .filter(({ run }) => run.explanation === undefined);
}

/** Adds a run. The earlier passes stay only if they have tested the same sources, and so do the failures of a report. */
export function withRun(job: Job, run: Run): Job {
  const isKept = ({ verdict, sources }: Run): boolean =>
    sources === run.sources || (verdict === "failed" && TIERS[job.tier].mayBeUnsafe);
  return { ...job, runs: [...job.runs.filter(isKept), run] };
}

/** Turns the last run, which was recorded as failed when it began, into a pass. */
export function withPass(job: Job): Job {
  return { ...job, runs: job.runs.with(-1, { ...job.runs.at(-1)!, verdict: "passed" }) };
}

/** Closes a failure. Undefined if no open one has this number. */
export function withExplanation(job: Job, number: number, explanation: string): Job | undefined {
  const failure = openFailuresOf(job).find((open) => open.number === number)?.run;
  return failure && { ...job, runs: job.runs.map((run) => run === failure ? { ...run, explanation } : run) };
}

/** The run that decides the job's state for these sources: the last pass, or else the last failure. */
export function resultOf({ runs }: Job, sources: string): Run | undefined {
  const current = runs.filter((run) => run.sources === sources);
  return current.findLast(({ verdict }) => verdict === "passed") ?? current.at(-1);
}

/** The jobs that a release needs, and that have not passed on these sources. */
export function missingAmong(jobs: readonly Job[], sources: string): Job[] {
  return jobs.filter((job) => TIERS[job.tier].mustPass && resultOf(job, sources)?.verdict !== "passed");
}
