/** Assembles the parts that write and replace the database file. */

import type { CompactionJob } from "../../state/mvcc/mod.ts";
import type { Snapshot } from "../../cluster/raft/mod.ts";
import type { Wal } from "../../storage/wal/mod.ts";
import { type Common, type DatabaseSizes, databaseSizes } from "../common/mod.ts";
import { CheckpointFile } from "./checkpoint/file.ts";
import { Copies } from "./checkpoint/pace.ts";
import { DatabaseSpace } from "./checkpoint/space.ts";
import type { CheckpointState } from "./checkpoint/state.ts";
import { Checkpointer, type CheckpointerParts } from "./checkpoint/checkpointer.ts";
import { Eviction } from "./eviction.ts";
import { SnapshotInstall, type SnapshotInstallParts } from "./snapshot_install.ts";

export interface DatabaseLinks
  extends
    Pick<CheckpointerParts, "recordSnapshot" | "whenDurable" | "retention" | "beforeCheckpoint">,
    Pick<SnapshotInstallParts, "beforeInstall"> {
  readonly wal: Wal;
  readonly checkpoint: CheckpointState;
  /** Called after a snapshot has replaced the state, with the new state's unfinished compaction, if any. */
  readonly onInstalled: (compaction: CompactionJob | undefined) => void;
}

export interface DatabaseSubsystem {
  readonly eviction: Eviction;
  readonly checkpointer: Checkpointer;
  readonly space: DatabaseSpace;
  readonly copies: Copies;
  readonly install: SnapshotInstall;
  /** Writes the `.snap` file that records the position of a snapshot. */
  readonly saveSnapshot: (snapshot: Snapshot) => Promise<void>;
  readonly sizes: () => DatabaseSizes;
}

export function assembleDatabase(common: Common, links: DatabaseLinks): DatabaseSubsystem {
  const { raft, directory, keyspace, statistics, nowMs } = common;
  const saveSnapshot = (snapshot: Snapshot): Promise<void> => {
    const startMs = nowMs();
    const saved = directory.snapshots.save(snapshot);
    saved.then(() => statistics.snapshotSaveSeconds.observe((nowMs() - startMs) / 1000), () => {});
    return saved;
  };
  const eviction = new Eviction({ ...common, database: directory.database });
  const file = new CheckpointFile({ ...common, eviction, database: directory.database, state: links.checkpoint });
  const onReleased = common.retryJobs;
  const space = new DatabaseSpace({ ...common, file, onReleased, purge: (countMax) => checkpointer.purge(countMax) });
  const copies = new Copies({ ...common, wal: links.wal });
  const checkpointer: Checkpointer = new Checkpointer({
    ...common,
    ...links,
    file,
    space,
    copies,
    saveSnapshot,
    confState: () => raft.confState,
    onReleased,
  });
  const install = new SnapshotInstall({ ...common, ...links, checkpointer });
  const sizes = (): DatabaseSizes => databaseSizes(checkpointer.fileSize, keyspace.quota);
  return { eviction, checkpointer, space, copies, install, saveSnapshot, sizes };
}
