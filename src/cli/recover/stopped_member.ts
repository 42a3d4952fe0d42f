/** Reads the data directory of a stopped member. */

import { randomUUID } from "node:crypto";
import { join } from "node:path";
import type { StoppedLog } from "../../backup/mod.ts";
import type { Logger } from "../../io/log.ts";
import { systemClock, systemDisk } from "../../io/system/mod.ts";
import { FailoverFile, newestRevisionTime, OfflineState, readQuarantine, type RevisionTime } from "../../member/mod.ts";
import { endRangesAt, extendRanges } from "../../cluster/membership/mod.ts";
import type { Entry } from "../../cluster/raft/mod.ts";
import { BoltDatabase, BoltError } from "../../storage/bolt/mod.ts";
import { DataDirectory, DataDirectoryError } from "../../storage/data_directory.ts";
import { findSnapshot, syncWal, type Truncation, type WalMetadata } from "../../storage/wal/mod.ts";
import type { FileProgress } from "../file_progress.ts";

export interface StoppedMember extends StoppedLog, WalMetadata {
  readonly directory: DataDirectory;
  /** The last entry of the member's WAL, or of its database if the WAL was cut short before that. */
  readonly last: { readonly index: number; readonly term: number };
  /** A recent revision with its time. Undefined if the member ran etcd, which records no times. */
  readonly timed: RevisionTime | undefined;
  /** Set if the WAL has lost its end. */
  readonly truncation: Truncation | undefined;
}

/** Opens the data directory, and takes the same lock as a running member. Rejects with DataDirectoryError. */
export async function openStopped(path: string, walPath: string, log: Logger): Promise<DataDirectory> {
  if (await systemDisk.stat(join(path, "member")) === undefined) {
    throw new DataDirectoryError(`there is no member in ${path}: pass the member's own --data-dir`);
  }
  const directory = await DataDirectory.open(systemDisk, { path, walPath, log });
  if (directory.hasWal) return directory;
  await directory.close();
  throw new DataDirectoryError(`there is no WAL in ${directory.walPath}: pass its directory with --wal-dir`);
}

/**
 * Reads the database and the WAL, as a starting member would, but repairs nothing. The caller closes the state, before the directory.
 * Rejects with DataDirectoryError, WalError and DiskError.
 */
export async function readStopped(
  directory: DataDirectory,
  log: Logger,
  progress: FileProgress,
): Promise<StoppedMember> {
  const { walPath } = directory;
  const { isOver } = await readQuarantine(systemDisk, directory.snapshots.path);
  if (!isOver) {
    throw new DataDirectoryError(
      "the data of this member is known to differ from that of the others, or to be damaged: take another survivor, or " +
        '"keelson backup restore"',
    );
  }
  const snapshot = await findSnapshot(systemDisk, walPath) ?? { index: 0, term: 0 };
  const state = await readState(directory, log, progress);
  if (state.index < snapshot.index) {
    throw new DataDirectoryError(
      `the member in ${directory.path} has received a snapshot but not installed it yet: start the member once, ` +
        "stop it, and run this command again",
    );
  }
  const entries: Entry[] = [];
  // Take the term from the WAL, because after an interrupted `recover` the database is still the old cluster's.
  let lastTerm = snapshot.term;
  const keep = (entry: Entry) => {
    lastTerm = entry.term;
    if (entry.index > state.index) entries.push({ ...entry, data: entry.data.slice() });
  };
  const { metadata, hardState, tail, lastIndex, truncation: found } = await syncWal(
    systemDisk,
    { directory: walPath, snapDirectory: directory.snapshots.path, from: snapshot, clock: systemClock, log },
    { metadata: () => {}, entry: keep },
  );
  tail.forEach(keep);
  // No crash leaves a database ahead of its WAL. So that proves a cut, and the database has all that is left.
  const isCutBeforeState = found !== undefined && lastIndex < state.index;
  const truncation = isCutBeforeState ? { ...found, isCertain: true } : found;
  const last = isCutBeforeState ? { index: state.index, term: state.term } : { index: lastIndex, term: lastTerm };
  const timed = await newestRevisionTime(systemDisk, join(directory.path, "member", "times"));
  const commit = Math.max(hardState.commit, state.index);
  const stored = (await FailoverFile.open(systemDisk, directory.path)).storedRanges(metadata);
  const ranges = extendRanges(endRangesAt(stored, state), entries);
  return { ...metadata, directory, state, entries, last, log: { ranges, commit }, timed, truncation };
}

async function readState(
  { database, path }: DataDirectory,
  log: Logger,
  progress: FileProgress,
): Promise<OfflineState> {
  try {
    const found = await database.read();
    if (found !== undefined) {
      const watched = await BoltDatabase.open(progress.watch(found.file));
      const spill = { disk: systemDisk, path: join(path, `recover-${randomUUID()}.tmp`) };
      return await progress.reading("loading", watched.size, () => OfflineState.load(watched, log, spill));
    }
  } catch (error) {
    if (!(error instanceof BoltError)) throw error;
    throw new DataDirectoryError(
      `the database is damaged: ${error.message}; use another survivor, or "keelson backup restore"`,
      { cause: error },
    );
  }
  throw new DataDirectoryError(`${database.path} is empty: this member has no data to recover`);
}
