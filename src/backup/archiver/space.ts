/** How much of the member's disk the backup may use. A member whose disk is full exits, so the backup gives way first. */

import type { DiskSpace } from "../../io/disk.ts";
import { SEGMENT_SIZE } from "../../storage/wal/mod.ts";

/** The space of the file system that contains a directory. Rejects with DiskError. */
export type SpaceOf = (directory: string) => Promise<DiskSpace>;

const RESERVE_SHARE = 0.05;
const RESERVE_SIZE_MIN = 2 * SEGMENT_SIZE;
const RESERVE_SIZE_MAX = 2 * 1024 ** 3;

/** Bytes that must stay free while a copy of the database is on the disk. */
export function baseReserve({ totalSize }: DiskSpace): number {
  return Math.min(Math.max(totalSize * RESERVE_SHARE, RESERVE_SIZE_MIN), RESERVE_SIZE_MAX);
}

/**
 * Bytes that must be free for WAL segments to be held. It leaves space for a second database (a base, a defragmentation
 * or a received snapshot), and for the segments that the member can fill between two checks.
 */
export function holdReserve(space: DiskSpace, databaseSize: number): number {
  return baseReserve(space) + databaseSize + 2 * SEGMENT_SIZE;
}
