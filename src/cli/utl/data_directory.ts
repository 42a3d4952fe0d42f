/** Commands that change the database of a member that does not run. */

import { randomBytes } from "node:crypto";
import { dirname, join } from "node:path";
import type { BoltDatabase } from "../../storage/bolt/mod.ts";
import { canonicalPath, copyOwnerAndMode, systemDisk } from "../../io/system/mod.ts";
import { indexFilesOf } from "../../storage/index_file.ts";
import type { FileProgress } from "../file_progress.ts";
import { asCommandError } from "./database.ts";
import type { Buckets } from "./rewrite.ts";

export function databasePath(dataDirectory: string): string {
  return join(dataDirectory, "member", "snap", "db");
}

export function walPath(dataDirectory: string): string {
  return join(dataDirectory, "member", "wal");
}

/** A name that no other process has chosen. */
export function randomSuffix(): string {
  return randomBytes(6).toString("hex");
}

/**
 * Puts a file of these buckets in the place of `database`, whose lock is held. At every moment one of the two is there.
 * Throws a CommandError, with the old file as it was.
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
    // They describe the old file, and hold keys that the new one may have lost.
    for (const index of Object.values(indexFilesOf(systemDisk, database.file.path))) await index.remove();
    await systemDisk.rename(temporary, path);
    await systemDisk.syncDirectory(dirname(path));
    return written;
  } catch (error) {
    await systemDisk.remove(temporary);
    throw asCommandError(error);
  }
}
