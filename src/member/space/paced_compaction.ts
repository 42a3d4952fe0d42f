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
  readonly onStep: (durationMs: number, isLast: boolean) => void;
}

/**
 * The deletions of one compaction. A step ends after about a millisecond of work, whatever the sizes of keys and
 * values, and a pause follows in which requests have the CPU to themselves.
 */
export function pacedCompaction(job: CompactionJob, pacing: CompactionPacing): Job {
  const { clock, batchLimit, sleepMs, wake, onStep } = pacing;
  let resumeMs = 0;
  // When to check again for stalled responses that block the compaction because they still need its rows.
  let nextLookMs = 0;
  const step = (): JobState => {
    const startMs = clock.monotonicMs();
    if (sleepMs > 0 && startMs < resumeMs) return "waiting";
    const state = job.step(JOB_STEP_BUDGET, batchLimit > 0 ? batchLimit : Infinity);
    onStep(clock.monotonicMs() - startMs, state === "done");
    if (state === "waiting" && startMs >= nextLookMs) {
      job.breakIdlePins();
      nextLookMs = startMs + PIN_LOOK_INTERVAL_MS;
    }
    if (state === "done" || sleepMs <= 0) return state;
    resumeMs = clock.monotonicMs() + sleepMs;
    clock.after(sleepMs, wake);
    return "waiting";
  };
  return { step };
}
