import type { Disk, File } from "../../io/disk.ts";
import { silentLogger } from "../../io/log.ts";
import type { Entry } from "../../cluster/raft/mod.ts";
import { listSegments, selectSegments } from "./directory.ts";
import { LogReader, type SegmentEnd, type WalPosition, type WalVisitor } from "./reader.ts";
import { SEGMENT_SIZE } from "./segment.ts";
import { endsWithinRecord, SECTOR_SIZE } from "./tail.ts";

export interface WalEnd {
  /** The entries that are not known to be committed. */
  readonly tail: readonly Entry[];
  /** Set if the last segment has lost its end, as in an interrupted copy. It names the file and its size. */
  readonly truncation: string | undefined;
}

/**
 * Reads a WAL as `Wal.open` does, but takes no lock and repairs nothing, so the disk may be read-only. `visitor` gets
 * the committed entries after `from`. Rejects with WalError or DiskError.
 */
export async function readWal(disk: Disk, directory: string, from: WalPosition, visitor: WalVisitor): Promise<WalEnd> {
  const segments = selectSegments(directory, await listSegments(disk, directory, silentLogger), from.index);
  const reader = new LogReader(from, visitor);
  let truncation: string | undefined;
  for (const [position, { name }] of segments.entries()) {
    const path = `${directory}/${name}`;
    const file = await disk.open(path);
    try {
      const end = await reader.readSegment(file, path, position === segments.length - 1);
      if (await isTruncated(disk, file, path, end)) {
        truncation = `${name} was cut short: it ends within a record, at byte ${end.size} of ${SEGMENT_SIZE}`;
      }
    } finally {
      await file.close();
    }
  }
  return { tail: reader.finish(), truncation };
}

/**
 * Whether the segment ends within a record, and no crash explains that. A crash can end a file there only while appends
 * extend it, and leaves whole sectors. Appends extend a segment beyond its preallocation, and after the repair of a torn
 * tail, which leaves a `.broken` copy: etcd does not preallocate again, and a full disk may not allow it.
 */
async function isTruncated(disk: Disk, file: File, path: string, end: SegmentEnd): Promise<boolean> {
  const { offset, size, tornEnd } = end;
  if (tornEnd === undefined || size >= SEGMENT_SIZE || !await endsWithinRecord(file, offset, size)) return false;
  return size % SECTOR_SIZE !== 0 || await disk.stat(`${path}.broken`) === undefined;
}
