/** The identity and the end of each timeline, at the cost of a few requests each. A member checks its own data against them. */

import { endRangesAt, type FailoverLog, type Incarnation } from "../cluster/membership/mod.ts";
import type { Archive } from "./archive.ts";
import { unlessDamaged } from "./error.ts";
import { endOf, type Manifest } from "./format.ts";
import type { Timeline } from "./timeline.ts";

export interface TimelineSummary {
  readonly id: string;
  readonly history: Incarnation;
  /** Committed up to the last entry that an object's name mentions. */
  readonly log: FailoverLog;
  /** The highest that a readable object mentions. */
  readonly revision: number;
  readonly peerUrls: readonly string[] | undefined;
  /** Those that its bases and its last chunk record. */
  readonly memberIds: readonly string[];
  /** In milliseconds since 1970; 0 if no base can be read. */
  readonly beganMs: number;
  readonly endMs: number;
}

/** In the order in which they began within each cluster. A timeline whose first base was never completed is left out. */
export async function summarizeTimelines(archive: Archive): Promise<TimelineSummary[]> {
  const summaries: TimelineSummary[] = [];
  for (const timeline of await archive.timelines()) {
    let isDamaged = false;
    const bases = await timeline.bases(() => isDamaged = true), base = bases.at(-1);
    const { chunks, heartbeats } = await timeline.log(base?.index);
    if (base === undefined && chunks.length === 0 && !isDamaged) continue;
    const [chunk, beat] = [chunks.toSorted((a, b) => a.last - b.last).at(-1), heartbeats.at(-1)];
    const head = chunk && await unlessDamaged(timeline.readHead(chunk));
    const heartbeat = beat && await unlessDamaged(timeline.readHeartbeat(beat));
    const notes = [base?.current, head?.current, head?.notes.at(-1), heartbeat?.current].flatMap((note) =>
      note ? [note] : []
    );
    const end = head === undefined ? base : endOf(head);
    const ranges = end === undefined ? [] : endRangesAt(head?.ranges ?? base?.ranges ?? [], end);
    summaries.push({
      id: timeline.name.id,
      history: incarnationOf(timeline, base),
      log: { ranges, commit: Math.max(base?.index ?? 0, chunk?.last ?? 0) },
      peerUrls: head?.peerUrls ?? base?.peerUrls,
      memberIds: [...new Set([...bases, head].flatMap((one) => one?.memberIds ?? []))],
      revision: Math.max(base?.revision ?? 0, ...notes.map(([, revision]) => revision)),
      beganMs: base?.origin.ms ?? 0,
      endMs: Math.max(0, ...notes.map(([, , ms]) => ms)),
    });
  }
  return summaries;
}

/** A timeline of etcd or of an earlier release is known by its cluster ID alone. */
export function incarnationOf({ name }: Timeline, base: Manifest | undefined): Incarnation {
  return base?.origin.history ?? { clusterId: name.cluster, marks: {}, ancestors: [] };
}
