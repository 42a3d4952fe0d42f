/** Keeps large files (a rewritten or received database) from taking the space that the WAL needs, or from delaying its syncs. */

import { formatSize } from "../base/size.ts";
import { type Disk, DiskError, type File } from "../io/disk.ts";
import { SEGMENT_SIZE } from "./wal/mod.ts";

/** Free space that is left to the WAL and to checkpoints: this share of the file system, up to four segments. */
const RESERVE_SHARE = 0.1;
const RESERVE_SIZE_MAX = 4 * SEGMENT_SIZE;
/** For a tool, which has no WAL. */
export const NO_RESERVE = 0;
/** A file up to this size is written without a check: it fails as fast as the check would, and starves nothing. */
const UNCHECKED_SIZE_MAX = 1024 * 1024;
/**
 * Bytes written between two syncs. A file system may write all dirty pages of other files before it completes a sync of
 * the WAL.
 */
export const WRITE_BACK_SIZE = 8 * 1024 * 1024;
/**
 * The same for a writer that has time. A sync of 8 MiB delayed the WAL by 15 ms, and so set the p99 of writes. This is
 * less than one buffer of a database's pages, so each is synced.
 */
const GENTLE_WRITE_BACK_SIZE = 512 * 1024;

/** A file was not written, or was given up midway, because it does not fit beside the reserve. */
export class NoSpace extends DiskError {
  constructor(path: string, size: number, freeSize: number, reserveSize: number) {
    const reserve = reserveSize > 0 ? `, ${formatSize(reserveSize)} reserved for the WAL` : "";
    const sizes = `${formatSize(size)} needed, ${formatSize(freeSize)} free${reserve}`;
    super("ENOSPC", "write", path, `no space left on device (${sizes})`);
  }
}

export function isDiskFull(error: unknown): error is DiskError {
  return error instanceof DiskError && (error.code === "ENOSPC" || error.code === "EDQUOT");
}

/** Bytes that a large file may take on the file system of `path`. Infinity if it does not tell: the write will. */
export async function usableSpace(disk: Disk, path: string): Promise<number> {
  const { freeSize, reserveSize } = await spaceOf(disk, path, RESERVE_SIZE_MAX);
  return freeSize - reserveSize;
}

/**
 * Rejects with NoSpace unless `size` more bytes fit on the file system of `path`, beside the reserve. Otherwise the writer
 * would fill the disk for minutes only to fail, and take a member on that disk with it.
 */
export async function requireSpace(
  disk: Disk,
  path: string,
  size: number,
  reserveSizeMax: number = RESERVE_SIZE_MAX,
): Promise<void> {
  if (size <= UNCHECKED_SIZE_MAX) return;
  const { freeSize, reserveSize } = await spaceOf(disk, path, reserveSizeMax);
  if (size + reserveSize > freeSize) throw new NoSpace(path, size, freeSize, reserveSize);
}

async function spaceOf(
  disk: Disk,
  path: string,
  reserveSizeMax: number,
): Promise<{ freeSize: number; reserveSize: number }> {
  const { freeSize, totalSize } = await disk.space(path).catch(() => ({ freeSize: Infinity, totalSize: 0 }));
  return { freeSize, reserveSize: Math.min(Math.floor(totalSize * RESERVE_SHARE), reserveSizeMax) };
}

/**
 * Removes a file that a crash has left. Freeing its space takes half a second per gigabyte, so that happens in the
 * background, unless the WAL needs the space. Rejects with DiskError.
 */
export async function removeUnfinished(disk: Disk, path: string): Promise<void> {
  const isLarge = ((await disk.stat(path))?.size ?? 0) > WRITE_BACK_SIZE;
  const canWait = isLarge && await usableSpace(disk, path) > 0;
  // If it cannot be opened, `remove` frees it at once or says what is wrong.
  const file = canWait ? await disk.open(path, { write: true }).catch(() => undefined) : undefined;
  try {
    await disk.remove(path);
  } finally {
    // The removal need not be durable first: a truncated remainder would be removed again.
    if (file !== undefined) await closeRemoved(file);
  }
}

/** Closes a file that has lost its name. Freeing its space takes seconds and nothing depends on it, so that is not awaited. */
export async function closeRemoved(file: File): Promise<void> {
  if (file.discard !== undefined) file.discard().catch(() => {});
  else await file.close();
}

/** Syncs a file while it is written. */
export class WriteBack {
  readonly #file: File;
  #syncedSize = 0;

  constructor(file: File) {
    this.#file = file;
  }

  isDue(writtenSize: number): boolean {
    return writtenSize - this.#syncedSize >= WRITE_BACK_SIZE;
  }

  isDueEarly(writtenSize: number): boolean {
    return writtenSize - this.#syncedSize >= GENTLE_WRITE_BACK_SIZE;
  }

  async sync(writtenSize: number): Promise<void> {
    await this.#file.syncData();
    this.#syncedSize = writtenSize;
  }
}
