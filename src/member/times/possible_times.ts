/** Finds the revision at a time, given that a jump of the clock leaves two possible times for the notes before it. */

import { type Doubt, doubtsOf, type TimedStretch } from "./overlaps.ts";
import { hasSeen, JUMP_MS_MIN } from "./stretches.ts";
import { type RevisionTime, UNKNOWN } from "./times_file.ts";

const TRUSTED_CLOCK = { correctionMs: 0, doubt: { aheadMs: 0, behindMs: 0 } };

/** A revision, and the earlier and the later of its possible times. Both are UNKNOWN if it has none. */
export interface DatedRevision {
  readonly revision: number;
  readonly earliestMs: number;
  readonly latestMs: number;
}

/** Returns, for each stretch, what may have to be added to its recorded times. */
export function offsetsOf(stretches: readonly TimedStretch[], nowMs: number): number[][] {
  return doubtsOf(stretches, nowMs).map((doubt, i) => {
    const { correctionMs } = stretches[i];
    return [0, correctionMs, ...doubtfulTimes(0, correctionMs, doubt)];
  });
}

/** Returns the earliest and the latest time that an overlap of stretches (overlaps.ts) makes possible. */
function doubtfulTimes(ms: number, correctionMs: number, { aheadMs, behindMs }: Doubt): number[] {
  return [
    ...aheadMs > 0 ? [ms + Math.min(0, correctionMs) - aheadMs] : [],
    ...behindMs > 0 ? [ms + Math.max(0, correctionMs) + behindMs] : [],
  ];
}

/**
 * Dates the notes, and the revision at which each of the `anchors` began. The possible times are the recorded one, the
 * one that later jumps correct it to, and those that an overlap with another process suggests. A time after `nowMs` is
 * not possible, and nor is a recorded time that lies before the preceding note if the corrected one does not.
 */
export function possibleTimes(
  notes: readonly RevisionTime[],
  stretches: readonly TimedStretch[],
  anchors: readonly TimedStretch[],
  nowMs: number,
): DatedRevision[] {
  const doubts = doubtsOf(stretches, nowMs);
  const clocks = stretches.map(({ correctionMs }, i) => ({ correctionMs, doubt: doubts[i] }));
  let at = 0;
  const noted = notes.map((note) => {
    while (at + 1 < stretches.length && stretches[at].lastRevision < note.revision) at++;
    return { ...note, ...hasSeen(stretches[at], note.revision) ? clocks[at] : TRUSTED_CLOCK };
  });
  const begun = anchors.map((one) => ({
    revision: one.afterRevision,
    ms: one.startMs,
    ...clocks[stretches.indexOf(one)],
  }));
  const isPast = (ms: number): boolean => ms <= nowMs + JUMP_MS_MIN;
  let floorMs = 0;
  return [...noted, ...begun].sort((a, b) => a.revision - b.revision).map(({ revision, ms, correctionMs, doubt }) => {
    const correctedMs = ms + correctionMs;
    const candidates = ms < floorMs && correctedMs >= floorMs ? [correctedMs] : [ms, correctedMs];
    const known = ms === UNKNOWN ? [] : candidates.filter(isPast);
    if (known.length === 0) return { revision, earliestMs: UNKNOWN, latestMs: UNKNOWN };
    floorMs = Math.min(...known);
    const times = [...known, ...doubtfulTimes(ms, correctionMs, doubt).filter(isPast)];
    return { revision, earliestMs: Math.min(...times), latestMs: Math.max(...times) };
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
