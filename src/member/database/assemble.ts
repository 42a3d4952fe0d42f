/** Assembles the parts that write and replace the database file. */

import type { CompactionJob } from "../../state/mvcc/mod.ts";
import type { Snapshot } from "../../cluster/raft/mod.ts";
import type { Wal } from "../../storage/wal/mod.ts";
import { type Core, type DatabaseSizes, databaseSizes } from "../core/mod.ts";
import { BackPressure } from "./checkpoint/back_pressure.ts";
import type { CheckpointState } from "./checkpoint/state.ts";
import { Checkpointer, type CheckpointerParts } from "./checkpoint/checkpointer.ts";
import { Eviction } from "./eviction.ts";
import { SnapshotInstall } from "./snapshot_install.ts";

export interface DatabaseLinks extends Pick<CheckpointerParts, "recordSnapshot" | "retention"> {
  readonly wal: Wal;
  readonly checkpoint: CheckpointState;
  /** A snapshot has replaced the state, in which a compaction may be scheduled. */
  readonly onInstalled: (compaction: CompactionJob | undefined) => void;
}

export interface DatabaseSubsystem {
  readonly eviction: Eviction;
  readonly checkpointer: Checkpointer;
  readonly backPressure: BackPressure;
  readonly install: SnapshotInstall;
  /** Writes the `.snap` file that records the position of a snapshot. */
  readonly saveSnapshot: (snapshot: Snapshot) => Promise<void>;
  readonly sizes: () => DatabaseSizes;
}

export function assembleDatabase(core: Core, links: DatabaseLinks): DatabaseSubsystem {
  const { raft, directory, keyspace, statistics, nowMs } = core;
  const saveSnapshot = (snapshot: Snapshot): Promise<void> => {
    const startMs = nowMs();
    const saved = directory.snapshots.save(snapshot);
    saved.then(() => statistics.snapshotSaveSeconds.observe((nowMs() - startMs) / 1000), () => {});
    return saved;
  };
  const eviction = new Eviction({ ...core, database: directory.database });
  const backPressure = new BackPressure({ ...core, wal: links.wal });
  const checkpointer = new Checkpointer({
    ...core,
    backPressure,
    eviction,
    confState: () => raft.confState,
    wal: links.wal,
    state: links.checkpoint,
    saveSnapshot,
    onReleased: core.retryJobs,
    recordSnapshot: links.recordSnapshot,
    retention: links.retention,
  });
  const install = new SnapshotInstall({ ...core, checkpointer, onInstalled: links.onInstalled });
  const sizes = (): DatabaseSizes => databaseSizes(checkpointer.fileSize, keyspace.quota);
  return { eviction, checkpointer, backPressure, install, saveSnapshot, sizes };
}
