/** Helpers for the commands that change the database of a stopped member. */

import { randomBytes } from "node:crypto";
import { dirname, join } from "node:path";
import type { BoltDatabase } from "../../storage/bolt/mod.ts";
import { canonicalPath, copyOwnerAndMode, systemDisk } from "../../io/system/mod.ts";
import { indexFilesOf } from "../../storage/index_file.ts";
import type { FileProgress } from "../file_progress.ts";
import type { Buckets } from "./rewrite.ts";

export function databasePath(dataDirectory: string): string {
  return join(dataDirectory, "member", "snap", "db");
}

export function walPath(dataDirectory: string): string {
  return join(dataDirectory, "member", "wal");
}

/** Returns a random suffix that makes a temporary name unique. */
export function randomSuffix(): string {
  return randomBytes(6).toString("hex");
}

/**
 * Atomically replaces the file of `database` with one that holds `buckets`. The caller must hold the database's lock.
 * Throws a CommandError, and leaves the old file unchanged, if writing fails.
 */
export async function replaceDatabase(
  database: BoltDatabase,
  buckets: Buckets,
  progress: FileProgress,
): Promise<{ size: number }> {
  const path = await canonicalPath(database.file.path);
  const temporary = `${path}.tmp.${randomSuffix()}`;
  try {
    const written = await buckets.write(temporary, progress);
    await copyOwnerAndMode(path, temporary);
    // The index files describe the old database, and may hold keys that the new one no longer has.
    for (const index of Object.values(indexFilesOf(systemDisk, database.file.path))) await index.remove();
    await systemDisk.rename(temporary, path);
    await systemDisk.syncDirectory(dirname(path));
    return written;
  } catch (error) {
    await systemDisk.remove(temporary);
    throw error;
  }
}
