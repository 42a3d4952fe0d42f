/**
 * Decides whether the last segment has lost its end, as in an interrupted copy. Unlike a torn tail, the missing part may
 * have been acknowledged.
 *
 * A segment is preallocated, and keeps that size until it has a successor. While a mark records that
 * (preallocation_mark.ts), a shorter segment was cut, and is whole only if zeros still follow its last record.
 *
 * There is no mark after etcd or 0.11.0 has used the WAL, or after a failed preallocation. Appends may then have extended
 * a short segment. A crash or a full disk leaves such a file at the end of a sector or of a write, and a write ends with
 * a record. So no crash leaves a file that ends within both a record and a sector. `Wal.open` keeps that true: it appends
 * only when the durable size is the preallocated one or a record's end.
 */

import type { Disk, File } from "../../io/disk.ts";
import { WalError } from "./error.ts";
import { hasPreallocationMark } from "./preallocation_mark.ts";
import type { SegmentEnd } from "./reader.ts";
import { SEGMENT_SIZE } from "./segment.ts";
import { endsWithinRecord, SECTOR_SIZE } from "./tail.ts";

export interface Truncation {
  readonly path: string;
  readonly size: number;
  /**
   * Whether no crash can leave this end. Otherwise the WAL has no mark, and the segment is a whole number of sectors,
   * which a crash leaves only in rare cases.
   */
  readonly isCertain: boolean;
  /** What was found, without the path. */
  readonly found: string;
}

const ADVICE = "acknowledged writes may be missing, and the WAL was left unchanged: copy the data directory again. " +
  "Otherwise remove this member, and add it again with an empty data directory. If it is the only voter, or the " +
  "quorum is lost, `keelson recover --to-last-readable` accepts the loss, provided that member/snap/db was copied";

export interface TruncationOptions {
  /** The member's `member/snap`, which holds the mark. Without it, no mark is read or written. */
  readonly snapDirectory?: string;
  /** The database is missing, which no crash explains. An interrupted copy may then lack the mark too. */
  readonly lacksDatabase?: boolean;
  /** Bytes preallocated per segment. Default: 64,000,000, as etcd. */
  readonly segmentSize?: number;
}

/** Judges the `end` of the last segment. Returns undefined if nothing shows that it was cut short. */
export async function findTruncation(
  disk: Disk,
  file: File,
  { offset, size, tornEnd }: SegmentEnd,
  { snapDirectory, lacksDatabase, segmentSize = SEGMENT_SIZE }: TruncationOptions,
): Promise<Truncation | undefined> {
  if (size >= segmentSize) return undefined;
  const isWithinRecord = await endsWithinRecord(file, offset, size);
  if (size > offset && !isWithinRecord) return undefined;
  const isTorn = isWithinRecord && tornEnd !== undefined;
  const isCertain = lacksDatabase || await hasPreallocationMark(disk, snapDirectory) ||
    (isTorn && size % SECTOR_SIZE !== 0);
  // etcd leaves a segment short when it repairs it, and keeps a copy with this name.
  if (!isCertain && (!isTorn || await disk.stat(`${file.path}.broken`) !== undefined)) return undefined;
  const found = `the segment ${isCertain ? "was" : "seems to have been"} cut short: ` +
    `it ends ${isWithinRecord ? "within a record, " : ""}at byte ${size} of ${segmentSize}`;
  return { path: file.path, size, isCertain, found };
}

export function truncationError({ path, size, found }: Truncation): WalError {
  return new WalError(path, size, found, ADVICE);
}
