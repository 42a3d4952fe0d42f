import type { ConfState } from "../../../cluster/raft/mod.ts";
import type { Store } from "../../../state/mvcc/mod.ts";

/** Bytes of a row in the file beside its key and value, about. */
const ROW_SIZE = 56;

/** The state that the database file holds, and the state that the log's last snapshot record names. */
export interface CheckpointState {
  /** The last entry in the file, with what raft knows of it, and the newest revision. */
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
  readonly v2Store: Uint8Array;
  readonly revision: number;
  readonly storageVersion: string;
  /** As the file says: where its revisions have been compacted at the last rewrite. */
  readonly finishedCompactRevision: number;
  /** Bytes of the revisions in it. */
  readonly storedSize: number;
  /** `addedSizeOf` the store at this state. */
  readonly addedSize: number;
  /** The newest snapshot that the log has a record of. */
  readonly recordedIndex: number;
}

/** Bytes of all rows that were ever added to a store, about. Compactions do not lower it. */
export function addedSizeOf(store: Store): number {
  return store.operations.putSize + store.endRow * ROW_SIZE;
}
