import type { ConfState } from "../../../cluster/raft/mod.ts";

/** The state that the database file holds, and the state that the log's last snapshot record names. */
export interface CheckpointState {
  /** The last entry in the file, with what raft knows of it, and the newest revision. */
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
  readonly v2Store: Uint8Array;
  readonly revision: number;
  readonly storageVersion: string;
  /** As the file says: where its revisions have been compacted when it was last written anew. */
  readonly finishedCompactRevision: number;
  /** Bytes of the revisions in it. */
  readonly storedSize: number;
  /** The newest snapshot that the log has a record of. */
  readonly recordedIndex: number;
}
