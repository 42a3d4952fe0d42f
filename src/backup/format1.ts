/**
 * Archive format 1 identified a log by the cluster ID alone. If a cluster was restored under its old ID, its folder
 * holds bases (database copies), and sometimes WAL chunks, from both before and after the restore. These objects lack
 * the digests of link.ts. So they are told apart by their terms, and by the notes in which the archiver recorded an
 * index with its revision and time.
 *
 * Format 1 also does not record when the archiver was down, so a restore to a time may be inexact, and warns with the
 * range of possible revisions.
 */

import { BackupError, unlessDamaged } from "./error.ts";
import { CHUNK_ENTRIES_MAX, CHUNK_SIZE, type ChunkHead, type Manifest, type Note } from "./format.ts";
import type { RecordingObjects } from "./timeline.ts";
import { pathFrom } from "./names.ts";
import type { Stretch } from "./walk.ts";

/** etcd reads its revision and its applied index one after the other, so a note can be off by this many revisions. */
const REVISION_SKEW = 1;
/** A base's time was taken after saving it, which lasts at most SAVE_MS plus 1 ms per SAVE_SIZE_PER_MS bytes. */
const SAVE_MS = 1000;
const SAVE_SIZE_PER_MS = 5000;
/** After this many consecutive notes disagree with the replayed revision, the log does not belong to the base. */
const DISAGREEMENTS_MAX = 3;

/**
 * Splits a folder into recordings that are restored separately. The first has the WAL chunks and the bases that match
 * them. Each remaining base becomes a recording of its own, without chunks.
 */
export async function separateRecordings(whole: RecordingObjects): Promise<RecordingObjects[]> {
  const own: Manifest[] = [];
  const foreign: Manifest[] = [];
  for (const base of whole.bases) {
    // A base belongs to another log if one with a higher index is older, which cannot happen within one log.
    const isOutOfOrder = whole.bases.some((other) => other.index > base.index && other.ms + saveMs(base) < base.ms);
    (isOutOfOrder || await contradictsLog(whole, base) ? foreign : own).push(base);
  }
  if (foreign.length === 0) return [whole];
  const others = foreign.toSorted((a, b) => a.ms - b.ms)
    .map((base) => ({ ...whole, id: `0-${base.index}`, bases: [base], chunks: [], isMixed: true }));
  return [{ ...whole, bases: own, isMixed: true }, ...others];
}

function saveMs({ size }: Manifest): number {
  return SAVE_MS + size / SAVE_SIZE_PER_MS;
}

async function contradictsLog({ timeline, chunks }: RecordingObjects, base: Manifest): Promise<boolean> {
  const covering = chunks.find(({ first, last }) => first <= base.index && base.index <= last);
  const path = pathFrom(chunks, base.index);
  const heads: ChunkHead[] = [];
  for (const chunk of new Set([covering, path[0], path.at(-1)])) {
    const head = chunk && await unlessDamaged(timeline.readHead(chunk));
    if (head !== undefined) heads.push(head);
  }
  return heads.some((head) => head.first <= base.index + 1 && contradictsHead(base, head)) ||
    // It is also a contradiction if all entries after the base were applied before the base was saved.
    (path.length > 0 && heads.length > 0 && heads.at(-1)!.current[2] + saveMs(base) < base.ms);
}

/** Whether a base contradicts the head of the chunk that contains its last entry, or the entry after that. */
function contradictsHead(base: Manifest, head: ChunkHead): boolean {
  const { index, term, revision } = base;
  const lowest = index === head.last ? head.lastTerm : head.previousTerm;
  const highest = index < head.first ? head.previousTerm : head.lastTerm;
  if (term < lowest || term > highest) return true;
  // Each entry raises the revision by 0 or 1. A note can be inexact under load, so it is enough that the base's
  // revision fits either the note before the base or the note after it.
  const fits = ([at, noted]: Note) => {
    const [rise, count] = at >= index ? [noted - revision, at - index] : [revision - noted, index - at];
    return rise >= -REVISION_SKEW && rise <= count + REVISION_SKEW;
  };
  const notes = exactNotes(head.notes, head.size, head.last - head.first + 1);
  const nearest = [notes.findLast(([at]) => at <= index), notes.find(([at]) => at > index)];
  const known = nearest.filter((note) => note !== undefined);
  return known.length > 0 && !known.some(fits);
}

/** Drops the last note of a chunk that was cut for its size, because that note has a later entry's revision. */
function exactNotes(notes: readonly Note[], size: number, count: number): readonly Note[] {
  return size >= CHUNK_SIZE / 4 || count >= CHUNK_ENTRIES_MAX ? notes.slice(0, -1) : notes;
}

/**
 * Compares a replay with the revisions that the archiver noted. They drift apart if a log is applied to a foreign base.
 */
export class RevisionCheck {
  #notes = new Map<number, number>();
  #disagreements = 0;
  #firstIndex = 0;

  beginStretch({ entries, head: { notes } }: Stretch): void {
    const size = entries.reduce((sum, { data }) => sum + data.length, 0);
    // If the replay begins within a chunk, the chunk's size is unknown, and it is assumed to be full.
    const isPartial = notes[0][0] < entries[0].index;
    const exact = exactNotes(notes, isPartial ? CHUNK_SIZE : size, entries.length);
    this.#notes = new Map(exact.map(([index, revision]) => [index, revision]));
  }

  /**
   * Compares the revision after replaying entry `index` with the one that the archiver noted for it, if any. Throws
   * BackupError after too many mismatches in a row.
   */
  afterEntry(index: number, revision: number): void {
    const noted = this.#notes.get(index);
    if (noted === undefined) return;
    if (Math.abs(noted - revision) <= REVISION_SKEW) this.#disagreements = 0;
    else if (this.#disagreements++ === 0) this.#firstIndex = index;
    if (this.#disagreements >= DISAGREEMENTS_MAX) this.finish();
  }

  /** Ends the check. Throws BackupError if the last comparison of a replayed and a noted revision was a mismatch. */
  finish(): void {
    if (this.#disagreements === 0) return;
    throw new BackupError(
      `this backup of format 1 holds two incarnations: at entry ${this.#firstIndex} the WAL does not lead to the revision ` +
        "that the cluster had. The bases are sound: restore one with --to-revision (`keelson backup verify` lists them)",
    );
  }
}
