/**
 * Keeps the contract of `Disk` on Windows, where an open file may hold on to its name.
 *
 * NTFS can remove and replace an open file as POSIX does. FAT, SMB and Wine cannot, but they can rename it. So a file
 * is renamed before it is removed, and where `rename` is refused, it takes three steps, while the old file is locked:
 *
 * 1. The old file gets the suffix REPLACED. After a crash here, the next use of its name gives that name back to it.
 * 2. The new file gets the name. After a crash here, the next listing or change of that name removes the old file.
 * 3. The old file is removed.
 *
 * Only this adapter repairs the first case: before another system or etcd opens such a directory, start the member
 * once.
 */
import { lstat, rmdir } from "node:fs/promises";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type Disk, DiskError, type FileStat } from "../../disk.ts";
import { forwardedDisk } from "../../disk_forward.ts";
import { cleanPath, parentOf } from "../../path.ts";

const REPLACED = ".keelson-replaced";
const REMOVED = ".keelson-removed.tmp";
/** The polling interval, and the most polls, while waiting for a replacement that is between steps 1 and 2 above. */
const WAIT_MS = 10;
const WAIT_COUNT_MAX = 3000;

/**
 * A directory can be flushed only with write access, which users lack for `C:\` although they may create folders there.
 * That loses nothing: flushing a directory also flushes those above it ([MS-FSA], "Server Requests Flushing Cached
 * Data"). The other codes come from file systems that flush no directories.
 */
const WITHOUT_DIRECTORY_SYNC = ["EPERM", "EISDIR", "EINVAL", "ENOTSUP"];

/**
 * How long an operation waits for another program to close a file. After that it fails, as for any other disk error.
 */
const SHARING_WAIT_MS = 10_000;

/** How long `awaitsUnlock` waits. A second member on the same directory is refused only after that. */
const LOCK_WAIT_MS = 3000;

export function windowsDisk(
  system: Disk,
  sharingWaitMs: number = SHARING_WAIT_MS,
  lockWaitMs: number = LOCK_WAIT_MS,
): Disk {
  const disk = withSharingRetries(system, sharingWaitMs);
  return {
    ...forwardedDisk(disk),
    async open(path, options) {
      if (options?.awaitsUnlock) await untilUnlocked(disk, path, lockWaitMs);
      // Try without `create` first, which would put an empty file in the place of one that is being replaced.
      const found = options?.exclusive
        ? undefined
        : await disk.open(path, { ...options, create: false }).catch(ignoring("ENOENT"));
      return found ?? await settle(disk, path).then(() => disk.open(path, options));
    },
    // Paths are made absolute, because under Wine, Bun's readdir, rm and writeFile fail on relative ones.
    removeDirectory: (path) => disk.removeDirectory(resolve(path)),
    async list(path) {
      for (const name of await disk.list(resolve(path))) {
        if (name.endsWith(REPLACED)) await settle(disk, `${path}/${name.slice(0, -REPLACED.length)}`);
        // A crash may have left this file. If it is still open instead, it disappears when it is closed.
        if (name.endsWith(REMOVED)) await disk.remove(`${path}/${name}`).catch(ignoring("EPERM", "EBUSY"));
      }
      return (await disk.list(resolve(path))).filter((name) => !name.endsWith(REPLACED) && !name.endsWith(REMOVED));
    },
    stat: (path) => stat(disk, path),
    async makeDirectory(path) {
      // Skip a directory that exists, because the runtime's mkdir fails for "." and for the root of a drive.
      if (!(await disk.stat(path))?.isDirectory) await disk.makeDirectory(path);
    },
    async rename(from, to) {
      for (const path of [from, to]) await settle(disk, path);
      try {
        await disk.rename(from, to);
      } catch (error) {
        if ((error as DiskError).code !== "EPERM") throw error;
        if (await isFile(disk, from) && await isFile(disk, to)) return await replaceInSteps(disk, from, to);
        // POSIX lets a directory replace an empty one.
        if (await isFile(disk, from) || (await disk.stat(to) !== undefined && !await removeIfEmpty(to))) throw error;
        // Windows denies access while any program has a file open below the directory, even one that shares it.
        await retry(() => disk.rename(from, to), "EPERM", sharingWaitMs);
      }
    },
    link: (from, to) => settle(disk, from).then(() => disk.link(from, to)),
    remove: (path) => settle(disk, path).then(() => remove(disk, path)),
    syncDirectory: (path) => disk.syncDirectory(path).catch(ignoring(...WITHOUT_DIRECTORY_SYNC)),
  };
}

/**
 * Wraps `disk` so that operations which fail with a sharing violation (EBUSY) are retried for up to `waitMs`. Virus
 * scanners, indexers and backup programs open files without sharing them.
 */
function withSharingRetries(disk: Disk, waitMs: number): Disk {
  return {
    ...forwardedDisk(disk),
    open: (path, options) => retry(() => disk.open(path, options), "EBUSY", waitMs),
    rename: (from, to) => retry(() => disk.rename(from, to), "EBUSY", waitMs),
    link: (from, to) => retry(() => disk.link(from, to), "EBUSY", waitMs),
    removeDirectory: (path) => retry(() => disk.removeDirectory(path), "EBUSY", waitMs),
  };
}

async function retry<T>(operation: () => Promise<T>, code: string, waitMs: number): Promise<T> {
  for (const untilMs = performance.now() + waitMs; performance.now() < untilMs; await sleep(WAIT_MS)) {
    try {
      return await operation();
    } catch (error) {
      ignoring(code)(error);
    }
  }
  return await operation();
}

/**
 * Waits up to `waitMs` for the file at `path` to be unlocked. Each attempt opens the path again, because a running
 * member that replaces its database unlocks the old file.
 */
async function untilUnlocked(disk: Disk, path: string, waitMs: number): Promise<void> {
  for (const untilMs = performance.now() + waitMs; performance.now() < untilMs; await sleep(WAIT_MS)) {
    const file = await disk.open(path, { write: true }).catch(ignoring("ENOENT"));
    if (file === undefined || await file.tryLock().finally(() => file.close())) return;
  }
}

async function stat(disk: Disk, path: string): Promise<FileStat | undefined> {
  const found = await disk.stat(path) ?? await settle(disk, path).then(() => disk.stat(path));
  // A missing root must be an error, because callers walk up until they find a directory that exists.
  if (found === undefined && parentOf(cleanPath(path)) === cleanPath(path)) {
    throw new DiskError("ENODEV", "stat", path, "no such drive or share");
  }
  // Windows uses ACLs. The runtime's permission bits are invented, and would cause warnings.
  return found && { ...found, mode: found.isDirectory ? 0o700 : 0o600 };
}

async function replaceInSteps(disk: Disk, from: string, to: string): Promise<void> {
  const old = await disk.open(to, { write: true });
  try {
    // The result is ignored: a failure means that the caller already holds the lock, which protects the file as well.
    await old.tryLock();
    await disk.rename(to, to + REPLACED);
    try {
      await disk.rename(from, to);
    } catch (error) {
      await disk.rename(to + REPLACED, to);
      throw error;
    }
  } finally {
    await old.close();
  }
  // The rename has happened, so it must not be reported as failed. `settle` tries again.
  await removeReplaced(disk, to).catch(() => {});
}

/** Waits for a replacement of `path` that is in progress, or cleans up after one that was interrupted. */
async function settle(disk: Disk, path: string): Promise<void> {
  for (let count = 0; count < WAIT_COUNT_MAX; count++) {
    if (await disk.stat(path + REPLACED) === undefined) return;
    const old = await disk.open(path + REPLACED, { write: true }).catch(ignoring("ENOENT"));
    if (old === undefined) return;
    try {
      const isAbandoned = await old.tryLock();
      if (await disk.stat(path) !== undefined) return isAbandoned ? await removeReplaced(disk, path) : undefined;
      if (isAbandoned) return await disk.rename(path + REPLACED, path);
    } finally {
      await old.close();
    }
    await sleep(WAIT_MS);
  }
  throw new DiskError("EBUSY", "open", path, "another process is replacing it");
}

async function removeReplaced(disk: Disk, path: string): Promise<void> {
  await disk.syncDirectory(parentOf(path)).catch(ignoring(...WITHOUT_DIRECTORY_SYNC));
  await remove(disk, path + REPLACED);
}

async function remove(disk: Disk, path: string): Promise<void> {
  if (!await isFile(disk, path)) return await disk.remove(path);
  const hidden = `${path}.${crypto.randomUUID().slice(0, 8)}${REMOVED}`;
  await disk.rename(path, hidden).catch(ignoring("ENOENT"));
  // A concurrent `list` may have removed the file. If another program has it open, a later `list` removes it.
  await disk.remove(hidden).catch(ignoring("EPERM", "EBUSY"));
}

/** Removes an empty directory. Links are excluded, because on Windows `rmdir` removes one whatever its target holds. */
function removeIfEmpty(path: string): Promise<boolean> {
  return lstat(path).then((found) => found.isDirectory() && rmdir(path).then(() => true)).catch(() => false);
}

async function isFile(disk: Disk, path: string): Promise<boolean> {
  return (await disk.stat(path))?.isDirectory === false;
}

function ignoring(...codes: readonly string[]): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof DiskError && codes.includes(error.code))) throw error;
  };
}
