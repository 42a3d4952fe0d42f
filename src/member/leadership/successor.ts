import type { Raft } from "../../cluster/raft/mod.ts";

/** The parts of raft that this needs. */
export type WatchedProgress = Pick<Raft, "id" | "progress">;

/** The voter within reach that lacks least of this leader's log; undefined: there is none. */
export function successorOf(raft: WatchedProgress, isActive: (id: bigint) => boolean): bigint | undefined {
  let best: { readonly id: bigint; readonly match: number } | undefined;
  for (const progress of raft.progress.members) {
    if (progress.isLearner || progress.id === raft.id || !isActive(progress.id)) continue;
    if (best === undefined || progress.match > best.match) best = progress;
  }
  return best?.id;
}
