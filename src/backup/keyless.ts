/**
 * Proves that a timeline has never held a key. The revisions that the archiver has recorded cannot prove that, since
 * they are only lower bounds.
 */

import { EntryType } from "../cluster/raft/mod.ts";
import { mayCreateKeys } from "../member/mod.ts";
import { FIRST_REVISION } from "../state/mvcc/mod.ts";
import type { Manifest } from "./format.ts";
import type { Timeline } from "./timeline.ts";
import { walkLog } from "./walk.ts";

/** A log beyond these limits is not read, and so counts as possibly holding keys. */
const CHUNKS_MAX = 200;
const LOG_SIZE_MAX = 16 * 1024 * 1024;

/** `bases` must be all of the timeline's, oldest first. Returns false if any archived entry cannot be read. */
export async function isProvenKeyless(timeline: Timeline, bases: readonly Manifest[]): Promise<boolean> {
  if (bases.length === 0 || bases.some(({ revision }) => revision > FIRST_REVISION)) return false;
  // A folder of archive format 1 may mix data from before and after a restore. Its last base (database copy) then
  // proves nothing about earlier entries, so start from the first.
  const base = timeline.isFormat1 ? bases[0] : bases.at(-1)!;
  const { chunks, heartbeats, missingIndex } = await timeline.log(base.index);
  if (chunks.length > CHUNKS_MAX || chunks.reduce((sum, { size }) => sum + size, 0) > LOG_SIZE_MAX) return false;
  if (timeline.isFormat1 && chunks.some(({ first }, i) => i > 0 && first <= chunks[i - 1].last)) return false;
  let index = base.index;
  let isDamaged = false;
  for await (const { entries } of walkLog(timeline, chunks, base, () => isDamaged = true)) {
    if (entries.some(({ type, data }) => type === EntryType.NORMAL && mayCreateKeys(data))) return false;
    index += entries.length;
  }
  return !isDamaged && missingIndex <= index && [...chunks, ...heartbeats].every(({ last }) => last <= index);
}
