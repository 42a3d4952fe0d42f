/**
 * Finds the recording that contains a restore target. If none or several do, the error lists what is available.
 *
 * A recording is the restorable content of a timeline, which is the backup of one Raft log. A span is a period of a
 * recording in which every moment can be restored.
 */

import { timeText } from "../base/text/time_text.ts";
import { type ArchivedTimeline, chooseTimeline } from "../cluster/autopilot/mod.ts";
import { endingAt, READABLE_ADVICE } from "./ending.ts";
import { BackupError } from "./error.ts";
import { LIVE_MS, type Recording, type Span } from "./recording.ts";
import { exactTimeText, isLastReadable, type Target } from "./target.ts";

/** Clocks of archivers may differ by this much before two timelines count as live at the same time. */
const OVERLAP_MS = 3000;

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
    const ordered = inSuccession(isLastReadable(target) ? readable : recordings);
    if (target.kind === "newest") return { recording: newestRecording(ordered) };
    return target.kind === "time" ? byTime(ordered, target.ms) : { recording: byRevision(ordered, target.revision) };
  } catch (error) {
    const isWhole = recordings.every((one) => one.end !== undefined && endingAt(one, one.end.index).kind === "whole");
    if (!(error instanceof BackupError) || isWhole || isLastReadable(target)) throw error;
    throw new BackupError(`${error.message}\n${READABLE_ADVICE}`, { cause: error });
  }
}

/**
 * Returns the recordings of the cluster that `--restore-if-empty` would restore. If that choice is ambiguous, it
 * returns all recordings except those of clusters that are ignored because they never held a key.
 */
export function currentRecordings(
  recordings: readonly Recording[],
  timelines: readonly ArchivedTimeline[],
): readonly Recording[] {
  if (timelines.length === 0) return recordings;
  const choice = chooseTimeline(timelines, []);
  return recordings.filter(({ timeline: { name: { cluster } } }) =>
    Array.isArray(choice)
      ? choice.includes(cluster) ||
        !timelines.some(({ history, isKeyless }) => isKeyless && history.clusterId === cluster)
      : cluster === choice.history.clusterId
  );
}

/**
 * Orders clusters by time. Clusters that followed each other, as after a restore, need no `--cluster`; concurrent ones
 * do.
 */
function inSuccession(recordings: readonly Recording[]): Recording[] {
  const clusters = [...Map.groupBy(recordings, ({ timeline }) => timeline.name.cluster)]
    .map(([cluster, own]) => ({ cluster, own, ...lifetime(own) }))
    .sort((a, b) => a.fromMs - b.fromMs);
  const isUnclear = clusters.length > 1 &&
    clusters.some(({ fromMs }, i) => fromMs === Infinity || (i > 0 && clusters[i - 1].toMs > fromMs));
  if (!isUnclear) return clusters.flatMap(({ own }) => own);
  const lines = clusters.map(({ cluster, fromMs, toMs }) =>
    `  --cluster ${cluster}   ${fromMs === Infinity ? "no readable base" : `${timeText(fromMs)} to ${timeText(toMs)}`}`
  );
  throw new BackupError(["the backup holds several clusters", "Select one:", ...lines].join("\n"));
}

function lifetime(recordings: readonly Recording[]): { fromMs: number; toMs: number } {
  const spans = recordings.flatMap(({ spans }) => spans);
  return {
    fromMs: spans.reduce((ms, { from }) => Math.min(ms, from[2]), Infinity),
    toMs: spans.reduce((ms, { to }) => Math.max(ms, to[2]), -Infinity),
  };
}

/** The recording that began last. Throws BackupError if that is unreadable, or if another one may be as new. */
function newestRecording(recordings: readonly Recording[]): Recording {
  const newest = recordings.at(-1)!;
  const { end, spans, damage, timeline } = newest;
  if (end === undefined) {
    throw selectOne(
      `the newest timeline, ${newest.id}, has no readable base: ${damage[0] ?? "it is missing"}`,
      recordings,
    );
  }
  const mixed = recordings.filter((other) => other.timeline === timeline);
  if (mixed.length > 1) throw selectOne("this backup of format 1 holds two incarnations of one cluster ID", mixed);
  const limitMs = Math.max(spans[0].from[2] + OVERLAP_MS, end.ms - LIVE_MS);
  const concurrent = recordings.filter((other) => other === newest || (other.end?.ms ?? 0) > limitMs);
  if (concurrent.length === 1) return newest;
  throw selectOne(
    "several timelines were live at the same time (a copied cluster, or a clock that was set back)",
    concurrent,
  );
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
  const lines = recordings.flatMap(({ id, bases, end }) =>
    end === undefined ? [] : [
      `  --timeline ${id}   revision ${bases[0].revision} of ${timeText(bases[0].ms)} to ` +
      `revision ${end.revision} of ${timeText(end.ms)}`,
    ]
  );
  return new BackupError([problem, "Select one:", ...lines].join("\n"));
}
