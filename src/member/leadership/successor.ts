import type { Raft } from "../../cluster/raft/mod.ts";

/** The parts of Raft that `successorOf` reads. */
export type WatchedProgress = Pick<Raft, "id" | "progress">;

/** Returns the reachable voter with the most complete log, or undefined if there is none. */
export function successorOf(raft: WatchedProgress, isActive: (id: bigint) => boolean): bigint | undefined {
  let best: { readonly id: bigint; readonly match: number } | undefined;
  for (const progress of raft.progress.members) {
    if (progress.isLearner || progress.id === raft.id || !isActive(progress.id)) continue;
    if (best === undefined || progress.match > best.match) best = progress;
  }
  return best?.id;
}
