/** `backup list` prints the periods and revisions that can be restored. */

import {
  type Archive,
  endingAt,
  exactTimeText,
  NoBackupError,
  type Origin,
  ownershipOf,
  type Recording,
  shortfallText,
  type Span,
  summarizeTimelines,
} from "../../backup/mod.ts";
import { formatSize } from "../../base/text/size.ts";
import type { Invocation } from "../../terminal/command_line/mod.ts";
import { openArchive, recordingsIn } from "./clusters.ts";

const ORIGINS: Readonly<Record<Origin["reason"], string>> = {
  first: "",
  diverged: "the cluster was restored, re-created or rolled back",
  forced: "the cluster was started with --force-new-cluster",
  gap: "entries were purged before they were stored",
  damage: "the previous timeline was damaged",
};

export async function listBackups({ flags, console }: Invocation): Promise<void> {
  const isForParent = flags.boolean("for-parent");
  const opening = openArchive(flags.string("from"), flags.string("backup-key-file"), console, !isForParent);
  if (isForParent) {
    console.out(`${JSON.stringify({ timelines: await summariesOf(opening) })}\n`);
    return;
  }
  const recordings = await recordingsIn(await opening);
  if (recordings.length === 0) console.out(`${flags.string("from")} holds no backup yet\n`);
  const { owner } = ownershipOf(recordings);
  const clusters = [...Map.groupBy(recordings, ({ timeline }) => timeline.name.cluster)];
  const startOf = (own: Recording[]) => own.find(({ bases }) => bases.length > 0)?.bases[0].ms ?? 0;
  for (const [cluster, own] of clusters.sort((a, b) => startOf(a[1]) - startOf(b[1]))) {
    console.out(`cluster ${cluster}\n`);
    for (const recording of own) {
      const lines = linesOf(recording, new Set(await recording.timeline.verified()), recording === own[0]);
      if (recording === owner && recordings.length > 1) lines.push(`(timeline ${owner.id} owns the backup)`);
      console.out(lines.map((line) => `  ${line}\n`).join(""));
    }
  }
}

/** Returns no timelines if there is no backup yet. Other errors reject, since they do not prove an empty backup. */
async function summariesOf(opening: Promise<Archive>): ReturnType<typeof summarizeTimelines> {
  try {
    const archive = await opening;
    const timelines = await summarizeTimelines(archive);
    // This rejects if pointers prove that the backup is not empty.
    if (timelines.length === 0) await recordingsIn(archive);
    return timelines;
  } catch (error) {
    if (error instanceof NoBackupError) return [];
    throw error;
  }
}

function linesOf(recording: Recording, proven: ReadonlySet<number>, isFirst: boolean): string[] {
  const { id, bases, spans, end, damage, isMixed, timeline } = recording;
  const lines: string[] = [];
  const origin = isFirst || bases.length === 0 ? "" : ORIGINS[bases[0].origin.reason];
  if (origin !== "") lines.push(`(new timeline: ${origin})`);
  if (isMixed && !isFirst) {
    lines.push("(two incarnations under one cluster ID: of this one, only the base can be restored)");
  }
  for (const [i, span] of spans.entries()) {
    if (i > 0) lines.push(`(${breakText(spans[i - 1], span)})`);
    const count = span.bases.length;
    const provenCount = span.bases.filter(({ index }) => proven.has(index)).length;
    lines.push([
      timesOf(span),
      `revision ${span.firstRevision} to ${span.lastRevision}`,
      `${count} ${count === 1 ? "base" : "bases"}, ${provenCount} proven`,
      formatSize(span.size),
      `timeline ${id}${timeline.isFormat1 ? " (format 1)" : ""}`,
    ].join("   "));
  }
  const ending = end && endingAt(recording, end.index);
  if (ending === undefined) lines.push(`(timeline ${id} has no readable base)`);
  else if (ending.kind !== "whole") lines.push(`(${shortfallText(ending, `revision ${end!.revision}`)})`);
  return [...lines, ...damage.map((text) => `(${text})`)];
}

function breakText(before: Span, span: Span): string {
  if (span.after === "gap") return "WAL entries are missing or damaged";
  const cause = span.after === "clock" ? "the clock jumped" : "not observed";
  return `${cause}: revisions ${before.lastRevision}-${span.firstRevision} can be restored only with --to-revision`;
}

/** Formats the start and the end of a span. Both are rounded towards the middle, so that `--to-time` accepts them. */
function timesOf({ isTimed, from: [, , fromMs], to: [, , toMs] }: Span): string {
  if (!isTimed) return "no time yet";
  const rounded = [Math.ceil(fromMs / 1000) * 1000, Math.floor(toMs / 1000) * 1000];
  return (rounded[0] <= rounded[1] ? rounded : [fromMs, toMs]).map(exactTimeText).join(" to ");
}
