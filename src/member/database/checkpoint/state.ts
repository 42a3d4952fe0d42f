import type { ConfState } from "../../../cluster/raft/mod.ts";
import type { Store } from "../../../state/mvcc/mod.ts";

/** The approximate bytes that a row takes in the file in addition to its key and value. */
const ROW_SIZE = 56;

/** The state that the database file holds, and the state that the log's last snapshot record names. */
export interface CheckpointState {
  /** The index of the last entry in the file. The next fields describe the state after that entry. */
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
  readonly v2Store: Uint8Array;
  readonly revision: number;
  readonly storageVersion: string;
  /** The revision up to which the last rewrite omitted compacted rows, as recorded in the file. */
  readonly finishedCompactRevision: number;
  /** Bytes of the revisions in the file. */
  readonly storedSize: number;
  /** The value of `addedSizeOf(store)` when this state was captured. */
  readonly addedSize: number;
  /** The index of the newest snapshot record in the WAL. */
  readonly recordedIndex: number;
}

/** Estimates the bytes of all rows that were ever added to a store. Compactions do not lower the result. */
export function addedSizeOf(store: Store): number {
  return store.operations.putSize + store.endRow * ROW_SIZE;
}
