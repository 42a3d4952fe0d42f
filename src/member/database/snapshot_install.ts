import { formatDuration } from "../../base/text/duration.ts";
import type { Snapshot } from "../../cluster/raft/mod.ts";
import type { CompactionJob } from "../../state/mvcc/mod.ts";
import { DataDirectoryError } from "../../storage/data_directory.ts";
import type { Core } from "../core/mod.ts";
import type { Checkpointer } from "./checkpoint/checkpointer.ts";
import { checkpointState } from "./database_start.ts";
import { valueFileOf } from "./eviction.ts";
import { loadBeside } from "./load_beside.ts";

export interface SnapshotInstallParts extends Core {
  readonly checkpointer: Checkpointer;
  /** The state is replaced once it resolves. */
  readonly beforeInstall: () => Promise<void>;
  /** The state has been replaced; a compaction may have been scheduled in it. */
  readonly onInstalled: (compaction: CompactionJob | undefined) => void;
}

/**
 * Puts a received state in the place of this member's: first the file, then what it holds. That is read beside the
 * present state, which keeps serving reads at revisions that it knows until the other takes over in one turn.
 */
export class SnapshotInstall {
  readonly #parts: SnapshotInstallParts;
  #running: Promise<void> | undefined;

  constructor(parts: SnapshotInstallParts) {
    this.#parts = parts;
  }

  /** Rejects if the file cannot be read or put in its place: the log counts on it already. */
  install(snapshot: Snapshot): Promise<void> {
    const running = this.#install(snapshot);
    this.#running = running.catch(() => {});
    return running;
  }

  /** After the member's tasks have stopped: resolves when nothing is read any more. The next start finds the file. */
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
