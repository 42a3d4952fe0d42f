/**
 * The data directory, laid out as etcd's:
 *
 *   <data-dir>/                           0700
 *     member/
 *       failover                          the failover log (member/startup/failover_file.ts)
 *       history                           the identity and ancestry of the data (member/startup/incarnation_file.ts)
 *       index                             a cache of the rows of `db`, for a fast start (index_file.ts)
 *       index.tmp                         the same for `snap/tmp-db`, during a rewrite
 *       lineage                           where the data came from (member/integrity/lineage.ts)
 *       snap/db                           the state at the last checkpoint (database.ts); locked
 *       snap/<term>-<index>.snap          what raft knows of a snapshot (snapshot_file.ts)
 *       snap/<index>.snap.db              a database received from another member, to take the place of `db`
 *       snap/db.diverged[.<n>]            what `db` was when it was found to differ
 *       snap/db.quarantine                whether `db` is known to be wrong (integrity/quarantine_record.ts)
 *       snap/tmp*                         being written; removed at the next start
 *       snap/tmp.wal-is-preallocated      the last segment has its full size (wal/preallocation_mark.ts)
 *       times                             when revisions were written, for `--to-time`
 *       wal/                              the log, each segment locked; elsewhere with --wal-dir
 *
 * Only one process may use a data directory. etcd locks `db` before it looks at anything else, and then each segment.
 * We take the same locks, so neither program opens a directory that the other one uses. (Without the lock on `db`, an
 * etcd started by mistake would create a database before it noticed the locked log.)
 */

import { type Disk, DiskError } from "../io/disk.ts";
import type { Logger } from "../io/log.ts";
import type { Stage } from "../io/stages/mod.ts";
import { Database, DATABASE_NAME, TEMPORARY_NAME } from "./database.ts";
import { DataDirectoryError } from "./error.ts";
import { type IndexFile, indexFilesOf } from "./index_file.ts";
import { cleanPath, parentOf } from "../io/path.ts";
import { syncParent } from "./path.ts";
import { SnapshotDirectory } from "./snapshot_directory.ts";
import { Wal } from "./wal/mod.ts";

const DIRECTORY_MODE = 0o700;

/** The backup's default work directory in a data directory, and its copy of the database while it uploads a base. */
export const BACKUP_DIRECTORY_NAME = "backup";
export const BASE_COPY_NAME = "base.db";
/** The folder of a data directory in which auto TLS keeps its certificates. */
export const CERTIFICATES_DIRECTORY_NAME = "fixtures";
/** A member with `--cluster-peers` keeps this file in its data directory. */
export const AUTOPILOT_RECORD_NAME = "autopilot.json";

export { DataDirectoryError };
export { LOST_AND_FOUND } from "./path.ts";

export interface DataDirectoryOptions {
  readonly path: string;
  /** The WAL directory. If this is empty, the WAL is inside the data directory. */
  readonly walPath: string;
  readonly log: Logger;
  /** The stage for large writes of the database file. */
  readonly stage?: Stage;
}

export class DataDirectory {
  readonly path: string;
  /** Where the WAL is, or is to be created; its parent exists and is durable. */
  readonly walPath: string;
  readonly hasWal: boolean;
  readonly database: Database;
  readonly snapshots: SnapshotDirectory;
  readonly index: IndexFile;
  /** The index file for the new database while a rewrite is in progress. */
  readonly nextIndex: IndexFile;
  readonly #disk: Disk;
  /** What `open` has created for the lock: the database file, and then its parents up to `member`. */
  readonly #created: string[];

  private constructor(
    disk: Disk,
    created: string[],
    path: string,
    walPath: string,
    hasWal: boolean,
    database: Database,
    snapshots: SnapshotDirectory,
    index: IndexFile,
    nextIndex: IndexFile,
  ) {
    this.#disk = disk;
    this.#created = created;
    this.path = path;
    this.walPath = walPath;
    this.hasWal = hasWal;
    this.database = database;
    this.snapshots = snapshots;
    this.index = index;
    this.nextIndex = nextIndex;
  }

  /** Creates what is missing and takes the lock, held until `close`. Rejects with DataDirectoryError. */
  static async open(disk: Disk, options: DataDirectoryOptions): Promise<DataDirectory> {
    const { log } = options;
    const path = cleanPath(options.path);
    const snapPath = `${path}/member/snap`;
    const walPath = options.walPath === "" ? `${path}/member/wal` : cleanPath(options.walPath);
    const created: string[] = [];
    let database: Database | undefined;
    try {
      await checkPermissions(disk, path, log);
      for (const one of [`${snapPath}/${DATABASE_NAME}`, snapPath, parentOf(snapPath)]) {
        if (await disk.stat(one) !== undefined) break;
        created.push(one);
      }
      await createDurably(disk, snapPath);
      if (options.walPath !== "") await createDurably(disk, parentOf(walPath));
      await probe(disk, `${path}/.touch`);
      database = await Database.open(disk, snapPath, options.stage);
      const snapshots = new SnapshotDirectory(disk, snapPath, log);
      const { index, nextIndex } = indexFilesOf(disk, database.path);
      await settleIndex(disk, index, nextIndex, `${snapPath}/${TEMPORARY_NAME}`).catch((error) => {
        if (!(error instanceof DiskError)) throw error;
        log.warn("cannot rename or remove the index file of a rewrite; no data is lost", { "error": error.message });
      });
      await snapshots.tidy();
      const hasWal = await Wal.exists(disk, walPath);
      return new DataDirectory(disk, created, path, walPath, hasWal, database, snapshots, index, nextIndex);
    } catch (error) {
      if (database !== undefined) await release(disk, database, created);
      if (!(error instanceof DiskError)) throw error;
      throw new DataDirectoryError(
        `cannot use data directory ${path}: ${error.message}; give this user access to it, or choose another one`,
        { cause: error },
      );
    }
  }

  /** Gives up the lock. If no database has been written, this removes the files that `open` has created for the lock. */
  async close(): Promise<void> {
    await release(this.#disk, this.database, this.#created.splice(0));
  }
}

/**
 * A refused start must leave no empty database, since etcdutl would then refuse to restore there. The removal comes
 * first, because the lock keeps other processes from putting files there meanwhile.
 */
async function release(disk: Disk, database: Database, created: readonly string[]): Promise<void> {
  try {
    await removeUnused(disk, created);
  } catch (error) {
    // A start treats an empty database file like a missing one, so what remains does it no harm.
    if (!(error instanceof DiskError)) throw error;
  } finally {
    await database.close();
  }
}

/** Removes the file if it is empty, together with those of its `parents` that hold nothing else. */
async function removeUnused(disk: Disk, [file, ...parents]: readonly string[]): Promise<void> {
  if (file === undefined || (await disk.stat(file))?.size !== 0) return;
  let outermost: string | undefined;
  for (const parent of parents) {
    if ((await disk.list(parent)).length > 1) break;
    outermost = parent;
  }
  await (outermost === undefined ? disk.remove(file) : disk.removeDirectory(outermost));
}

/**
 * Cleans up after an interrupted database rewrite. If the new database was already renamed from `rewritePath` into
 * place, its index file `next` replaces `index`. Otherwise `next` is removed.
 */
async function settleIndex(disk: Disk, index: IndexFile, next: IndexFile, rewritePath: string): Promise<void> {
  const isRenamed = await disk.stat(next.path) !== undefined && await disk.stat(rewritePath) === undefined;
  await (isRenamed ? index.replaceBy(next) : next.remove());
}

async function checkPermissions(disk: Disk, path: string, log: Logger): Promise<void> {
  const stat = await disk.stat(path);
  if (stat === undefined) return;
  if (!stat.isDirectory) throw new DiskError("ENOTDIR", "open", path, "not a directory");
  if (stat.mode === DIRECTORY_MODE) return;
  log.warn("check file permission", {
    "error": `directory "${path}" exist, but the permission is "${modeText(stat.mode)}". The recommended permission ` +
      `is "${modeText(DIRECTORY_MODE)}" to prevent possible unprivileged access to the data`,
  });
}

/** Tries to create a file, so that a missing permission shows at the start and not when the first segment is full. */
async function probe(disk: Disk, path: string): Promise<void> {
  const file = await disk.open(path, { write: true, create: true });
  await file.close();
  await disk.remove(path);
}

/**
 * Creates a directory and its missing parents, each name durable before anything is put below it. An earlier process
 * that was killed midway may have left the deepest existing directory unsynced, so that one is synced too.
 */
async function createDurably(disk: Disk, path: string): Promise<void> {
  const missing: string[] = [];
  let existing = path;
  for (; await disk.stat(existing) === undefined; existing = parentOf(existing)) missing.push(existing);
  await syncParent(disk, existing);
  for (const directory of missing.reverse()) {
    await disk.makeDirectory(directory);
    await disk.syncDirectory(parentOf(directory));
  }
}

/** Formats a directory's permissions as `ls` does. */
function modeText(mode: number): string {
  let text = "d";
  for (let bit = 8; bit >= 0; bit--) text += (mode & (1 << bit)) === 0 ? "-" : "rwx"[(8 - bit) % 3];
  return text;
}
