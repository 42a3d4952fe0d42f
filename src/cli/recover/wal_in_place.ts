/**
 * Replaces the WAL in a directory that cannot be renamed, such as the mount point of a dedicated disk.
 *
 * Readers of a WAL start at the last segment whose first index is low enough. The new WAL is one segment that starts at
 * index 0, so once it has the highest sequence number it hides all old ones. That one rename is the switch; the old
 * segments have been hard-linked into another directory by then, and what follows only tidies up.
 */

import { join } from "node:path";
import { systemDisk } from "../../io/system/mod.ts";
import { parseSegmentName, segmentName } from "../../storage/wal/mod.ts";

const FIRST = segmentName(0, 0);

/**
 * Replaces the WAL in `directory` without renaming that directory. `other` is a subdirectory that holds the new WAL
 * before the call, and the old one afterwards.
 */
export async function exchangeWalInPlace(directory: string, other: string): Promise<void> {
  const waiting = join(directory, "recovered.tmp");
  await systemDisk.rename(join(other, FIRST), waiting);
  const old = await segmentsOf(directory);
  for (const { name } of old) await systemDisk.link(join(directory, name), join(other, name));
  await systemDisk.syncDirectory(other);
  await systemDisk.rename(waiting, join(directory, segmentName(old.at(-1)!.sequence + 1, 0)));
  await systemDisk.syncDirectory(directory);
  await removeHiddenSegments(directory);
}

/** Removes the old segments after the switch. It is idempotent, but no member may have run on the new WAL yet. */
export async function removeHiddenSegments(directory: string): Promise<void> {
  const segments = await segmentsOf(directory);
  const own = segments.pop()!;
  if (own.name === FIRST || own.firstIndex > 0) return;
  for (const { name } of segments) await systemDisk.remove(join(directory, name));
  await systemDisk.syncDirectory(directory);
  await systemDisk.rename(join(directory, own.name), join(directory, FIRST));
  await systemDisk.syncDirectory(directory);
}

async function segmentsOf(directory: string) {
  return (await systemDisk.list(directory)).flatMap((name) => parseSegmentName(name) ?? []);
}
