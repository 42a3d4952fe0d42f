import type { Disk } from "../../io/disk.ts";
import type { Logger } from "../../io/log.ts";
import { parseSegmentName } from "./segment.ts";

/** Lets a reader of the WAL delay the purging of segments that the member itself no longer needs. */
export interface SegmentRetention {
  /** Returns the index of the first entry that must be kept, or Infinity if none must. Never rejects. */
  firstRetainedIndex(): Promise<number>;
  /** Called before the entries up to and including `index` are removed. */
  onPurging(index: number): void;
}

export interface PurgeOptions {
  readonly directory: string;
  /** The number of segments to keep, including those in use. With 0, all are kept. */
  readonly countMax: number;
  /** Sequence of the oldest segment that is still needed. */
  readonly firstNeeded: number;
  readonly retention?: SegmentRetention;
  readonly log: Logger;
}

/**
 * Removes the oldest segments beyond `countMax`, except those still needed or retained. Oldest first, so that a crash
 * leaves a log without a gap. Rejects with DiskError.
 */
export async function purgeSegments(disk: Disk, options: PurgeOptions): Promise<void> {
  const { directory, countMax, firstNeeded, retention, log } = options;
  if (countMax === 0) return;
  const segments = (await disk.list(directory)).map(parseSegmentName).filter((name) => name !== undefined);
  const retainedIndex = await retention?.firstRetainedIndex() ?? Infinity;
  const firstRetained = segments.findLastIndex(({ firstIndex }) => firstIndex <= retainedIndex);
  for (const [position, { name, sequence }] of segments.slice(0, -countMax).entries()) {
    if (sequence >= firstNeeded || position >= firstRetained) return;
    retention?.onPurging(segments[position + 1].firstIndex - 1);
    const path = `${directory}/${name}`;
    await disk.remove(path);
    log.info("purged", { path });
  }
}
