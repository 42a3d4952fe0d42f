/** The recorded runs of a job, and what they mean for a release. */

/** What a run has tested. */
export interface Subject {
  /** A hash of the inputs of the build. Results hold for as long as it stays the same. */
  readonly sources: string;
  /** It ends with "+" if the checkout had changes. */
  readonly commit: string;
}

export interface Run extends Subject {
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

/** A later pass closes no failure, and neither does a change of the sources: a lost write may show in only one run. */
export function openFailuresOf({ tier, runs }: Job): Run[] {
  return runs.filter(({ verdict, explanation }) =>
    TIERS[tier].mayBeUnsafe && verdict === "failed" && explanation === undefined
  );
}

/** Adds a run. Of the earlier ones, the open failures stay, and the others only if they have tested the same sources. */
export function withRun(job: Job, run: Run): Job {
  const open = openFailuresOf(job);
  const kept = job.runs.filter((earlier) => earlier.sources === run.sources || open.includes(earlier));
  return { ...job, runs: [...kept, run] };
}

/** Closes the oldest open failure. Undefined if the job has none. */
export function withExplanation(job: Job, explanation: string): Job | undefined {
  const [failure] = openFailuresOf(job);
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
