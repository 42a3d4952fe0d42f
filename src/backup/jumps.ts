/**
 * Refuses a time whose state depends on which clock was right around a recorded jump. The rule is the one by which a
 * member reads its own history (member/times/possible_times.ts), with spans in the place of its stretches.
 */

import { offsetsOf, possibleTimes, revisionsAt, type RevisionTime, type TimedStretch } from "../member/mod.ts";
import { BackupError } from "./error.ts";
import type { Note } from "./format.ts";
import type { Recording, Span } from "./recording.ts";
import { exactTimeText } from "./target.ts";

/** Rejects with BackupError unless all possible times give the revision that `chosen` has recorded for `ms`. */
export async function requireCertainTime(recording: Recording, chosen: Span, ms: number): Promise<void> {
  if (!recording.spans.some(({ after }) => after === "clock")) return;
  const spans = recording.spans.filter(({ isTimed }) => isTimed);
  const stretches = spans.map((span, i) => stretchOf(span, spans[i - 1], recording.spans));
  const nowMs = Math.max(ms, recording.end!.ms);
  const notes: RevisionTime[] = [];
  // Only the notes around `ms` can decide, so the others are not read.
  for (const [i, offsets] of offsetsOf(stretches, nowMs).entries()) {
    const found = [spans[i].from, spans[i].to];
    for (const offsetMs of new Set(offsets)) found.push(...await notesAround(recording, spans[i], ms - offsetMs));
    const own = found.filter(([, revision]) => revision > stretches[i].afterRevision).sort((a, b) => a[2] - b[2]);
    notes.push(...own.map(([, revision, ms]) => ({ revision, ms })));
  }
  const anchors = stretches.filter((_, i) => spans[i].after === "clock" && spans[i].from[1] === spans[i - 1]?.to[1]);
  const { surely, possibly } = revisionsAt(possibleTimes(notes, stretches, anchors, nowMs), ms);
  const [[, recorded] = chosen.to] = await notesAround(recording, chosen, ms);
  if (surely?.revision === recorded && possibly?.revision === recorded) return;
  const first = Math.min(recorded, surely?.revision ?? spans[0].firstRevision);
  const last = Math.max(recorded, possibly?.revision ?? 0);
  const range = surely === undefined
    ? `revision ${last} or an earlier one`
    : `one of the revisions ${first} to ${last}`;
  throw new BackupError(
    `the state at ${exactTimeText(ms)} is uncertain, because the clock jumped: the cluster was at ${range}\n` +
      `The clock showed that time at revision ${recorded}. Select one with --to-revision.`,
  );
}

function stretchOf(span: Span, previous: Span | undefined, all: readonly Span[]): TimedStretch {
  const { from, to } = span;
  const laterJumps = all.slice(all.indexOf(span) + 1).flatMap(({ jump }) => jump ?? []);
  return {
    afterRevision: previous?.to[1] ?? from[1] - 1,
    lastRevision: to[1],
    startMs: from[2],
    durationMs: to[2] - from[2],
    correctionMs: laterJumps.filter(({ firstIndex }) => firstIndex <= to[0]).reduce((sum, { ms }) => sum + ms, 0),
  };
}

/** Returns the span's last note by `ms` and the next one, or none if `ms` is outside the span. */
async function notesAround({ timeline, chunks }: Recording, { from, to }: Span, ms: number): Promise<Note[]> {
  if (ms < from[2] || ms > to[2]) return [];
  const own = chunks.filter(({ first, last }) => last > from[0] && first <= to[0]).sort((a, b) => a.last - b.last);
  let before = from;
  let after = to;
  let low = 0;
  let high = own.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const notes = (await timeline.readHead(own[middle])).notes.filter(([index]) => from[0] < index && index <= to[0]);
    const later = notes.find((note) => note[2] > ms);
    before = notes.findLast((note) => note[2] <= ms) ?? before;
    after = later ?? after;
    if (later === undefined) low = middle + 1;
    else high = middle;
  }
  return [before, after];
}
