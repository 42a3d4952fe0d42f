/**
 * Manages the files in `member/snap` other than `db`: snapshot files, databases received from other members, leftovers.
 *
 * A received database has a temporary name and one owner: the snapshot that it came with, or the repair that asked for
 * it. The owner keeps or discards it. Only one that the WAL is about to record gets etcd's name, `INDEX.snap.db`.
 */

import { writeAtomically } from "../io/atomic_file.ts";
import { type Disk, DiskError, type File } from "../io/disk.ts";
import type { Logger } from "../io/log.ts";
import { DATABASE_NAME, TEMPORARY_PREFIX } from "./database.ts";
import { removeUnfinished } from "./free_space.ts";
import { type OnProgress, writeReceived } from "./received_file.ts";
import {
  encodeSnapshotFile,
  isSnapshotFileName,
  type RaftSnapshot,
  snapshotFileFault,
  snapshotFileName,
} from "./snapshot_file.ts";
import { PREALLOCATION_MARK_NAME } from "./wal/mod.ts";

const RECEIVED_SUFFIX = ".snap.db";
/** The prefix of the file that an interrupted defragmentation by etcd leaves behind. */
const DEFRAGMENTATION_PREFIX = "db.tmp";
/** A snapshot file above this size is not read or validated. Normal ones have only a few KiB. */
const CHECKED_SIZE_MAX = 16 << 20;

/**
 * The owner of a received database. Snapshots are compared by object identity, because two leaders may each send one
 * for the same index.
 */
type Owner = RaftSnapshot | "repair";

export class SnapshotDirectory {
  readonly path: string;
  readonly #disk: Disk;
  readonly #log: Logger;
  #receivedCount = 0;
  /** The path of each completely received database file, by the Raft snapshot or repair that it is for. */
  readonly #received = new Map<Owner, string>();
  #isRepairExpected = false;
  #namesAtStart: readonly string[] = [];

  constructor(disk: Disk, path: string, log: Logger) {
    this.#disk = disk;
    this.path = path;
    this.#log = log;
  }

  /** Removes unfinished files, and sets damaged snapshot files aside, as etcd does. Rejects with DiskError. */
  async tidy(): Promise<void> {
    this.#namesAtStart = await this.#disk.list(this.path);
    for (const name of this.#namesAtStart) {
      if (name === PREALLOCATION_MARK_NAME) continue;
      const path = `${this.path}/${name}`;
      if (name.startsWith(TEMPORARY_PREFIX)) await removeUnfinished(this.#disk, path);
      else if (name.startsWith(DEFRAGMENTATION_PREFIX)) {
        this.#log.info("found orphaned defragmentation file; deleting", { path });
        await removeUnfinished(this.#disk, path);
      } else if (isSnapshotFileName(name)) await this.#check(path);
    }
  }

  /** Whether a file of this name existed when this process opened the directory. */
  hadAtStart(name: string): boolean {
    return this.#namesAtStart.includes(name);
  }

  /**
   * Writes a snapshot file, and keeps the database that came with the snapshot; durable once this resolves. Rejects
   * with DiskError.
   */
  async save(snapshot: RaftSnapshot): Promise<void> {
    const received = this.#received.get(snapshot);
    if (received !== undefined) {
      this.#received.delete(snapshot);
      // Raft may have accepted earlier snapshots that this one superseded before they were saved.
      for (const other of this.#received.keys()) {
        if (other !== "repair" && other.index < snapshot.index) this.discard(other);
      }
      await this.#disk.rename(received, `${this.path}/${receivedName(snapshot.index)}`);
    }
    const name = snapshotFileName(snapshot.term, snapshot.index);
    const temporary = `${this.path}/${TEMPORARY_PREFIX}-${name}`;
    await writeAtomically(this.#disk, `${this.path}/${name}`, temporary, encodeSnapshotFile(snapshot));
  }

  /**
   * Writes a database that comes piece by piece, and lets `check` look at it. Resolves with its size. Rejects with the
   * error of the pieces or of `check`, or with DiskError, and then leaves no file behind.
   */
  async receive(
    owner: Owner,
    pieces: AsyncIterable<Uint8Array>,
    check: (file: File) => Promise<void>,
    onProgress?: OnProgress,
  ): Promise<number> {
    const path = `${this.path}/${TEMPORARY_PREFIX}-${++this.#receivedCount}-received.db`;
    const file = await this.#disk.open(path, { write: true, create: true });
    try {
      const write = async (): Promise<number> => {
        const present = await this.#disk.stat(`${this.path}/${DATABASE_NAME}`);
        const size = await writeReceived(this.#disk, file, pieces, present?.size, onProgress);
        await file.syncData();
        await check(file);
        return size;
      };
      const size = await write().finally(() => file.close());
      if (owner === "repair" && !this.#isRepairExpected) throw new Error("no repair waits for this database");
      this.discard(owner);
      this.#received.set(owner, path);
      return size;
    } catch (error) {
      await this.#remove(path);
      throw error;
    }
  }

  /** Removes the database file that was received for `owner`, a Raft snapshot or a repair, if there is one. */
  discard(owner: Owner): void {
    const path = this.#received.get(owner);
    this.#received.delete(owner);
    if (path !== undefined) void this.#remove(path);
  }

  /** The name of the database that was received for the snapshot at `index`; undefined if there is none. */
  async receivedDatabase(index: number): Promise<string | undefined> {
    const name = receivedName(index);
    return await this.#disk.stat(`${this.path}/${name}`) === undefined ? undefined : name;
  }

  /**
   * Runs `request`, during which the database for a repair must arrive. Returns the result of `request` and the opened
   * database file. Closing the file frees its space. Rejects with the error of `request`, or with DiskError.
   */
  async receiveRepair<Result>(request: () => Promise<Result>): Promise<[Result, File]> {
    this.#isRepairExpected = true;
    try {
      const result = await request();
      const path = this.#received.get("repair");
      if (path === undefined) throw new Error("the database for the repair has not arrived");
      return [result, await this.#disk.open(path)];
    } finally {
      this.#isRepairExpected = false;
      this.discard("repair");
    }
  }

  /**
   * Removes received databases that an earlier run left. Call it at startup, once `db` has the state that the WAL
   * records.
   */
  async removeOrphans(): Promise<void> {
    for (const name of this.#namesAtStart.filter((name) => name.endsWith(RECEIVED_SUFFIX))) {
      const path = `${this.path}/${name}`;
      if (await this.#disk.stat(path) === undefined) continue;
      this.#log.info("found orphaned .snap.db file; deleting", { path });
      await this.#remove(path);
    }
  }

  /** Removes all but the newest `countMax` snapshot files. With 0, all are kept. Rejects with DiskError. */
  async purge(countMax: number): Promise<void> {
    if (countMax === 0) return;
    for (const name of (await this.#disk.list(this.path)).filter(isSnapshotFileName).slice(0, -countMax)) {
      const path = `${this.path}/${name}`;
      await this.#disk.remove(path);
      this.#log.info("purged", { path });
    }
  }

  /** Removes a file, and only logs a failure, since the next start tries again. */
  #remove(path: string): Promise<void> {
    return this.#disk.remove(path).catch((error: Error) => {
      this.#log.warn("cannot remove a received database", { path, "error": error.message });
    });
  }

  async #check(path: string): Promise<void> {
    const file = await this.#disk.open(path);
    let fault: string | undefined;
    try {
      const size = await file.size();
      const bytes = new Uint8Array(Math.min(size, CHECKED_SIZE_MAX));
      await file.read(bytes, 0);
      fault = size > CHECKED_SIZE_MAX ? undefined : snapshotFileFault(bytes);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      fault = error.message;
    } finally {
      await file.close();
    }
    if (fault === undefined) return;
    const broken = `${path}.broken`;
    this.#log.warn("failed to read a snap file", { path, "error": fault });
    await this.#disk.rename(path, broken);
    this.#log.warn("renamed to a broken snap file", { path, "broken-path": broken });
  }
}

function receivedName(index: number): string {
  return `${index.toString(16).padStart(16, "0")}${RECEIVED_SUFFIX}`;
}
