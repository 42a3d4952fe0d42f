/**
 * Warns if an earlier `recover` left out entries that the backup has. A second run cannot add them, because it reads
 * only the new cluster's timelines.
 *
 * Release 0.2.0 did not record the source cluster, so there is no warning if that release ran the earlier `recover`.
 */

import { type Archive, hasForked, readRecordings } from "../../backup/mod.ts";
import { compareLogs, type Incarnation } from "../../cluster/membership/mod.ts";
import type { Console } from "../../terminal/command_line/mod.ts";

/**
 * Warns if the cluster was recovered without --archive although the archive had later entries. Returns whether it has
 * warned.
 */
export async function warnOfOmitted(
  archive: Archive | undefined,
  history: Incarnation,
  console: Console,
): Promise<boolean> {
  const [source] = history.ancestors;
  if (archive === undefined || source?.commitWithoutArchive === undefined) return false;
  // Find the timeline that the earlier run would have used with --archive.
  const log = { ranges: source.ranges ?? [], commit: source.commitWithoutArchive };
  const later = (await readRecordings(archive, source.clusterId)).findLast((one) => !hasForked(one, log));
  if (later?.end === undefined || compareLogs(later.end, source) <= 0) return false;
  const { id, end } = later;
  console.error(
    `Warning: the backup has entries that an earlier recovery did not take, and this run cannot add them.\n` +
      `That recovery ended at entry ${source.index}, revision ${source.revision}. ` +
      `Timeline ${id} ends at entry ${end.index}, revision ${end.revision}.\n` +
      `To get them, and give up all writes since that recovery: keelson backup restore --from ${archive.address} --timeline ${id}\n`,
  );
  return true;
}
