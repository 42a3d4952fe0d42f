/** Judges the point at which a recording's readable WAL ends. Every restore, `verify` and `list` use this verdict. */

import { lostText, type LostTimeline } from "./archive.ts";
import type { Recording } from "./recording.ts";

export type Ending = { readonly kind: "whole" } | Shortfall;

export interface Shortfall {
  /**
   * "early": only pointers lead further, as in a copy that was made while the archiver ran. "hole": the object store
   * has later chunks, heartbeats or bases, or a later timeline is missing.
   */
  readonly kind: "early" | "hole";
  /** The last entry that can be restored. */
  readonly index: number;
  /** How many entries are known to follow it in the same timeline. */
  readonly missingCount: number;
  readonly lost: LostTimeline | undefined;
}

export const READABLE_ADVICE = "To restore everything that is readable, use --to-last-readable.";

/** Returns the ending of `recording`, given that its WAL can be read up to entry `index` and no further. */
export function endingAt(recording: Recording, index: number): Ending {
  const { lastIndex, missingIndex } = recording;
  const lost = recording.lost?.isSuccessor ? recording.lost : undefined;
  const missingCount = Math.max(lastIndex, missingIndex, index) - index;
  if (missingCount === 0 && lost === undefined) return { kind: "whole" };
  return { kind: lastIndex > index || lost !== undefined ? "hole" : "early", index, missingCount, lost };
}

/** Says what is missing. `last` describes the last state that can be restored, as in "revision 7 of TIME". */
export function shortfallText({ kind, index, missingCount, lost }: Shortfall, last: string): string {
  const count = `at least ${missingCount} later ${missingCount === 1 ? "entry" : "entries"}`;
  if (kind === "early") return `the backup ends early, at ${last}: it lacks ${count} of the WAL`;
  const before = `the last state before it is ${last}`;
  const gap = `WAL entry ${index + 1} is missing or damaged: ${before}, and ${count} cannot be restored`;
  if (lost === undefined) return gap;
  return missingCount === 0 ? `${lostText(lost)}; ${before}` : `${gap}; also, ${lostText(lost)}`;
}

/** Returns the warning about a missing timeline that did not replace `recording`, if there is one. */
export function lostRivalText({ lost }: Recording): string | undefined {
  return lost?.isSuccessor === false ? `${lostText(lost)}; an older one has continued beside it` : undefined;
}
