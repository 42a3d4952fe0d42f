/**
 * Summarizes the identity and the end of each timeline, against which a member checks its own data. That usually takes
 * a few requests per timeline. If a timeline seems never to have held a key, its archived WAL may also be read to prove
 * it.
 */

import type { ArchivedTimeline } from "../cluster/autopilot/mod.ts";
import { endRangesAt, type Incarnation } from "../cluster/membership/mod.ts";
import type { Archive } from "./archive.ts";
import { unlessDamaged } from "./error.ts";
import { FIRST_REVISION } from "../state/mvcc/mod.ts";
import { endOf, type Manifest } from "./format.ts";
import { isProvenKeyless } from "./keyless.ts";
import type { Timeline } from "./timeline.ts";

/**
 * Summarizes the timelines, oldest first within each cluster. A timeline is skipped only if it has neither a base (not
 * even a damaged one) nor WAL chunks.
 */
export async function summarizeTimelines(archive: Archive): Promise<ArchivedTimeline[]> {
  const summaries: Omit<ArchivedTimeline, "isKeyless">[] = [];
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
    const history = incarnationOf(timeline, base);
    const memberIds = [...new Set([...bases, head].flatMap((one) => one?.memberIds ?? []))];
    const revision = Math.max(base?.revision ?? 0, ...notes.map(([, revision]) => revision));
    if (revision > FIRST_REVISION || !await isProvenKeyless(timeline, bases)) used.add(timeline.name.cluster);
    summaries.push({
      id: timeline.name.id,
      history,
      log: { ranges, commit: Math.max(base?.index ?? 0, chunk?.last ?? 0, missingIndex) },
      peerUrls: head?.peerUrls ?? base?.peerUrls,
      memberIds,
      // Include the cluster's initial members, whose IDs are the keys of `history.marks`.
      members: [...memberIds, ...Object.keys(history.marks)].map((id) => ({ id })),
      revision,
      beganMs: base?.origin.ms ?? 0,
      endMs: Math.max(0, ...notes.map(([, , ms]) => ms)),
    });
  }
  return summaries.map((one) => ({ ...one, isKeyless: !used.has(one.history.clusterId) }));
}

/**
 * Returns the cluster incarnation that a timeline backs up, as the manifest `base` records it. A backup of etcd or of
 * an earlier release has no such record, so its incarnation consists of the cluster ID alone.
 */
export function incarnationOf({ name }: Timeline, base: Manifest | undefined): Incarnation {
  return base?.origin.history ?? { clusterId: name.cluster, marks: {}, ancestors: [] };
}
