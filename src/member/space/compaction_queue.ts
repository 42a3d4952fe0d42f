import { formatDuration } from "../../base/text/duration.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import type { CompactionJob } from "../../state/mvcc/mod.ts";
import { PacedCompaction } from "./paced_compaction.ts";
import type { Job } from "../../base/steps.ts";
import { type DatabaseSizes, sizeFields, type Statistics } from "../core/mod.ts";

export interface CompactionQueueParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly statistics: Statistics;
  /** As MemberOptions. */
  readonly compactionBatchLimit: number;
  readonly compactionSleepMs: number;
  readonly databaseSizes: () => DatabaseSizes;
  readonly runJob: (job: Job) => void;
  /** Looks again at jobs that wait. */
  readonly retryJobs: () => void;
  /** A caller waits for a compaction. */
  readonly onAwaited: () => void;
}

/** Executes, in the background, the deletions of compactions that the log has scheduled. */
export class CompactionQueue {
  readonly #parts: CompactionQueueParts;
  readonly #running = new Map<CompactionJob, PacedCompaction>();

  constructor(parts: CompactionQueueParts) {
    this.#parts = parts;
  }

  start(job: CompactionJob): void {
    const { clock, statistics, compactionBatchLimit, compactionSleepMs, runJob, retryJobs } = this.#parts;
    let longestMs = 0;
    const paced = new PacedCompaction(job, {
      clock,
      batchLimit: compactionBatchLimit,
      sleepMs: compactionSleepMs,
      onStep: (durationMs) => {
        statistics.compactionPauseMs.observe(durationMs);
        longestMs = Math.max(longestMs, durationMs);
      },
      wake: retryJobs,
    });
    this.#running.set(job, paced);
    const startMs = clock.monotonicMs();
    paced.whenDone(() => {
      statistics.compactionLongestPauseMs.observe(longestMs);
      this.#finish(job, clock.monotonicMs() - startMs);
    });
    runJob(paced);
  }

  /** Calls back when the deletions of a compaction have been executed. */
  whenDone(job: CompactionJob, callback: () => void): void {
    const paced = this.#running.get(job);
    if (paced === undefined) return callback();
    paced.whenDone(callback);
    this.#parts.onAwaited();
  }

  #finish(job: CompactionJob, tookMs: number): void {
    const { clock, log, statistics, databaseSizes } = this.#parts;
    this.#running.delete(job);
    statistics.compactionTotalMs.observe(tookMs);
    statistics.compactedCount += job.removedCount;
    statistics.lastCompactionMs = clock.wallMs();
    log.info("finished scheduled compaction", {
      "compact-revision": job.revision,
      took: formatDuration(tookMs),
      "number-of-keys-compacted": job.removedCount,
      hash: job.hash,
      ...sizeFields(databaseSizes()),
    });
  }
}
