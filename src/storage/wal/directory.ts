/** The files of a WAL directory. */

import type { Disk } from "../../io/disk.ts";
import type { Logger } from "../../io/log.ts";
import { LOST_AND_FOUND } from "../path.ts";
import { damage } from "./error.ts";
import { parseSegmentName, type SegmentName } from "./segment.ts";

/** Lists a directory's segments in order. It warns about other files, except temporary ones and `lost+found`. */
export async function listSegments(disk: Disk, directory: string, log: Logger): Promise<SegmentName[]> {
  const segments: SegmentName[] = [];
  for (const name of await disk.list(directory)) {
    const segment = parseSegmentName(name);
    if (segment !== undefined) segments.push(segment);
    else if (!name.endsWith(".tmp") && name !== LOST_AND_FOUND) {
      log.warn("ignored file in WAL directory", { "path": name });
    }
  }
  return segments;
}

/** The segments needed to read from `index` on: the last one that starts at or before it, and all after. */
export function selectSegments(directory: string, all: SegmentName[], index: number): SegmentName[] {
  let start = all.length - 1;
  while (start >= 0 && all[start].firstIndex > index) start--;
  if (start < 0) {
    throw damage(directory, 0, all.length === 0 ? "no segment" : `no segment that holds entry ${index + 1}`);
  }
  const selected = all.slice(start);
  for (let i = 1; i < selected.length; i++) {
    const { name, sequence } = selected[i];
    const previous = selected[i - 1];
    if (sequence !== previous.sequence + 1) {
      throw damage(`${directory}/${name}`, 0, `segment ${previous.sequence + 1} before this one is missing`);
    }
  }
  return selected;
}
