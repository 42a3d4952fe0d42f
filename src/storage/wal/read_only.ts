import type { Disk } from "../../io/disk.ts";
import { silentLogger } from "../../io/log.ts";
import type { Entry } from "../../cluster/raft/mod.ts";
import { listSegments, selectSegments } from "./directory.ts";
import { LogReader, type WalPosition, type WalVisitor } from "./reader.ts";
import { findTruncation, type Truncation, type TruncationOptions } from "./truncation.ts";

export interface WalEnd {
  /** The entries that are not known to be committed. */
  readonly tail: readonly Entry[];
  /** Set if the last segment has lost its end. */
  readonly truncation: Truncation | undefined;
}

/**
 * Reads a WAL as `Wal.open` does, but takes no lock and repairs nothing, so the disk may be read-only. `visitor` gets
 * the committed entries after `from`. Rejects with WalError or DiskError.
 */
export async function readWal(
  disk: Disk,
  directory: string,
  from: WalPosition,
  visitor: WalVisitor,
  options: TruncationOptions = {},
): Promise<WalEnd> {
  const segments = selectSegments(directory, await listSegments(disk, directory, silentLogger), from.index);
  const reader = new LogReader(from, visitor);
  let truncation: Truncation | undefined;
  for (const [position, { name }] of segments.entries()) {
    const path = `${directory}/${name}`;
    const file = await disk.open(path);
    try {
      const isLast = position === segments.length - 1;
      const end = await reader.readSegment(file, path, isLast);
      if (isLast) truncation = await findTruncation(disk, file, end, options);
    } finally {
      await file.close();
    }
  }
  return { tail: reader.finish(), truncation };
}
