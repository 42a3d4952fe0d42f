/**
 * Summarizes the identity and the end of each timeline, against which a member or an archiver checks its own data. That
 * takes a few requests per timeline.
 */

import type { ArchivedTimeline } from "../cluster/autopilot/mod.ts";
import { type BackupEnd, endRangesAt } from "../cluster/membership/mod.ts";
import type { Archive } from "./archive.ts";
import { unlessDamaged } from "./error.ts";
import { endOf } from "./format.ts";
import type { Head } from "./heads.ts";
import { incarnationOf, type Lineage, ownershipOf, rankIn } from "./ownership.ts";

export type TimelineSummary = Lineage & ArchivedTimeline;

/**
 * Summarizes the timelines, in the order of their names. A timeline is skipped only if it has neither a base (not even
 * a damaged one) nor WAL chunks.
 */
export async function summarizeTimelines(archive: Archive, archiveHead?: Head): Promise<TimelineSummary[]> {
  const timelines = await archive.timelines();
  archiveHead ??= await archive.heads.read();
  const summaries: Omit<TimelineSummary, "role">[] = [];
  for (const timeline of timelines) {
    const { name } = timeline;
    let isDamaged = false;
    const bases = await timeline.bases(() => isDamaged = true);
    const base = bases.at(-1);
    const { chunks, heartbeats, missingIndex } = await timeline.log(base?.index ?? 0);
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
    const origin = base?.origin;
    const history = incarnationOf({ name, origin });
    // The cluster's initial members are the keys of its marks.
    const memberIds = [...[...bases, head].flatMap((one) => one?.memberIds ?? []), ...Object.keys(history.marks)];
    summaries.push({
      name,
      origin,
      history,
      rank: rankIn(archiveHead, name),
      members: [...new Set(memberIds)].map((id) => ({ id })),
      log: { ranges, commit: Math.max(base?.index ?? 0, chunk?.last ?? 0, missingIndex) },
      revision: Math.max(base?.revision ?? 0, ...notes.map(([, revision]) => revision)),
      endIndex: end?.index ?? 0,
      endMs: Math.max(0, ...notes.map(([, , ms]) => ms)),
    });
  }
  const { owner, rivals, replaced, awaited } = ownershipOf(summaries);
  const roleOf = (one: (typeof summaries)[number]): TimelineSummary["role"] => {
    if (one === owner) return "owner";
    if (rivals.includes(one)) return "rival";
    if (replaced.includes(one)) return "replaced";
    return awaited.includes(one) ? "awaited" : "other";
  };
  return summaries.map((one) => ({ ...one, role: roleOf(one) }));
}

/** Returns where the owner's timeline ends, unless the archive has no undisputed owner. */
export function backupEndOf(all: readonly TimelineSummary[]): BackupEnd | undefined {
  const owner = all.find(({ role }) => role === "owner");
  if (owner === undefined || all.some(({ role }) => role === "rival")) return undefined;
  return { timeline: owner.name.folder, index: owner.endIndex, ms: owner.endMs };
}
