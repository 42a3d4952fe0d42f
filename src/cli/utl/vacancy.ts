/** Decides whether a restore may use a directory. Whatever is in an accepted one stays, except an unused `member`. */

import { lstat, readdir, rmdir } from "node:fs/promises";
import { join } from "node:path";
import { systemDisk } from "../../io/system/mod.ts";
import { AUTOPILOT_RECORD_NAME, CERTIFICATES_DIRECTORY_NAME, LOST_AND_FOUND } from "../../storage/data_directory.ts";
import { DATABASE_NAME } from "../../storage/database.ts";

/** Matches the temporary directory that a killed restore leaves inside its target. */
const ABANDONED = /^restore\.restore-[0-9a-f]+$/;
/** These files hold a member's data, so the directory is one of snapshots, or a member's `snap` or WAL. */
const MEMBER_FILE = /^db$|\.(?:db|wal|snap)$/;

/** Whether `path` can take a WAL: it is missing, or a directory without data. */
export function isVacant(path: string): Promise<boolean> {
  return holdsOnly(path, () => Promise.resolve(false));
}

/**
 * Whether `path` can take a member's data. Beyond `isVacant`, it may hold what a start leaves before it has data: plain
 * files such as an audit log, the certificates of auto TLS, empty directories, and an unused `member`. The autopilot's
 * record is not accepted, since it would give the restored data another identity.
 */
export function holdsNoMember(path: string): Promise<boolean> {
  return holdsOnly(path, async (name) => {
    if (name === "member") return await ifUnused(join(path, name), () => Promise.resolve());
    if (name === AUTOPILOT_RECORD_NAME || MEMBER_FILE.test(name)) return false;
    if (!(await systemDisk.stat(join(path, name)))?.isDirectory) return true;
    return name === CERTIFICATES_DIRECTORY_NAME || await isVacant(join(path, name));
  });
}

/** Removes the folder `member` of a data directory if it is unused. Otherwise it stays, and a rename onto it fails. */
export async function removeUnusedMember(dataDirectory: string): Promise<void> {
  const member = join(dataDirectory, "member");
  if (await systemDisk.stat(member) === undefined) return;
  if (!await ifUnused(member, (database) => systemDisk.remove(database))) return;
  // `rmdir` fails if a member has started here in the meantime.
  for (const name of await readdir(member)) await rmdir(join(member, name));
  await rmdir(member);
}

async function holdsOnly(path: string, isAccepted: (name: string) => Promise<boolean>): Promise<boolean> {
  try {
    const stat = await systemDisk.stat(path);
    if (stat === undefined) return true;
    if (!stat.isDirectory) return false;
    for (const name of await systemDisk.list(path)) {
      if (name !== LOST_AND_FOUND && !ABANDONED.test(name) && !await isAccepted(name)) return false;
    }
    return true;
  } catch {
    return false;
  }
}

/**
 * Whether `member` holds at most the empty database file that a start creates for its lock, and no process has that
 * lock. If there is such a file, `whileLocked` runs with the lock held.
 */
async function ifUnused(member: string, whileLocked: (database: string) => Promise<void>): Promise<boolean> {
  let path = member;
  for (const only of ["snap", DATABASE_NAME]) {
    if (!(await lstat(path)).isDirectory()) return false;
    const names = await readdir(path);
    if (names.length === 0) return true;
    if (names.some((name) => name !== only)) return false;
    path = join(path, only);
  }
  const file = await systemDisk.open(path, { write: true, awaitsUnlock: true });
  try {
    if (!await file.tryLock()) return false;
    const stat = await lstat(path);
    if (!stat.isFile() || stat.size > 0) return false;
    await whileLocked(path);
    return true;
  } finally {
    await file.close();
  }
}
