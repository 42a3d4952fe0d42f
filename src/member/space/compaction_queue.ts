import { formatDuration } from "../../base/text/duration.ts";
import type { CompactionJob } from "../../state/mvcc/mod.ts";
import { pacedCompaction } from "./paced_compaction.ts";
import { type Common, type DatabaseSizes, sizeFields } from "../common/mod.ts";

export interface CompactionQueueParts extends Pick<Common, "clock" | "log" | "statistics" | "runJob"> {
  /** See MemberOptions. */
  readonly compactionBatchLimit: number;
  readonly compactionSleepMs: number;
  readonly databaseSizes: () => DatabaseSizes;
  /** Retries the jobs that are waiting. */
  readonly retryJobs: () => void;
  /** Called when a caller begins to wait for a compaction. */
  readonly onAwaited: () => void;
}

/** Executes, in the background, the deletions of compactions that the log has scheduled. */
export class CompactionQueue {
  readonly #parts: CompactionQueueParts;
  /** The running compactions, each with the callbacks that wait for it. */
  readonly #running = new Map<CompactionJob, (() => void)[]>();

  constructor(parts: CompactionQueueParts) {
    this.#parts = parts;
  }

  start(job: CompactionJob): void {
    const { clock, statistics, compactionBatchLimit: batchLimit, compactionSleepMs: sleepMs, runJob, retryJobs } =
      this.#parts;
    const startMs = clock.monotonicMs();
    let longestMs = 0;
    const onStep = (durationMs: number, isLast: boolean): void => {
      statistics.compactionPauseMs.observe(durationMs);
      longestMs = Math.max(longestMs, durationMs);
      if (isLast) this.#finish(job, clock.monotonicMs() - startMs, longestMs);
    };
    this.#running.set(job, []);
    runJob(pacedCompaction(job, { clock, batchLimit, sleepMs, onStep, wake: retryJobs }));
  }

  /** Calls back when the deletions of a compaction have been executed. */
  whenDone(job: CompactionJob, callback: () => void): void {
    const callbacks = this.#running.get(job);
    if (callbacks === undefined) return callback();
    callbacks.push(callback);
    this.#parts.onAwaited();
  }

  #finish(job: CompactionJob, tookMs: number, longestMs: number): void {
    const { clock, log, statistics, databaseSizes } = this.#parts;
    const callbacks = this.#running.get(job) ?? [];
    this.#running.delete(job);
    statistics.compactionLongestPauseMs.observe(longestMs);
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
    for (const callback of callbacks) callback();
  }
}
