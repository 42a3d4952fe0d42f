import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import { type CompactionJob, PIN_LOOK_INTERVAL_MS } from "../../state/mvcc/mod.ts";
import type { Clock } from "../../io/clock.ts";
import type { Job, JobState } from "../../base/steps.ts";

export interface CompactionPacing {
  readonly clock: Clock;
  /** Revisions removed per step, at most; 0: as many as a step has time for. */
  readonly batchLimit: number;
  /** Pause after each step in milliseconds; 0: only other work comes in between. */
  readonly sleepMs: number;
  readonly wake: () => void;
  /** How long a step took, in milliseconds. */
  readonly onStep: (durationMs: number) => void;
}

/**
 * The deletions of one compaction. A step ends after about a millisecond of work, whatever the sizes of keys and values, and
 * a pause follows in which requests have the CPU to themselves.
 */
export class PacedCompaction implements Job {
  readonly #job: CompactionJob;
  readonly #pace: CompactionPacing;
  #resumeMs = 0;
  /** When to look again at the responses that it waits for. */
  #nextLookMs = 0;
  #callbacks: (() => void)[] | undefined = [];

  constructor(job: CompactionJob, pace: CompactionPacing) {
    this.#job = job;
    this.#pace = pace;
  }

  whenDone(callback: () => void): void {
    if (this.#callbacks === undefined) callback();
    else this.#callbacks.push(callback);
  }

  step(): JobState {
    const { clock, batchLimit, sleepMs, onStep } = this.#pace;
    const startMs = clock.monotonicMs();
    if (sleepMs > 0 && startMs < this.#resumeMs) return "waiting";
    const state = this.#job.step(JOB_STEP_BUDGET, batchLimit > 0 ? batchLimit : Infinity);
    onStep(clock.monotonicMs() - startMs);
    if (state === "waiting" && startMs >= this.#nextLookMs) {
      this.#job.breakIdlePins();
      this.#nextLookMs = startMs + PIN_LOOK_INTERVAL_MS;
    }
    if (state === "done") {
      const callbacks = this.#callbacks ?? [];
      this.#callbacks = undefined;
      for (const callback of callbacks) callback();
      return state;
    }
    if (sleepMs > 0) {
      this.#resumeMs = clock.monotonicMs() + sleepMs;
      clock.after(sleepMs, this.#pace.wake);
      return "waiting";
    }
    return state;
  }
}
