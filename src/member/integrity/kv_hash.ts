import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import type { KeyValueHash, Store } from "../../state/mvcc/mod.ts";
import type { Job } from "../../base/steps.ts";
import type { Statistics } from "../core/mod.ts";

/** Why there is no hash at a revision. "unreadable": a value on this member's disk is damaged. */
export type KvHashError = "compacted" | "future_revision" | "unreadable";
/** The hash, and the revision of the store when it was asked for; or why there is none. */
export type KvHashSettle = (hash: KeyValueHash | undefined, revision: number, error: KvHashError | undefined) => void;

export interface KvHashParts {
  readonly store: Store;
  readonly statistics: Statistics;
  readonly runJob: (job: Job) => void;
  readonly nowMs: () => number;
  /** Hashes all rows (Store.hashRows), and not only what etcd's HashKV covers. Default: false. */
  readonly isWhole?: boolean;
}

/** Hashes the revisions up to one (0 or less: the newest) in the background, or finds the hash that a compaction left. */
export function hashKv(parts: KvHashParts, upTo: number, isCancelled: () => boolean, settle: KvHashSettle): void {
  const { store, statistics, runJob, nowMs, isWhole = false } = parts;
  const { revision } = store;
  // A compaction's hash is combined from checksums, so it would vouch for the damaged value.
  if (store.damagedCount > 0) return settle(undefined, revision, "unreadable");
  const job = isWhole ? store.hashRows(upTo) : store.hashKv(upTo);
  if (job === "compacted") return settle(undefined, revision, "compacted");
  if (job === "future") return settle(undefined, revision, "future_revision");
  const startMs = nowMs();
  runJob({
    step: () => {
      const state = job.step(JOB_STEP_BUDGET);
      if (state === "running" && !isCancelled()) return job.wait ?? state;
      if (state !== "done") {
        job.close();
        settle(undefined, revision, state === "unreadable" ? state : "compacted");
        return "done";
      }
      statistics.hashKvSeconds.observe((nowMs() - startMs) / 1000);
      settle(job.result, revision, undefined);
      return "done";
    },
  });
}
