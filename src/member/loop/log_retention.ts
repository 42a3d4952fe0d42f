import type { RaftLog } from "../../cluster/raft/mod.ts";
import type { DriverParts } from "../../replication/mod.ts";
import type { LogHold } from "../cluster/mod.ts";
import { heldLogSizeMax, logMemorySizeMax, type MemberOptions } from "../common/mod.ts";

export interface LogRetentionParts {
  readonly options: MemberOptions;
  readonly raft: { readonly log: RaftLog };
  /** The entries that a follower needs after the snapshot that it receives. */
  readonly logHold: () => LogHold | undefined;
  readonly onCompacting: (index: number) => void;
}

/** Limits the Raft log in memory by the member's options. A hold ends once its entries take too much memory. */
export function logRetentionOf({ options, raft, logHold, onCompacting }: LogRetentionParts): DriverParts["retention"] {
  return {
    catchUpEntries: options.snapshotCatchUpEntries,
    sizeMax: () => logMemorySizeMax(options),
    heldIndex: () => {
      const hold = logHold();
      const isHeld = hold !== undefined && raft.log.size < heldLogSizeMax(options, hold.snapshotSize);
      return isHeld ? hold.index : Infinity;
    },
    onCompacting,
  };
}
