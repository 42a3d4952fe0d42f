import type { Disk } from "../../io/disk.ts";
import { silentLogger } from "../../io/log.ts";
import type { Entry } from "../../cluster/raft/mod.ts";
import { listSegments, selectSegments } from "./directory.ts";
import { LogReader, type WalPosition, type WalVisitor } from "./reader.ts";

/**
 * Reads a WAL as `Wal.open` does, but takes no lock and repairs nothing, so the disk may be read-only. `visitor` gets
 * the committed entries after `from`; the rest are returned. Rejects with WalError or DiskError.
 */
export async function readWal(disk: Disk, directory: string, from: WalPosition, visitor: WalVisitor): Promise<Entry[]> {
  const segments = selectSegments(directory, await listSegments(disk, directory, silentLogger), from.index);
  const reader = new LogReader(from, visitor);
  for (const [position, { name }] of segments.entries()) {
    const path = `${directory}/${name}`;
    const file = await disk.open(path);
    await reader.readSegment(file, path, position === segments.length - 1).finally(() => file.close());
  }
  return reader.finish();
}
