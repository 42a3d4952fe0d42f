/** Lets the store read outdated large values from the database file (see mvcc/shelves). */
import { JOB_STEP_BUDGET } from "../base/limits.ts";
import { CompactedError, type Places, type ShelfFile, type Store } from "../mvcc/mod.ts";
import type { Database } from "../storage/database.ts";
import { DataDirectoryError } from "../storage/error.ts";
import type { Job, JobState } from "./jobs.ts";
import type { MemberOptions } from "./options.ts";
import type { Replica } from "./replica.ts";

/** The database's present file as a shelf; undefined where all values are to stay in memory. */
export function shelfOf(database: Database, { keepsOldValues, onFatal }: MemberOptions): ShelfFile | undefined {
  if (keepsOldValues) return undefined;
  const held = database.hold();
  // The member ends, whoever catches the error: it could not apply a transaction that reads this value.
  const fail = (position: number, reason = "it is not what was written there"): never => {
    const error = new DataDirectoryError(
      `cannot read an old value at byte ${position} of ${database.path}: ${reason}; check the disk, then restore the ` +
        "data directory from a snapshot, or remove this member and add it again with an empty one",
    );
    onFatal(error);
    throw error;
  };
  return {
    read(target, position) {
      let size: number | undefined;
      try {
        size = held.readNow(target, position);
      } catch (error) {
        fail(position, (error as Error).message);
      }
      // The member has stopped while a client was still reading.
      if (size === undefined) throw new CompactedError();
      if (size < target.length) fail(position, "the file ends too early");
    },
    fail,
    // Nothing was written through it, so nothing is lost if it cannot be closed.
    release: () => void held.release().catch(() => {}),
  };
}

export interface ShelvingParts {
  readonly options: MemberOptions;
  readonly database: Database;
  readonly replica: Replica;
  readonly runJob: (job: Job) => void;
}

export class Shelving {
  readonly #parts: ShelvingParts;
  #store: Store;
  /** Stores that a snapshot or a repair has replaced. Reads that have begun on them still need their files. */
  readonly #replaced = new Set<Store>();
  #isRunning = false;

  constructor(parts: ShelvingParts) {
    this.#parts = parts;
    this.#store = parts.replica.keyspace.store;
  }

  /** A checkpoint has made rows durable at these places: in a new file as after this compaction, or else behind the others. */
  onWritten(places: Places, isRewrite: boolean, compactRevision: number): void {
    const { options, database, replica: { keyspace: { store } }, runJob } = this.#parts;
    this.tick();
    if (isRewrite || !store.hasShelf) {
      const file = shelfOf(database, options);
      if (file === undefined) return;
      store.addShelf(file, places, compactRevision);
    } else store.extendShelf(places);
    if (this.#isRunning) return;
    const job = store.shelve();
    const step = (): JobState => {
      this.#isRunning = !job.step(JOB_STEP_BUDGET);
      return this.#isRunning ? "running" : "done";
    };
    if (step() === "running") runJob({ step });
  }

  /** Lets go of the files of replaced stores. Call it often, and whenever the store is replaced. */
  tick(): void {
    const { store } = this.#parts.replica.keyspace;
    if (store !== this.#store) this.#replaced.add(this.#store);
    this.#store = store;
    for (const replaced of this.#replaced) {
      if (replaced.pinCount > 0) continue;
      replaced.closeShelves();
      this.#replaced.delete(replaced);
    }
  }
}
