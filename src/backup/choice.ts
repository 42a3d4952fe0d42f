/**
 * Finds the recording that contains a restore target. If none or several do, the error lists what is available.
 *
 * A recording is the restorable content of a timeline, which is the backup of one Raft log. A span is a period of a
 * recording in which every moment can be restored.
 */

import { timeText } from "../base/text/time_text.ts";
import { isSameIncarnation } from "../cluster/membership/mod.ts";
import { endingAt, READABLE_ADVICE } from "./ending.ts";
import { BackupError } from "./error.ts";
import { chainOf, incarnationOf, ownershipOf } from "./ownership.ts";
import type { Recording, Span } from "./recording.ts";
import { exactTimeText, isLastReadable, type Target } from "./target.ts";

export interface Choice {
  readonly recording: Recording;
  /** The span that contains the target, if the target is a time. */
  readonly span?: Span;
}

/** Chooses the recording for a target. `recordings` must be in the order of `readRecordings`. Throws BackupError. */
export function chooseRecording(recordings: readonly Recording[], target: Target): Choice {
  const readable = recordings.filter(({ end }) => end !== undefined);
  if (readable.length === 0) {
    throw new BackupError(
      ["the backup has no complete base", ...recordings.flatMap(({ damage }) => damage)].join("\n"),
    );
  }
  try {
    const candidates = isLastReadable(target) ? readable : recordings;
    const { owner, rivals } = ownershipOf(candidates);
    const mixed = candidates.filter(({ timeline }) => timeline === owner?.timeline);
    if (target.kind === "newest" && mixed.length > 1) {
      throw selectOne("this backup of format 1 holds two incarnations of one cluster ID", mixed);
    }
    // Within one cluster, a time or a revision says which timeline is meant, unless several contain it.
    const isDisputed = target.kind === "newest"
      ? rivals.length > 0
      : rivals.some(({ name }) => name.cluster !== (owner ?? rivals[0]).name.cluster);
    if (isDisputed) {
      const problem = owner === undefined
        ? "the backup holds several histories, and does not record which is current"
        : `timeline ${owner.id} owns the backup, but another one ends later`;
      throw selectOne(problem, candidates);
    }
    if (target.kind === "newest") return { recording: requireRestorable(owner!, candidates) };
    const ordered = [...chainOf(candidates), ...candidates.filter(({ rank }) => rank === -1)];
    if (target.kind !== "time") return { recording: byRevision(ordered, target.revision) };
    const choice = byTime(ordered, target.ms);
    const owned = candidates.filter((one) => owner && isSameIncarnation(incarnationOf(one), incarnationOf(owner)));
    if (!owned.includes(choice.recording) && isWithin(owned, target.ms)) {
      const problem = `only another cluster was stored at ${exactTimeText(target.ms)}, although the backup's owner ` +
        "ran before and after that time";
      throw selectOne(problem, candidates);
    }
    return choice;
  } catch (error) {
    const isWhole = recordings.every((one) => one.end !== undefined && endingAt(one, one.end.index).kind === "whole");
    if (!(error instanceof BackupError) || isWhole || isLastReadable(target)) throw error;
    throw new BackupError(`${error.message}\n${READABLE_ADVICE}`, { cause: error });
  }
}

/** Returns `newest`. Throws BackupError if it has no readable base. */
function requireRestorable(newest: Recording, recordings: readonly Recording[]): Recording {
  const { end, damage } = newest;
  if (end === undefined) {
    throw selectOne(
      `the newest timeline, ${newest.id}, has no readable base: ${damage[0] ?? "it is missing"}`,
      recordings,
    );
  }
  return newest;
}

/** Whether `ms` lies between the first and the last time of the recordings, even if they have a gap there. */
function isWithin(recordings: readonly Recording[], ms: number): boolean {
  const spans = recordings.flatMap(({ spans }) => spans).filter(({ isTimed }) => isTimed);
  return spans.some(({ from }) => from[2] <= ms) && spans.some(({ to }) => ms <= to[2]);
}

function byTime(recordings: readonly Recording[], ms: number): Choice {
  const all = recordings.flatMap((recording) => recording.spans.map((span) => ({ recording, span })))
    .filter(({ span }) => span.isTimed);
  const covering = all.filter(({ span }) => span.from[2] <= ms && ms <= span.to[2]);
  // During a rolling upgrade the same log is archived in formats 1 and 2. Prefer format 2.
  const preferred = covering.filter(({ recording }) => !recording.timeline.isFormat1);
  const found = preferred.length > 0 ? preferred : covering;
  if (found.length === 1) return found[0];
  const time = exactTimeText(ms);
  if (found.length > 1) {
    const candidates = [...new Set(found.map(({ recording }) => recording))];
    if (candidates.length > 1) throw selectOne(`several timelines contain ${time}`, candidates);
    throw new BackupError(
      `${time} is ambiguous, because the clock was set back: it is within ${
        found.map(({ span }) => `revisions ${span.firstRevision} to ${span.lastRevision}`).join(" and ")
      }\nSelect one with --to-revision.`,
    );
  }
  const before = all.filter(({ span }) => span.to[2] < ms).sort((a, b) => a.span.to[2] - b.span.to[2]).at(-1);
  const after = all.filter(({ span }) => span.from[2] > ms).sort((a, b) => a.span.from[2] - b.span.from[2]).at(0);
  const last = before && `revision ${before.span.to[1]} of ${exactTimeText(before.span.to[2])}`;
  const first = after && `revision ${after.span.from[1]} of ${exactTimeText(after.span.from[2])}`;
  if (after === undefined) {
    throw new BackupError(
      `the backup does not reach ${time}${
        last === undefined ? "" : `: the last state that it can vouch for is ${last}`
      }` +
        "\nOmit --to-time to restore the newest state.",
    );
  }
  if (before === undefined) {
    throw new BackupError(`the backup begins later: the oldest state that it holds is ${first}`);
  }
  const kind = before.recording === after.recording ? after.span.after : "start";
  // No key has changed during this pause, as in a restart of an idle member.
  if (kind === "pause" && before.span.to[1] === after.span.from[1]) return before;
  const range = `the cluster was at one of the revisions ${before.span.to[1]} to ${after.span.from[1]}`;
  const cause = {
    pause: `the archiver was not observing the cluster at ${time}: ${range}`,
    clock: `the clock jumped around ${time}: ${range}`,
    gap: `WAL entries are missing or damaged at ${time}`,
    start: `${time} is between timeline ${before.recording.id} and timeline ${after.recording.id}`,
  }[kind];
  throw new BackupError(
    `${cause}\nThe last state before is ${last}, and the first after is ${first}. Select one with --to-revision.`,
  );
}

function byRevision(recordings: readonly Recording[], revision: number): Recording {
  const readable = recordings.filter(({ end }) => end !== undefined);
  const begun = readable.filter(({ bases }) => bases[0].revision <= revision);
  const containing = begun.filter(({ end }) => revision <= end!.revision);
  const found = containing.filter((recording, i) => !isContinuedBy(recording, containing[i + 1], revision));
  if (found.length > 1) throw selectOne(`several timelines contain revision ${revision}`, found);
  if (found.length === 1) return found[0];
  // A recording's end revision is only a lower bound, so the nearest recording may still contain the revision. The
  // replay finds that out, and explains the failure if it does not.
  const nearest = begun.toSorted((a, b) => a.end!.revision - b.end!.revision).at(-1);
  return nearest ?? readable.toSorted((a, b) => a.bases[0].revision - b.bases[0].revision)[0];
}

/**
 * Whether the recording `next` continues the first one. It does if it begins at `revision` and the first ends there, or
 * if the first has format 1 and both were written at the same time, as during a rolling upgrade.
 */
function isContinuedBy(
  { timeline, end }: Recording,
  next: Recording | undefined,
  revision: number,
): boolean {
  if (next === undefined || next.timeline.isFormat1) return false;
  const [base] = next.bases;
  return (end!.revision === revision && base.revision === revision) || (timeline.isFormat1 && end!.ms > base.ms);
}

function selectOne(problem: string, recordings: readonly Recording[]): BackupError {
  const lines = recordings.flatMap(({ id, name, bases, end }) =>
    end === undefined ? [] : [
      `  --cluster ${name.cluster} --timeline ${id}   revision ${bases[0].revision} of ${timeText(bases[0].ms)} to ` +
      `revision ${end.revision} of ${timeText(end.ms)}`,
    ]
  );
  return new BackupError([problem, "Select one:", ...lines].join("\n"));
}
