/**
 * Finds the jumps of the clock between two processes. A stretch that began before an earlier one had ended shows one:
 * either its clock was behind, or the earlier stretch's clock was ahead. The downtime is unknown, so the error may be
 * larger than the overlap, as far as the neighboring stretches leave time for it.
 */

import { JUMP_MS_MIN, type Stretch } from "./stretches.ts";

/** How far the clock of a stretch may have been off. Both are 0 if nothing suggests that it was. */
export interface Doubt {
  readonly aheadMs: number;
  readonly behindMs: number;
}

export type TimedStretch = Pick<Stretch, "afterRevision" | "lastRevision" | "startMs" | "durationMs" | "correctionMs">;

/** Returns the doubt of each stretch. A stretch that ended after `nowMs` proves nothing: its clock was plainly ahead. */
export function doubtsOf(stretches: readonly TimedStretch[], nowMs: number): Doubt[] {
  const periods = stretches.map(({ afterRevision, lastRevision, startMs, durationMs, correctionMs }, i) => {
    // An overlap counts only if the jumps that the processes have seen themselves do not explain it.
    const fromMs = startMs + Math.max(0, correctionMs);
    const toMs = startMs + durationMs + Math.min(0, correctionMs);
    // The wrong clock of an earlier process leaves no trace if nothing was written.
    const isUsed = lastRevision > afterRevision || i === stretches.length - 1;
    return { fromMs, toMs, isEvidence: isUsed && toMs <= nowMs + JUMP_MS_MIN, aheadMs: 0, behindMs: 0 };
  });
  const evidence = periods.filter(({ isEvidence }) => isEvidence);
  for (const [i, later] of evidence.entries()) {
    for (const earlier of evidence.slice(0, i)) {
      const overlapMs = earlier.toMs - later.fromMs;
      if (overlapMs < JUMP_MS_MIN) continue;
      earlier.aheadMs = Math.max(earlier.aheadMs, overlapMs);
      later.behindMs = Math.max(later.behindMs, overlapMs);
    }
  }
  for (const [i, one] of evidence.entries()) {
    const before = evidence.slice(0, i).findLast(({ aheadMs }) => aheadMs === 0);
    const after = periods.slice(periods.indexOf(one) + 1).find(({ fromMs }) => fromMs >= one.toMs + one.behindMs);
    if (one.aheadMs > 0 && before !== undefined) one.aheadMs = Math.max(one.aheadMs, one.fromMs - before.toMs);
    if (one.behindMs > 0 && after !== undefined) {
      one.behindMs = Math.max(one.behindMs, Math.min(after.fromMs, nowMs) - one.toMs);
    }
  }
  return periods.map(({ aheadMs, behindMs }) => ({ aheadMs, behindMs }));
}
