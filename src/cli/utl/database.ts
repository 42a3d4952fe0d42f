/** Opens and locks database files for the offline commands. */

import { setTimeout as sleep } from "node:timers/promises";
import { DiskError, type File } from "../../io/disk.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { BoltDatabase, BoltError } from "../../storage/bolt/mod.ts";
import { failed } from "../../terminal/command_line/mod.ts";
import type { FileProgress } from "../file_progress.ts";

/** Interval between attempts to lock the file, until --timeout expires. */
const FILE_LOCK_RETRY_MS = 50;

/** Throws a CommandError with Go's error text if `path` does not exist. */
export async function requireFile(path: string): Promise<void> {
  if (await systemDisk.stat(path) !== undefined) return;
  throw failed(`stat ${path}: no such file or directory`);
}

/**
 * Runs `work` on a database file while holding its lock. `lockTimeoutMs` limits the wait for the lock, and 0 means no
 * limit.
 */
export async function withDatabase<T>(
  path: string,
  lockTimeoutMs: number,
  progress: FileProgress,
  work: (database: BoltDatabase) => Promise<T>,
): Promise<T> {
  const file = await openLocked(path, lockTimeoutMs);
  try {
    return await work(await openDatabase(progress.watch(file)));
  } finally {
    await file.close();
  }
}

export async function openDatabase(file: File): Promise<BoltDatabase> {
  try {
    return await BoltDatabase.open(file);
  } catch (error) {
    if (!(error instanceof BoltError)) throw error;
    throw failed(`invalid database (${error.message})`);
  }
}

export async function openLocked(path: string, timeoutMs: number): Promise<File> {
  const file = await openForLock(path);
  if (file === undefined) return await systemDisk.open(path);
  const untilMs = performance.now() + (timeoutMs === 0 ? Infinity : timeoutMs);
  try {
    while (!await file.tryLock()) {
      if (performance.now() >= untilMs) {
        throw failed(`timeout: ${path} is in use by another process; stop that member, or work on a snapshot of it`);
      }
      await sleep(FILE_LOCK_RETRY_MS);
    }
    return file;
  } catch (error) {
    await file.close();
    throw error;
  }
}

/**
 * Opens a file for writing, which locking requires. Returns undefined for a read-only file. Such a file is read without
 * a lock, since no member can be writing it either.
 */
async function openForLock(path: string): Promise<File | undefined> {
  try {
    return await systemDisk.open(path, { write: true });
  } catch (error) {
    if (error instanceof DiskError && ["EACCES", "EPERM", "EROFS"].includes(error.code)) return undefined;
    throw error;
  }
}
