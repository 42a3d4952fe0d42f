import type { DatabaseSizes } from "../common/mod.ts";
import type { CheckpointState } from "./checkpoint/state.ts";

/** Methods of a member that concern its database file. */
export interface MemberDatabase {
  /**
   * Makes a checkpoint that covers every entry applied before this call (none is made if the newest one does) and opens
   * it. If the disk has no space for that, the snapshot comes from memory, and must be read in order. Rejects with an
   * Error that says what failed: the member keeps serving, and a later call may succeed.
   */
  openSnapshot(): Promise<DatabaseSnapshot>;
  /** Rewrites the database file to free its unused space. Reads and writes continue meanwhile. Rejects as above. */
  defragment(): Promise<void>;
  readonly databaseSizes: DatabaseSizes;
  /** The estimated bytes of the database file that `defragment` would free. */
  readonly reclaimableSize: number;
}

/** One state of the database, readable as a complete file. Later changes to the member's file do not affect it. */
export interface DatabaseSnapshot {
  readonly size: number;
  /** The newest revision in the snapshot. */
  readonly revision: number;
  /** The index of the last entry in the snapshot. */
  readonly index: number;
  /** The schema version, such as "3.7.0". It is empty if the file records none, which means 3.5. */
  readonly storageVersion: string;
  /**
   * Fills `target` from `position` on; returns the count, less than asked for only at the end. Rejects if the file is
   * damaged.
   */
  read(target: Uint8Array, position: number): Promise<number>;
  /**
   * Runs `work`, which processes snapshot bytes, at once and measures its duration. If requests need the thread,
   * returns a promise that the caller must await before it processes more bytes.
   */
  readonly paced: (work: () => void) => Promise<void> | undefined;
  /** Lets the member end this snapshot if puts need its disk space. `read` then rejects with NoSpace. */
  readonly leaveToClient: () => void;
  /** Releases the file. Until then the file takes disk space, even if it has been replaced. */
  close(): Promise<void>;
}

export type SnapshotState = Pick<
  CheckpointState,
  "revision" | "index" | "term" | "confState" | "v2Store" | "storageVersion"
>;

/** A snapshot with the Raft metadata that is needed to send it to a peer. */
export type PositionedSnapshot = DatabaseSnapshot & SnapshotState;
