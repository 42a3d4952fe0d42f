/**
 * Work that is too long for one event-loop iteration. It is written as `Steps` and run by the scheduler as a `Job`.
 * A pure module has no clock, so its long operations are objects with `step(budget)` instead, which a job or `Steps`
 * drives with JOB_STEP_BUDGET.
 */

/**
 * A computation that yields wherever other work may run, about once per millisecond. It yields a promise where it waits
 * for values from the disk. Resumed before that resolves, it is still correct, but its reads block the thread.
 */
export type Steps<T> = Generator<Promise<void> | undefined, T, undefined>;

/** As `Steps`, but it may also yield intermediate results. */
export type ReportingSteps<T> = Iterator<T | Promise<void> | undefined, void>;

/**
 * The state of a job after a step. A "waiting" job is blocked, such as a compaction whose rows a response still reads,
 * and its owner submits it again later. A job that returns a promise is submitted again when the promise resolves.
 */
export type JobState = "running" | "waiting" | "done" | Promise<void>;

export interface Job {
  /** Works for about a millisecond at most. */
  step(): JobState;
}

/** A job that runs `steps` to their end and passes on the result. */
export function jobOf<T>(steps: Iterator<Promise<void> | undefined, T>, onDone: (result: T) => void): Job {
  return {
    step: () => {
      const next = steps.next();
      if (next.done !== true) return next.value ?? "running";
      onDone(next.value);
      return "done";
    },
  };
}

/** Runs a job's first step synchronously. If work remains, passes the job to `submit`. */
export function beginJob(job: Job, submit: (job: Job) => void): void {
  const state = job.step();
  if (state instanceof Promise) void state.then(() => submit(job));
  else if (state !== "done") submit(job);
}

/** Runs `steps` to their end at once: for work that is known to be short, or where nothing else runs. */
export function runThrough<T>(steps: Steps<T>): T {
  for (let step = steps.next();; step = steps.next()) if (step.done === true) return step.value;
}

/**
 * Work that nearly always ends at once, for which generators would cost more than the work itself. `advance` continues
 * until the work is done, or returns the steps that have to run before it is called again.
 */
export interface Resumable {
  advance(): Steps<void> | undefined;
}

/** Runs `work` to its end. `detour` is what its last `advance` has returned. */
export function* resume(work: Resumable, detour: Steps<void> | undefined): Steps<void> {
  for (let next = detour; next !== undefined; next = work.advance()) yield* next;
}

/** The detour of a `Resumable` that only lets other work run. */
export function* pause(): Steps<void> {
  yield;
}
