/**
 * Records that the WAL's last segment has its preallocated size, so that a shorter one has been cut (truncation.ts).
 *
 * The mark is an empty file in `member/snap` (frozen). etcd and 0.11.0 can leave a short segment after a crash, so the
 * mark must end when either of them starts. Its name therefore begins with `tmp`: both delete such files before they
 * open the WAL.
 */

import { type Disk, DiskError, type File } from "../../io/disk.ts";

export const PREALLOCATION_MARK_NAME = "tmp.wal-is-preallocated";

export async function hasPreallocationMark(disk: Disk, snapDirectory: string | undefined): Promise<boolean> {
  return snapDirectory !== undefined && await disk.stat(pathIn(snapDirectory)) !== undefined;
}

/** Call this if the last `segment` has its full size. A missing mark refuses nothing, so the mark itself is not synced. */
export async function setPreallocationMark(
  disk: Disk,
  snapDirectory: string | undefined,
  segment: File,
): Promise<void> {
  if (snapDirectory === undefined || await hasPreallocationMark(disk, snapDirectory)) return;
  await segment.syncData();
  try {
    const file = await disk.open(pathIn(snapDirectory), { write: true, create: true });
    await file.close();
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
  }
}

/** Call this before the last segment is shortened. The removal is durable once this resolves. */
export async function clearPreallocationMark(disk: Disk, snapDirectory: string | undefined): Promise<void> {
  if (snapDirectory === undefined) return;
  await disk.remove(pathIn(snapDirectory));
  await disk.syncDirectory(snapDirectory);
}

function pathIn(snapDirectory: string): string {
  return `${snapDirectory}/${PREALLOCATION_MARK_NAME}`;
}
