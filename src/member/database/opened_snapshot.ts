import type { ConfState } from "../../cluster/raft/mod.ts";
import type { DatabaseView } from "../../storage/database.ts";
import type { CheckpointState } from "./checkpoint/state.ts";
import type { PositionedSnapshot } from "./database_snapshot.ts";
import type { Throttle } from "./checkpoint/pace.ts";

export type SnapshotBytes = Pick<DatabaseView, "size" | "read" | "close"> & { isOfClient?: boolean };
export type SnapshotState = Pick<
  CheckpointState,
  "revision" | "index" | "term" | "confState" | "v2Store" | "storageVersion"
>;

/** An open snapshot of the member's state, which one reader reads as a database file. */
export class OpenedSnapshot implements PositionedSnapshot {
  readonly size: number;
  readonly revision: number;
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
  readonly v2Store: Uint8Array;
  readonly storageVersion: string;
  readonly #view: SnapshotBytes;
  readonly #throttle: Throttle;
  #onRead: (() => void) | undefined;
  #wasRead = false;

  /** `onRead` is called when the reader is done, if anything was read. */
  constructor(view: SnapshotBytes, state: SnapshotState, throttle: Throttle, onRead: () => void) {
    this.#view = view;
    this.#throttle = throttle;
    this.#onRead = onRead;
    this.size = view.size;
    this.revision = state.revision;
    this.index = state.index;
    this.term = state.term;
    this.confState = state.confState;
    this.v2Store = state.v2Store;
    this.storageVersion = state.storageVersion;
  }

  read(target: Uint8Array, position: number): Promise<number> {
    this.#wasRead = true;
    return this.#view.read(target, position);
  }

  readonly leaveToClient = (): void => void (this.#view.isOfClient = true);

  readonly paced = (work: () => void): Promise<void> | undefined => {
    this.#throttle.measure(work);
    return this.#throttle.pause();
  };

  close(): Promise<void> {
    if (this.#wasRead) this.#onRead?.();
    this.#onRead = undefined;
    return this.#view.close();
  }
}
