/**
 * Creates an empty database for a new member, or loads the existing database at startup.
 *
 * The file to load is chosen as in etcd. Let S be the index of the newest committed snapshot record in the WAL, and A
 * the index of the last entry in the database. A >= S is normal, since the database is written before the record. A < S
 * means that a database was received from the leader for S, and has not replaced the old file yet.
 */

import type { Keyspace } from "../../state/keyspace/mod.ts";
import { compareVersions, type Membership, parseVersion } from "../../cluster/membership/mod.ts";
import type { CompactionJob } from "../../state/mvcc/mod.ts";
import { EMPTY_CONF_STATE } from "../../cluster/raft/mod.ts";
import { type BoltDatabase, BoltError } from "../../storage/bolt/mod.ts";
import { type DataDirectory, DataDirectoryError } from "../../storage/data_directory.ts";
import { syncWal, type WalSnapshot } from "../../storage/wal/mod.ts";
import { conditionOf } from "../../base/conditions/condition.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { DiskError } from "../../io/disk.ts";
import { STORAGE_VERSION } from "../../base/version.ts";
import { captureState, KeyBucket, otherBuckets } from "./buckets.ts";
import { addedSizeOf, type CheckpointState } from "./checkpoint/state.ts";
import { LeaseRows } from "./lease_rows.ts";
import { confStateOf, loadableSizeMax, type MemberOptions, ProgressLog } from "../common/mod.ts";
import { encodeV2Store } from "./v2_store.ts";
import { type DatabaseMeta, readMeta, restoreState } from "./restore.ts";
import { valueFileOf } from "./eviction.ts";
import { Scheduler } from "../../transport/admission/mod.ts";

export interface DatabaseTarget {
  readonly keyspace: Keyspace;
  readonly membership: Membership;
}

export interface LoadedDatabase {
  readonly checkpoint: CheckpointState;
  /** A compaction that was scheduled and is still to be executed. */
  readonly compaction: CompactionJob | undefined;
}

const EMPTY_META: DatabaseMeta = {
  index: 0,
  term: 0,
  storageVersion: "",
  scheduledCompactRevision: -1,
  finishedCompactRevision: -1,
};

const REMEDY = "restore the data directory from a snapshot, or remove this member and add it again with an empty one";

/**
 * Writes the initial database of a member that has no log entry yet, so that etcd and its tools can open it. Rejects
 * with DataDirectoryError if a database with applied entries already exists, since its WAL is then missing.
 */
export async function createDatabase(
  options: MemberOptions,
  { database, walPath }: DataDirectory,
  target: DatabaseTarget,
): Promise<CheckpointState> {
  const found = await read(database.path, () => database.read());
  const { index } = found === undefined ? EMPTY_META : await read(database.path, () => readMeta(found));
  if (index > 0) {
    throw new DataDirectoryError(
      `${database.path} holds the state after entry ${index}, but there is no WAL in ${walPath}: ` +
        conditionOf("WAL_MISSING").remedy,
    );
  }
  const state = captureState({ ...target, confState: EMPTY_CONF_STATE, index: 0, term: 0 });
  const leases = new LeaseRows(state.leases);
  while (!leases.prepare(1));
  const buckets = [KeyBucket.whole(target.keyspace.store, state), ...otherBuckets(state, leases, -1)];
  const pace = { turn: () => Scheduler.of(options.clock).wait(undefined), check: () => {} };
  await read(database.path, () => database.rewrite(buckets, pace));
  return checkpointState(target, EMPTY_META, 0, 0);
}

/** Reads the database into the state. Rejects with DataDirectoryError: it is damaged, or does not fit the log. */
export async function loadDatabase(
  options: MemberOptions,
  directory: DataDirectory,
  target: DatabaseTarget,
  snapshot: WalSnapshot,
): Promise<LoadedDatabase> {
  const { disk, log, clock } = options;
  const { database } = directory;
  const startMs = clock.monotonicMs();
  let found = await read(database.path, () => database.read());
  let meta = found === undefined ? EMPTY_META : await read(database.path, () => readMeta(found!));
  log.info("restore consistentIndex", { "index": meta.index });
  if (snapshot.index === 0) log.info("No snapshot found. Recovering WAL from scratch!");
  else if (snapshot.index <= meta.index) {
    log.info("Skipping snapshot backend", { "consistent-index": meta.index, "snapshot-index": snapshot.index });
  } else {
    log.info("Recovering from snapshot backend", { "consistent-index": meta.index, "snapshot-index": snapshot.index });
    // After a kill, the hard state that commits the snapshot may be only in the page cache, and a power failure would
    // leave the database ahead of the WAL. The WAL is repaired later, when the old database has freed its space.
    await syncWal(disk, { directory: directory.walPath, from: snapshot, clock, log });
    found = await recoverReceived(directory, snapshot.index, meta.index, found);
    meta = await read(database.path, () => readMeta(found!));
    if (meta.index < snapshot.index) throw mismatch(directory, meta.index, snapshot.index);
  }
  await directory.snapshots.removeOrphans();
  if (found === undefined) {
    return { checkpoint: checkpointState(target, EMPTY_META, snapshot.index, 0), compaction: undefined };
  }
  checkChecksums(options, found);
  checkVersion(database.path, meta);
  const state = found;
  const progress = new ProgressLog(options, "loading the database", { "path": database.path });
  const source = { valueFile: valueFileOf(database, options), index: directory.index, progress };
  const { storedSize, compaction } = await read(
    database.path,
    () => restoreState(state, meta, { ...target, ...source, log, sizeMax: loadableSizeMax(options) }),
  );
  log.info("recovered v3 backend", {
    "backend-size-bytes": database.size,
    "took": formatDuration(clock.monotonicMs() - startMs),
  });
  return { checkpoint: checkpointState(target, meta, snapshot.index, storedSize), compaction };
}

/** Replaces the database file with the one received for the Raft snapshot at `snapshotIndex`, and opens it. */
async function recoverReceived(
  directory: DataDirectory,
  snapshotIndex: number,
  index: number,
  found: BoltDatabase | undefined,
): Promise<BoltDatabase> {
  const { database, snapshots } = directory;
  const name = await snapshots.receivedDatabase(snapshotIndex);
  if (name === undefined) {
    const doubt = found?.damage === undefined ? "" : ` (${found.damage.message})`;
    throw new DataDirectoryError(
      "failed to recover v3 backend from snapshot: failed to find database snapshot file (snap: snapshot file doesn't " +
        `exist): the WAL records that the state after entry ${snapshotIndex} is durable, but ${database.path} holds only ` +
        `that after entry ${index}${doubt}; ${REMEDY}`,
    );
  }
  await database.replaceBy(name);
  const received = await read(database.path, () => database.read());
  if (received === undefined) throw mismatch(directory, 0, snapshotIndex);
  return received;
}

function mismatch({ database }: DataDirectory, index: number, snapshotIndex: number): DataDirectoryError {
  return new DataDirectoryError(
    `database file (${database.path} index ${index}) does not match with snapshot (index ${snapshotIndex}); ${REMEDY}`,
  );
}

/** Warns if the file has no checksums or a damaged meta page. Throws if the checksums themselves are damaged. */
function checkChecksums({ log }: MemberOptions, { file, checksums, damage }: BoltDatabase): void {
  if (checksums === "absent") {
    log.warn(
      "the database was last written by another program or member and carries no checksums; they come with the next checkpoint",
      {
        "path": file.path,
      },
    );
  } else if (checksums === "damaged") {
    throw new DataDirectoryError(`${damage?.message ?? file.path}; the file was left as it is: ${REMEDY}`);
  } else if (damage !== undefined) {
    // The other meta page is intact, and its state is as new as the WAL requires.
    log.warn("the database has a damaged meta page; it will be rewritten", { "error": damage.message });
  }
}

function checkVersion(path: string, { storageVersion }: DatabaseMeta): void {
  if (storageVersion === "") return;
  const version = parseVersion(storageVersion);
  if (version !== undefined && compareVersions(version, parseVersion(STORAGE_VERSION)!) <= 0) return;
  throw new DataDirectoryError(
    `cannot use ${path}: version "${storageVersion}" is not supported; start a program that is as new`,
  );
}

/** Runs `action` on the database, and turns damage and disk errors into a DataDirectoryError with advice. */
async function read<T>(path: string, action: () => Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    if (error instanceof DiskError) {
      throw new DataDirectoryError(
        `cannot use the database: ${error.message}; free space on its disk, or check the disk, and restart: no data was lost`,
        { cause: error },
      );
    }
    if (!(error instanceof BoltError)) throw error;
    const message = error.message.includes(path) ? error.message : `${path}: ${error.message}`;
    throw new DataDirectoryError(
      `the database is damaged: ${message}; the file was left as it is: ${REMEDY} (if etcd was killed on this ` +
        "directory right after a start, start it there once more first: it was about to write the file). Without a backup " +
        'or another member, "keelson snapshot restore --skip-hash-check --drop-damaged --initial-cluster-token NEW_TOKEN" ' +
        "keeps the undamaged keys",
      { cause: error },
    );
  }
}

/** Describes the database file. The keyspace and membership must hold exactly the file's state. */
export function checkpointState(
  { keyspace: { store }, membership }: DatabaseTarget,
  { index, term, storageVersion, finishedCompactRevision }: DatabaseMeta,
  recordedIndex: number,
  storedSize: number,
): CheckpointState {
  const { revision } = store;
  const confState = confStateOf(membership);
  const v2Store = encodeV2Store(membership);
  return {
    index,
    term,
    confState,
    v2Store,
    revision,
    storageVersion,
    finishedCompactRevision,
    storedSize,
    addedSize: addedSizeOf(store),
    recordedIndex,
  };
}
