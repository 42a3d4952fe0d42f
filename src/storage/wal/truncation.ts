/**
 * Decides whether the last segment has lost its end, as in an interrupted copy. Unlike a torn tail, the missing part may
 * have been acknowledged.
 *
 * A segment is preallocated, so a crash normally leaves its size alone. But appends extend a segment that is short: after
 * a failed preallocation, and after etcd has repaired it. A crash or a full disk then leaves the file at the end of a
 * sector or of a write, and a write ends with a record. So no crash leaves a file that ends within both a record and a
 * sector. `Wal.open` keeps that true: it appends only when the durable size is the preallocated one or a record's end.
 */

import type { Disk, File } from "../../io/disk.ts";
import { WalError } from "./error.ts";
import type { SegmentEnd } from "./reader.ts";
import { SEGMENT_SIZE } from "./segment.ts";
import { endsWithinRecord, SECTOR_SIZE } from "./tail.ts";

export interface Truncation {
  readonly path: string;
  readonly size: number;
  /**
   * Whether no crash can leave this end. Otherwise it is a whole number of sectors, which a crash leaves only in rare
   * cases, and no `.broken` copy shows a repair as the reason why the segment is short.
   */
  readonly isCertain: boolean;
  /** What was found, without the path. */
  readonly found: string;
}

const ADVICE = "acknowledged writes may be missing, and the WAL was left unchanged: copy the data directory again. " +
  "Otherwise remove this member, and add it again with an empty data directory. If it is the only voter, or the " +
  "quorum is lost, `keelson recover --to-last-readable` accepts the loss";

/** Judges the `end` of the last segment. Returns undefined if nothing shows that it was cut short. */
export async function findTruncation(
  disk: Disk,
  file: File,
  { offset, size, tornEnd }: SegmentEnd,
  segmentSize = SEGMENT_SIZE,
): Promise<Truncation | undefined> {
  if (tornEnd === undefined || size >= segmentSize || !await endsWithinRecord(file, offset, size)) return undefined;
  const isCertain = size % SECTOR_SIZE !== 0;
  if (!isCertain && await disk.stat(`${file.path}.broken`) !== undefined) return undefined;
  const found = `the segment ${isCertain ? "was" : "seems to have been"} cut short: ` +
    `it ends within a record, at byte ${size} of ${segmentSize}`;
  return { path: file.path, size, isCertain, found };
}

export function truncationError({ path, size, found }: Truncation): WalError {
  return new WalError(path, size, found, ADVICE);
}
