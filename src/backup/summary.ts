/**
 * Summarizes the identity and the end of each timeline, against which a member checks its own data. That usually takes
 * a few requests per timeline. If a timeline seems never to have held a key, its archived WAL may also be read to prove
 * it.
 */

import type { ArchivedTimeline } from "../cluster/autopilot/mod.ts";
import { endRangesAt } from "../cluster/membership/mod.ts";
import type { Archive } from "./archive.ts";
import { unlessDamaged } from "./error.ts";
import { FIRST_REVISION } from "../state/mvcc/mod.ts";
import { endOf } from "./format.ts";
import { isProvenKeyless } from "./keyless.ts";
import { type Lineage, lineageOf, lineOf } from "./succession.ts";

export interface TimelineSummary extends Lineage, Omit<ArchivedTimeline, keyof Lineage> {
  /** False if this timeline is proven never to have held a key. */
  readonly mayHaveKeys: boolean;
}

/**
 * Summarizes the timelines, oldest first within each cluster. A timeline is skipped only if it has neither a base (not
 * even a damaged one) nor WAL chunks.
 */
export async function summarizeTimelines(archive: Archive): Promise<TimelineSummary[]> {
  const summaries: Omit<TimelineSummary, "isKeyless">[] = [];
  /** The clusters that have held a key, or may have. */
  const used = new Set<string>();
  for (const timeline of await archive.timelines()) {
    let isDamaged = false;
    const bases = await timeline.bases(() => isDamaged = true);
    const base = bases.at(-1);
    const { chunks, heartbeats, missingIndex } = await timeline.log(base?.index ?? 0);
    if (base === undefined || isDamaged) used.add(timeline.name.cluster);
    if (base === undefined && chunks.length === 0 && !isDamaged) continue;
    const chunk = chunks.toSorted((a, b) => a.last - b.last).at(-1);
    const beat = heartbeats.at(-1);
    const head = chunk && await unlessDamaged(timeline.readHead(chunk));
    const heartbeat = beat && await unlessDamaged(timeline.readHeartbeat(beat));
    const notes = [base?.current, head?.current, head?.notes.at(-1), heartbeat?.current].flatMap((note) =>
      note ? [note] : []
    );
    const end = head === undefined ? base : endOf(head);
    const ranges = end === undefined ? [] : endRangesAt(head?.ranges ?? base?.ranges ?? [], end);
    const revision = Math.max(base?.revision ?? 0, ...notes.map(([, revision]) => revision));
    const mayHaveKeys = isDamaged || revision > FIRST_REVISION || !await isProvenKeyless(timeline, bases);
    if (mayHaveKeys) used.add(timeline.name.cluster);
    summaries.push({
      ...lineageOf(timeline, bases, head?.memberIds),
      mayHaveKeys,
      log: { ranges, commit: Math.max(base?.index ?? 0, chunk?.last ?? 0, missingIndex) },
      peerUrls: head?.peerUrls ?? base?.peerUrls,
      revision,
      beganMs: base?.origin.ms ?? 0,
      endMs: Math.max(0, ...notes.map(([, , ms]) => ms)),
    });
  }
  return summaries.map((one) => ({ ...one, isKeyless: !used.has(one.history.clusterId) }));
}

/** Returns the restorable timelines that have held keys, and that neither succeed `chosen` nor are succeeded by it. */
export function unrelatedTo(chosen: TimelineSummary, all: readonly TimelineSummary[]): TimelineSummary[] {
  const line = lineOf(chosen, all);
  return all.filter((one) => one.mayHaveKeys && one.beganMs > 0 && !line.has(one) && !lineOf(one, all).has(chosen));
}
