/** The recorded runs of a job, and what they mean for a release. */

/** What a run has tested. */
export interface Subject {
  /** A hash of all that is built or shipped. Results hold for as long as it stays the same. */
  readonly sources: string;
  /** It ends with "+" if the checkout had changes. */
  readonly commit: string;
}

export interface Run extends Subject {
  /** TIER/JOB/START, where START is the time at which it began, such as 20300101T120000.000Z. */
  readonly id: string;
  /** A run that has not ended, or was interrupted, has failed. */
  readonly verdict: "passed" | "failed";
  readonly seed: number;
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

/** A later pass closes no failure, and neither does a change of the sources: a lost write may show in only one run. */
export function openFailuresOf({ tier, runs }: Job): Run[] {
  return runs.filter(({ verdict, explanation }) =>
    TIERS[tier].mayBeUnsafe && verdict === "failed" && explanation === undefined
  );
}

/** The runs that say nothing more once the job runs on these sources. Failures stay, except those of a report. */
export function outdatedRunsOf({ tier, runs }: Job, sources: string): Run[] {
  return runs.filter((run) => run.sources !== sources && (run.verdict === "passed" || !TIERS[tier].mayBeUnsafe));
}

/** The last run on these sources decides the job's state. A pass with uncommitted changes may have tested less. */
export function resultOf({ runs }: Job, sources: string): Run | undefined {
  return runs.findLast((run) => run.sources === sources && !(run.verdict === "passed" && run.commit.endsWith("+")));
}

/** The jobs that a release needs, and that have not passed on these sources. */
export function missingAmong(jobs: readonly Job[], sources: string): Job[] {
  return jobs.filter((job) => TIERS[job.tier].mustPass && resultOf(job, sources)?.verdict !== "passed");
}
