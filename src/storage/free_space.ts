/**
 * Free space on a member's disk, and writing large files without delaying the WAL's syncs.
 *
 * The reserve is the free space that a member with a full disk needs to recover: for deletes, their checkpoints and a
 * small rewrite. The index file never uses it. A rewrite may, because it frees more than it takes. Puts and received
 * snapshots may too, as long as a rewrite would still fit.
 */

import { formatSize } from "../base/text/size.ts";
import { DISK_SIZE_FACTOR } from "../base/thresholds.ts";
import { type Disk, DiskError, type DiskSpace, type File } from "../io/disk.ts";
import { SEGMENT_SIZE } from "./wal/mod.ts";

const RESERVE_SHARE = 0.05;
const RESERVE_SIZE_MAX = 4 * SEGMENT_SIZE;
/** A disk reserve of zero, for rewrites and offline tools, which may use all free space. */
export const NO_RESERVE = 0;
/**
 * A file up to this size is written without checking the free space. On a full disk the write fails as fast as the
 * check would, and the file is too small to starve other writers.
 */
const UNCHECKED_SIZE_MAX = 1024 * 1024;
/**
 * A large file is synced each time this many bytes have been written. That keeps WAL syncs short, since a file system
 * may flush all dirty pages of other files before it completes one.
 */
export const WRITE_BACK_SIZE = 8 * 1024 * 1024;
/**
 * Bytes between two syncs when the write is not urgent. A sync of 8 MiB delayed the WAL by 15 ms, and so set the p99
 * latency of writes. This is less than one write buffer of the database, so every buffer is synced.
 */
const GENTLE_WRITE_BACK_SIZE = 512 * 1024;

/** A file was not written, or was given up midway, because it would leave less free disk space than the reserve. */
export class NoSpace extends DiskError {
  readonly missingSize: number;

  constructor(path: string, size: number, freeSize: number, reserveSize: number) {
    const reserve = reserveSize > 0 ? `, ${formatSize(reserveSize)} reserved` : "";
    const sizes = `${formatSize(size)} needed, ${formatSize(freeSize)} free${reserve}`;
    super("ENOSPC", "write", path, `no space left on device (${sizes})`);
    this.missingSize = size + reserveSize - freeSize;
  }
}

/** Returns advice for the operator after a failed write to the data directory. */
export function writeAdvice(error: unknown): string {
  return error instanceof DiskError && error.code === "EBUSY"
    ? "another program holds the file; exclude the data directory from virus scans and file backups"
    : "free space on the disk of the data directory, or check the disk";
}

export function reserveOf({ totalSize }: Pick<DiskSpace, "totalSize">): number {
  return Math.min(Math.floor(totalSize * RESERVE_SHARE), RESERVE_SIZE_MAX);
}

/**
 * Returns a cap on the disk reserve that applies while a database of `size` bytes is received. This much free space,
 * plus the `replacedSize` bytes that the old database will free, is enough for a rewrite. So the member still admits
 * puts afterwards (member/space/capacity_model.ts).
 */
export function receivedReserveMax(size: number, replacedSize: number): number {
  return Math.max(0, Math.ceil((DISK_SIZE_FACTOR - 1) * size) - replacedSize);
}

/**
 * Returns the disk space that must stay free while WAL segments are retained that the member itself no longer needs. It
 * is the sum of the space for a database rewrite, the reserve, and four segments for the member's own WAL.
 */
export function retentionReserve(space: DiskSpace, databaseSize: number): number {
  return (DISK_SIZE_FACTOR - 1) * databaseSize + reserveOf(space) + 4 * SEGMENT_SIZE;
}

/**
 * Returns the disk space that must stay free beside the backup's copy of the database: the reserve, and two segments if
 * the WAL is on the same volume. The archiver checks this, and the member's ledger makes room for it.
 */
export function baseReserve(space: DiskSpace, walSpace: DiskSpace, segmentSize: number = SEGMENT_SIZE): number {
  return reserveOf(space) + (isSameVolume(space, walSpace) ? 2 * segmentSize : 0);
}

/** Volumes of the same size are assumed to be one. If that is wrong, space is needlessly set aside, and nothing worse. */
export function isSameVolume(a: DiskSpace, b: DiskSpace): boolean {
  return a.totalSize === b.totalSize;
}

/**
 * Returns the space on the file system of `path`. It never rejects: if the query fails, the free size is Infinity, and
 * the write itself will report a full disk.
 */
export async function freeSpace(disk: Disk, path: string): Promise<DiskSpace & { readonly reserveSize: number }> {
  const space = await disk.space(path).catch(() => ({ freeSize: Infinity, totalSize: 0 }));
  return { ...space, reserveSize: reserveOf(space) };
}

/**
 * Rejects with NoSpace unless `size` more bytes fit on the file system of `path`, beside the reserve. Otherwise the
 * writer would fill the disk for minutes only to fail, and stop any member that uses the same disk.
 */
export async function requireSpace(
  disk: Disk,
  path: string,
  size: number,
  reserveSizeMax: number = RESERVE_SIZE_MAX,
): Promise<void> {
  if (size <= UNCHECKED_SIZE_MAX) return;
  const space = await freeSpace(disk, path);
  const reserveSize = Math.min(space.reserveSize, reserveSizeMax);
  if (size + reserveSize > space.freeSize) throw new NoSpace(path, size, space.freeSize, reserveSize);
}

/** Like `requireSpace`, for the rest of a file that is being written. No write to it may be in flight. */
export async function requireRestSpace(disk: Disk, file: File, size: number, reserveSizeMax?: number): Promise<void> {
  const check = (): Promise<void> => requireSpace(disk, file.path, size, reserveSizeMax);
  await check().catch(() => trim(file).then(check));
}

/**
 * Frees the blocks beyond a file's end. XFS preallocates up to as much as a growing file already has, and counts that
 * as used. No write to the file may be in flight. Never rejects, since no data depends on it.
 */
export async function trim(file: File): Promise<void> {
  await file.size().then((size) => file.truncate(size)).catch(() => {});
}

/**
 * Removes a file that a crash has left. Freeing its space takes half a second per gigabyte, so that happens in the
 * background, unless the WAL needs the space. Rejects with DiskError.
 */
export async function removeUnfinished(disk: Disk, path: string): Promise<void> {
  const isLarge = ((await disk.stat(path))?.size ?? 0) > WRITE_BACK_SIZE;
  const canWait = isLarge && await freeSpace(disk, path).then(({ freeSize, reserveSize }) => freeSize > reserveSize);
  // Keep the file open, so that its space can be freed later. If it cannot be opened, `remove` frees the space at once
  // or reports the error.
  const file = canWait ? await disk.open(path, { write: true }).catch(() => undefined) : undefined;
  try {
    await disk.remove(path);
  } finally {
    // The removal need not be durable first: a truncated remainder would be removed again.
    if (file !== undefined) await closeRemoved(file);
  }
}

/** Closes an unlinked file. Freeing its space takes seconds and nothing depends on it, so that is not awaited. */
export async function closeRemoved(file: File, onFreed: () => void = () => {}): Promise<void> {
  if (file.discard !== undefined) file.discard().then(onFreed, onFreed);
  else await file.close().finally(onFreed);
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
