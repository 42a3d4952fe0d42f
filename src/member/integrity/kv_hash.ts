import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import type { HashKind, KeyValueHash, Store } from "../../state/mvcc/mod.ts";
import type { Common } from "../common/mod.ts";

/** A smaller store is hashed in some milliseconds, which is no reason to start a thread. */
const STAGED_HASH_SIZE_MIN = 16 << 20;

/** Why there is no hash at a revision. "unreadable": a value on this member's disk is damaged. */
export type KvHashError = "compacted" | "future_revision" | "unreadable";
/** Receives the hash and the store's revision at the time of the call, or an error. */
export type KvHashSettle = (hash: KeyValueHash | undefined, revision: number, error: KvHashError | undefined) => void;

/** Hashes the revisions up to `upTo` in the background. If `upTo` is 0 or less, it hashes all. */
export function hashStore(
  { statistics, runJob, nowMs, checksumBatches }: Common,
  store: Store,
  kind: HashKind,
  upTo: number,
  settle: KvHashSettle,
  isCancelled: () => boolean = () => false,
): void {
  const { revision } = store;
  // Refuse if a value is damaged. A compaction's hash comes from stored checksums, so it would hide the damage.
  if (store.damagedCount > 0 && kind !== "hashWritten") return settle(undefined, revision, "unreadable");
  const job = store[kind](upTo);
  if (job === "compacted") return settle(undefined, revision, "compacted");
  if (job === "future") return settle(undefined, revision, "future_revision");
  const batches = store.storedSize >= STAGED_HASH_SIZE_MIN ? checksumBatches : undefined;
  const startMs = nowMs();
  runJob({
    step: () => {
      const state = job.step(JOB_STEP_BUDGET, batches);
      if (state === "running" && !isCancelled()) return job.wait ?? state;
      job.close();
      if (state === "done") statistics.hashKvSeconds.observe((nowMs() - startMs) / 1000);
      if (state === "done") settle(job.result, revision, undefined);
      else settle(undefined, revision, state === "unreadable" ? state : "compacted");
      return "done";
    },
  });
}
