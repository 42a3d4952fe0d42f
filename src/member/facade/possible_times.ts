/** Finds the revision at a time, given that a jump of the clock leaves two possible times for the notes before it. */

import { hasSeen, JUMP_MS_MIN, type Stretch } from "./stretches.ts";
import { type RevisionTime, UNKNOWN } from "./times_file.ts";

/** A revision, and the earlier and the later of its possible times. Both are UNKNOWN if it has none. */
export interface DatedRevision {
  readonly revision: number;
  readonly earliestMs: number;
  readonly latestMs: number;
}

/**
 * Dates the notes, and the revision at which each of the `anchors` began. The possible times are the recorded one and
 * the one that later jumps correct it to. A time after `nowMs` is not possible, and nor is a recorded time that lies
 * before the preceding note if the corrected one does not.
 */
export function possibleTimes(
  notes: readonly RevisionTime[],
  stretches: readonly Stretch[],
  anchors: readonly Stretch[],
  nowMs: number,
): DatedRevision[] {
  let at = 0;
  const noted = notes.map((note) => {
    while (at + 1 < stretches.length && stretches[at].lastRevision < note.revision) at++;
    return { ...note, correctionMs: hasSeen(stretches[at], note.revision) ? stretches[at].correctionMs : 0 };
  });
  const begun = anchors.map(({ afterRevision, startMs, correctionMs }) => ({
    revision: afterRevision,
    ms: startMs,
    correctionMs,
  }));
  let floorMs = 0;
  return [...noted, ...begun].sort((a, b) => a.revision - b.revision).map(({ revision, ms, correctionMs }) => {
    const correctedMs = ms + correctionMs;
    const candidates = ms < floorMs && correctedMs >= floorMs ? [correctedMs] : [ms, correctedMs];
    const times = ms === UNKNOWN ? [] : candidates.filter((one) => one <= nowMs + JUMP_MS_MIN);
    if (times.length === 0) return { revision, earliestMs: UNKNOWN, latestMs: UNKNOWN };
    floorMs = Math.min(...times);
    return { revision, earliestMs: floorMs, latestMs: Math.max(...times) };
  });
}

/**
 * Returns the newest revision that was surely written by `ms`, and the newest that may have been. They differ only if a
 * jump of the clock makes the result uncertain.
 */
export function revisionsAt(
  dated: readonly DatedRevision[],
  ms: number,
): { surely: DatedRevision | undefined; possibly: DatedRevision | undefined } {
  const known = dated.filter(({ latestMs }) => latestMs !== UNKNOWN);
  const later = known.findIndex(({ latestMs }) => latestMs > ms);
  return {
    surely: known[(later === -1 ? known.length : later) - 1],
    possibly: known.findLast(({ earliestMs }) => earliestMs <= ms),
  };
}
