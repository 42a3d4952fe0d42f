import { formatDuration } from "../../base/text/duration.ts";
import type { Snapshot } from "../../cluster/raft/mod.ts";
import type { CompactionJob } from "../../state/mvcc/mod.ts";
import { DataDirectoryError } from "../../storage/data_directory.ts";
import type { Common } from "../common/mod.ts";
import type { Checkpointer } from "./checkpoint/checkpointer.ts";
import { checkpointState } from "./database_start.ts";
import { valueFileOf } from "./eviction.ts";
import { loadBeside } from "./load_beside.ts";

export interface SnapshotInstallParts extends Common {
  readonly checkpointer: Checkpointer;
  /** Awaited just before the state is replaced. */
  readonly beforeInstall: () => Promise<void>;
  /** Called after the state has been replaced, with the new state's unfinished compaction, if any. */
  readonly onInstalled: (compaction: CompactionJob | undefined) => void;
}

/**
 * Installs a received snapshot: first replaces the database file, then the state in memory. While the new state loads,
 * the old one keeps serving reads at the revisions that it has. The switch is one synchronous step.
 */
export class SnapshotInstall {
  readonly #parts: SnapshotInstallParts;
  #running: Promise<void> | undefined;

  constructor(parts: SnapshotInstallParts) {
    this.#parts = parts;
  }

  /**
   * Rejects if the received file cannot be read or renamed. The member cannot return to its old state then, because the
   * WAL already depends on the snapshot.
   */
  install(snapshot: Snapshot): Promise<void> {
    const running = this.#install(snapshot);
    this.#running = running.catch(() => {});
    return running;
  }

  /**
   * Waits for a running install to end, after the member's tasks have stopped. If the install was interrupted, the next
   * start loads the received file.
   */
  async settled(): Promise<void> {
    await this.#running;
  }

  async #install({ index, term }: Snapshot): Promise<void> {
    const { options, tasks, clock, log, directory, checkpointer, replica } = this.#parts;
    const startMs = clock.monotonicMs();
    log.info("applying snapshot", { "incoming-leader-snapshot-index": index });
    await checkpointer.giveWay();
    tasks.throwIfStopped();
    const { database, snapshots } = directory;
    const name = await snapshots.receivedDatabase(index);
    if (name === undefined) throw new DataDirectoryError(`the database received for the snapshot at ${index} is gone`);
    await database.replaceBy(name);
    const found = await database.read();
    if (found === undefined) throw new DataDirectoryError(`${database.path} is empty`);
    const { meta, storedSize, compaction, ...target } = await loadBeside(
      this.#parts,
      found,
      valueFileOf(database, options),
    );
    await this.#parts.beforeInstall();
    tasks.throwIfStopped();
    replica.install({ ...target, applied: { index, term } });
    checkpointer.takeState(checkpointState(replica, meta, index, storedSize));
    log.info("applied snapshot", {
      "incoming-leader-snapshot-index": index,
      "current-rev": replica.keyspace.store.revision,
      "took": formatDuration(clock.monotonicMs() - startMs),
    });
    this.#parts.onInstalled(compaction);
  }
}
