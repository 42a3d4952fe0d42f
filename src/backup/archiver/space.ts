/** How much of the member's disk the backup may use. The backup gives way before the member has to refuse puts. */

import type { DiskSpace } from "../../io/disk.ts";
import { reserveOf } from "../../storage/free_space.ts";
import { SEGMENT_SIZE } from "../../storage/wal/mod.ts";

/** The space of the file system that contains a directory. Rejects with DiskError. */
export type SpaceOf = (directory: string) => Promise<DiskSpace>;

/** Bytes that must stay free while a copy of the database is on the disk. */
export function baseReserve(space: DiskSpace): number {
  return reserveOf(space) + 2 * SEGMENT_SIZE;
}
