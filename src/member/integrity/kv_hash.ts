import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import type { HashKind, KeyValueHash, Store } from "../../state/mvcc/mod.ts";
import type { Core } from "../core/mod.ts";

/** Why there is no hash at a revision. "unreadable": a value on this member's disk is damaged. */
export type KvHashError = "compacted" | "future_revision" | "unreadable";
/** The hash, and the revision of the store at the time of the call; or why there is none. */
export type KvHashSettle = (hash: KeyValueHash | undefined, revision: number, error: KvHashError | undefined) => void;

/** Hashes the revisions up to one (0 or less: the newest) in the background. */
export function hashStore(
  { statistics, runJob, nowMs }: Core,
  store: Store,
  kind: HashKind,
  upTo: number,
  settle: KvHashSettle,
  isCancelled: () => boolean = () => false,
): void {
  const { revision } = store;
  // A compaction's hash is combined from checksums, so it would vouch for the damaged value.
  if (store.damagedCount > 0 && kind !== "hashWritten") return settle(undefined, revision, "unreadable");
  const job = store[kind](upTo);
  if (job === "compacted") return settle(undefined, revision, "compacted");
  if (job === "future") return settle(undefined, revision, "future_revision");
  const startMs = nowMs();
  runJob({
    step: () => {
      const state = job.step(JOB_STEP_BUDGET);
      if (state === "running" && !isCancelled()) return job.wait ?? state;
      job.close();
      if (state === "done") statistics.hashKvSeconds.observe((nowMs() - startMs) / 1000);
      if (state === "done") settle(job.result, revision, undefined);
      else settle(undefined, revision, state === "unreadable" ? state : "compacted");
      return "done";
    },
  });
}
