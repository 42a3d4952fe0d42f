/**
 * Reconstructs a past state: loads a base (database copy), and applies the archived WAL after it with the same code
 * that members run.
 *
 * A replay to a revision stops after the entry that created the revision. A replay to a time stops after the last entry
 * that the archiver had seen applied by then, never later. A revision or time that the backup does not reach is
 * refused. The newest state is refused if the backup is incomplete, unless the target tolerates that.
 */

import { assert } from "../base/assert.ts";
import { timeText } from "../base/text/time_text.ts";
import type { OfflineState } from "../member/mod.ts";
import { chooseRecording } from "./choice.ts";
import { loadBase, type LoadParts } from "./database_file.ts";
import { type Ending, endingAt, lostRivalText, READABLE_ADVICE, shortfallText } from "./ending.ts";
import { BackupError, unlessDamaged } from "./error.ts";
import type { Manifest, Note } from "./format.ts";
import { RevisionCheck } from "./format1.ts";
import { requireCertainTime } from "./jumps.ts";
import type { Recording, Span } from "./recording.ts";
import { TIME_PRECISION_MS } from "./archiver/notes.ts";
import { isLastReadable, type Target } from "./target.ts";
import { walkLog } from "./walk.ts";

/** Where the replay of a backup's WAL stops: at its newest entry, or at a revision, a time or a log index. */
export type Goal =
  | Exclude<Target, { readonly kind: "time" }>
  | { readonly kind: "time"; readonly ms: number; readonly span: Span }
  | { readonly kind: "index"; readonly index: number };

export interface Replayed {
  readonly recording: Recording;
  /** The reconstructed state, which the caller must close. */
  readonly state: OfflineState;
  readonly base: Manifest;
  /** The time by which the cluster had applied all entries in the state, in milliseconds since 1970. */
  readonly ms: number;
  /** Entries applied on top of the base. */
  readonly entryCount: number;
  /** Undefined if the replay has reached a revision, time or index. Otherwise it has read the WAL to its end. */
  readonly ending: Ending | undefined;
  /** If the goal is a time, the note of the first entry that was left out. */
  readonly next?: Note;
  /** Messages about damaged objects that were skipped. */
  readonly damage: readonly string[];
  /** The timelines that were left out because none of their bases can be read. */
  readonly skippedIds?: readonly string[];
}

class NoReadableBaseError extends BackupError {}

/** Called after each chunk with the entry reached. */
export type OnProgress = (index: number) => void;

/** Reconstructs the cluster's state at `target`. Rejects with BackupError if the archive does not cover the target. */
export async function stateAt(
  recordings: readonly Recording[],
  target: Target,
  parts: LoadParts,
  onProgress?: OnProgress,
): Promise<Replayed> {
  const { recording, span } = chooseRecording(recordings, target);
  const goal: Goal = target.kind === "time" ? { ...target, span: span! } : target;
  if (goal.kind === "time") await requireCertainTime(recording, goal.span, goal.ms);
  let replayed: Replayed;
  try {
    replayed = await replay(recording, goal, parts, onProgress);
  } catch (error) {
    const others = recordings.filter((other) => other !== recording && other.end !== undefined);
    if (!(error instanceof NoReadableBaseError) || others.length === 0) throw error;
    if (!isLastReadable(target)) throw new BackupError(`${error.message}\n${READABLE_ADVICE}`, { cause: error });
    return await stateAt([...others, { ...recording, end: undefined }], target, parts, onProgress);
  }
  try {
    requireGoal(replayed, goal, recordings);
    assert(goal.kind !== "revision" || replayed.state.revision >= goal.revision, "a restore reaches its revision");
    const skipped = isLastReadable(target) ? recordings.filter(({ end }) => end === undefined) : [];
    return { ...replayed, skippedIds: skipped.map(({ id }) => id) };
  } catch (error) {
    await replayed.state.close();
    throw error;
  }
}

/** Replays from the newest readable base before the goal, as far as the log allows. Rejects with BackupError. */
export async function replay(
  recording: Recording,
  goal: Goal,
  parts: LoadParts,
  onProgress?: OnProgress,
): Promise<Replayed> {
  const usable = recording.bases.filter((base) => isBefore(base, goal));
  if (usable.length === 0) {
    throw new BackupError(`the backup begins later: the oldest state that it holds is ${describe(recording.bases[0])}`);
  }
  const damage: string[] = [];
  for (const base of usable.toReversed()) {
    const state = await unlessDamaged(loadBase(recording.timeline, base, parts), ({ message }) => {
      parts.log.warn("skipped a damaged base; using the previous one and the WAL after it", { "error": message });
      damage.push(message);
    });
    if (state === undefined) continue;
    try {
      return await advance(recording, base, state, goal, onProgress);
    } catch (error) {
      await state.close();
      throw error;
    }
  }
  throw new NoReadableBaseError(
    `no base before this point in timeline ${recording.id} can be read:\n${damage.join("\n")}`,
  );
}

/** Applies the log to the state of `base`, up to the goal or the end of the readable log. */
export async function advance(
  recording: Recording,
  base: Manifest,
  state: OfflineState,
  goal: Goal,
  onProgress: OnProgress = () => {},
): Promise<Replayed> {
  const { timeline, chunks } = recording;
  const check = timeline.isFormat1 ? new RevisionCheck() : undefined;
  const damage: string[] = [];
  let { ms } = base;
  const result = (ending?: Ending, next?: Note): Replayed => {
    check?.finish();
    return { recording, state, base, ms, entryCount: state.index - base.index, ending, damage, ...next && { next } };
  };
  if (isAt(state, goal)) return result();
  for await (const stretch of walkLog(timeline, chunks, base, ({ message }) => damage.push(message))) {
    const { entries, head: { notes } } = stretch;
    check?.beginStretch(stretch);
    let note = 0;
    for (const entry of entries) {
      while (notes[note][0] < entry.index) note++;
      // Ignore times from before the goal's span (its restorable period), since they may come from another clock.
      const isTimed = goal.kind === "time" && entry.index > goal.span.from[0];
      if (isTimed && notes[note][2] > goal.ms) return result(undefined, notes[note]);
      assert(entry.index === state.index + 1, "a restore applies each entry once, in order");
      await state.apply(entry);
      check?.afterEntry(entry.index, state.revision);
      ms = notes[note][2];
      if (isAt(state, goal)) return result();
    }
    onProgress(state.index);
  }
  return result(endingAt(recording, state.index));
}

/** Returns what a user must know about a restored state: what the backup lacks, and whether its time is inexact. */
export function caveatsOf(replayed: Replayed): string[] {
  const { ending, skippedIds = [] } = replayed;
  const shortfall = ending === undefined || ending.kind === "whole" ? [] : shortfallText(ending, lastState(replayed));
  const skipped = skippedIds.map((id) => `timeline ${id} has no readable base, so its changes are missing`);
  return [shortfall, skipped, lostRivalText(replayed.recording) ?? [], inexactTimeText(replayed) ?? []].flat();
}

export function lastState({ state, ms }: Replayed): string {
  return `revision ${state.revision} of ${timeText(ms)}`;
}

/** Format 1 cannot tell a stopped archiver from an idle cluster. */
function inexactTimeText({ recording, state, ms, next }: Replayed): string | undefined {
  if (!recording.timeline.isFormat1 || next === undefined || next[2] - ms <= TIME_PRECISION_MS) return undefined;
  return `this part of the backup has format 1, which does not record pauses of the archiver. If it was not running ` +
    `between ${timeText(ms)} and ${timeText(next[2])}, the cluster was at one of the revisions ${state.revision} to ` +
    `${next[1]}.`;
}

function isAt(state: OfflineState, goal: Goal): boolean {
  if (goal.kind === "newest") return false;
  if (goal.kind === "revision") return state.revision >= goal.revision;
  return state.index >= (goal.kind === "index" ? goal.index : goal.span.to[0]);
}

function isBefore(base: Manifest, goal: Goal): boolean {
  if (goal.kind === "newest") return true;
  if (goal.kind === "revision") return base.revision <= goal.revision;
  if (goal.kind === "index") return base.index <= goal.index;
  // Compare times only for bases within the goal's span. The times of other bases may come from another clock.
  const { from, to, bases } = goal.span;
  return base.index <= from[0] || (base.ms <= goal.ms && base.index < to[0] && bases.includes(base));
}

/** Throws BackupError if the WAL ended before the goal, unless the goal tolerates that ending. */
function requireGoal(replayed: Replayed, goal: Goal, recordings: readonly Recording[]): void {
  const { recording, state, ending, damage } = replayed;
  if (ending === undefined) return;
  if (goal.kind === "newest" && (ending.kind === "whole" || isLastReadable(goal))) return;
  const here = lastState(replayed);
  const later = recording.bases.find(({ index }) => index > state.index) ??
    recordings.flatMap(({ bases }) => bases.slice(0, 1)).sort((a, b) => a.revision - b.revision)
      .find(({ revision }) => revision > state.revision);
  const after = later === undefined ? "" : `, and the first one after it is ${describe(later)}`;
  if (ending.kind !== "whole") {
    throw new BackupError([shortfallText(ending, here + after), ...damage, READABLE_ADVICE].join("\n"));
  }
  const wanted = goal.kind === "revision" ? `revision ${goal.revision}` : "that time";
  if (later === undefined) throw new BackupError(`the backup does not reach ${wanted}: its newest state is ${here}`);
  throw new BackupError(`${wanted} is between two timelines: the last state before it is ${here}${after}`);
}

function describe({ revision, ms }: Manifest): string {
  return `revision ${revision} of ${timeText(ms)}`;
}
