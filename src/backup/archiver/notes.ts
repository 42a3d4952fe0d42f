/**
 * When entries were applied. etcd's entries carry no time, so the archiver polls the member and notes what it sees. A
 * time can be restored only if it lies between two observations that are close together, or that saw the same entry.
 *
 * A note is a log index, a revision and the time at which they were observed. A break is a period that cannot be
 * restored by time. Both are archived with the chunks (batches of WAL entries).
 */

import type { Clock } from "../../io/clock.ts";
import { type Break, CHUNK_NOTES_MAX, type Note } from "../format.ts";

/** Changes between two observations that are further apart than this have no known time. */
export const TIME_PRECISION_MS = 3000;
/** The wall clock has jumped if it moves this far against the monotonic clock between two observations. */
const JUMP_MS = 1000;
/** Maximum notes kept while the object store is unreachable: about two days. Older times cannot be restored. */
const KEPT_MAX = 200_000;

interface Observation {
  readonly index: number;
  readonly revision: number;
  /** When this index was first and last observed. */
  readonly ms: number;
  untilMs: number;
  /** If false, the entries are committed, but the cluster may have had later ones. */
  readonly isCurrent: boolean;
  /** How many jumps of the wall clock preceded this observation. */
  readonly epoch: number;
  /** The sum of those jumps. */
  readonly jumpedMs: number;
  /** When this log index was first observed, on the monotonic clock. */
  readonly sinceMs: number;
}

/** The newest state and time that observations confirm, and so the latest restorable time. */
export interface Vouched {
  readonly note: Note;
  /** The count of clock jumps at the observation; undefined if another process made it. */
  readonly epoch: number | undefined;
  /** The sum of those jumps; undefined if another process made the observation. */
  readonly jumpedMs?: number | undefined;
  /**
   * The note of the last archived entry, if that entry is later than `note`. A restore uses the times in the archive,
   * which may be far later than those that this process has observed. So `account` ignores this process's observations
   * of entries before the last archived one.
   */
  readonly stored?: Note;
}

/** The observations of one run of one member. */
export class Notes {
  readonly #clock: Clock;
  #notes: Observation[] = [];
  #epoch = 0;
  #jumpedMs = 0;
  #firstIndex: number | undefined;
  #offsetMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records an observation that was made `ageMs` ago, and returns it as a note. */
  add(index: number, revision: number, isCurrent: boolean, ageMs = 0): Vouched {
    const wallMs = Math.floor(this.#clock.wallMs() - ageMs);
    const sinceMs = this.#clock.monotonicMs() - ageMs;
    const jumpMs = wallMs - sinceMs - (this.#offsetMs ?? wallMs - sinceMs);
    if (Math.abs(jumpMs) > JUMP_MS) {
      this.#epoch++;
      this.#jumpedMs += Math.round(jumpMs);
    }
    if (isCurrent) this.#firstIndex ??= index;
    this.#offsetMs = wallMs - sinceMs;
    const epoch = this.#epoch;
    const jumpedMs = this.#jumpedMs;
    const notes = this.#notes;
    const last = notes.at(-1);
    const ms = last?.epoch === epoch ? Math.max(wallMs, last.untilMs) : wallMs;
    const isRepeated = isCurrent && index === last?.index;
    if (isRepeated && last.isCurrent && last.epoch === epoch) last.untilMs = ms;
    else if (isRepeated || index > (last?.index ?? -1)) {
      // Replace the last note, so that a clock that keeps jumping in an idle cluster causes only one break.
      if (notes.at(-3)?.index === index) notes.pop();
      notes.push({ index, revision, ms, untilMs: ms, isCurrent, epoch, jumpedMs, sinceMs });
      if (notes.length > KEPT_MAX) notes.splice(1, KEPT_MAX / 10);
    }
    return { note: [index, revision, ms], epoch, jumpedMs };
  }

  /** Records that the entries up to `index` are committed, for use when the member's status cannot be polled. */
  addCommitted(index: number): void {
    this.add(index, this.#notes.at(-1)?.revision ?? 0, false);
  }

  /** The last entry that is known to be applied. */
  get lastIndex(): number {
    return this.#notes.at(-1)?.index ?? 0;
  }

  /** For how many milliseconds there has been an applied entry after `index`; 0 if there is none. */
  ageAfter(index: number): number {
    const first = this.#notes.find((note) => note.index > index);
    return first === undefined ? 0 : this.#clock.monotonicMs() - first.sinceMs;
  }

  /** Returns the last index that a chunk starting after `index` may include, given its limit of CHUNK_NOTES_MAX. */
  chunkLimit(index: number): number {
    const first = this.#notes.findIndex((note) => note.index > index);
    return (first === -1 ? undefined : this.#notes[first + CHUNK_NOTES_MAX - 1]?.index) ?? this.lastIndex;
  }

  /** Returns the notes for the applied entries `first` to `last`. `revision` is a lower bound for their revisions. */
  between(first: number, last: number, revision: number): Note[] {
    const found: Note[] = [];
    for (const note of this.#notes) {
      if (note.index < first || note.index === found.at(-1)?.[0]) continue;
      if (note.index > last) return [...found, [last, found.at(-1)?.[1] ?? revision, note.ms]];
      found.push([note.index, Math.max(note.revision, revision), note.ms]);
      if (note.index === last) break;
    }
    return found;
  }

  /** Advances `start` through the observations up to entry `last`, and lists the pauses and clock jumps on the way. */
  account(start: Vouched, last: number): { vouched: Vouched; breaks: Break[] } {
    const breaks: Break[] = [];
    let { note: from, epoch, jumpedMs, stored } = start;
    for (const seen of this.#notes) {
      if (seen.index > last) break;
      if (!seen.isCurrent || seen.index < (stored ?? from)[0] || seen.epoch < (epoch ?? 0)) continue;
      const isSame = seen.index === from[0];
      // Skip an observation that ended before the time that another archiver has recorded for the same entry.
      if (isSame && epoch === undefined && seen.untilMs < from[2] && seen !== this.#notes.at(-1)) continue;
      const hasJumped = epoch === undefined
        ? (isSame ? seen.untilMs : seen.ms) < from[2] - TIME_PRECISION_MS
        : seen.epoch !== epoch;
      const to: Note = [seen.index, seen.revision, seen.ms];
      const jump = jumpedMs === undefined ? undefined : { ms: seen.jumpedMs - jumpedMs, firstIndex: this.#firstIndex! };
      if (hasJumped) breaks.push({ kind: "clock", from, to, ...jump && { jump } });
      else if (!isSame && Math.max(seen.ms, stored?.[2] ?? 0) - from[2] > TIME_PRECISION_MS) {
        breaks.push({ kind: "pause", from, to });
      }
      from = [seen.index, seen.revision, hasJumped ? seen.untilMs : Math.max(seen.untilMs, from[2])];
      epoch = seen.epoch;
      jumpedMs = seen.jumpedMs;
      stored = undefined;
    }
    return { vouched: { note: from, epoch, jumpedMs, stored }, breaks };
  }

  /** Drops the notes of stored entries up to `index`, except the last, whose time may still be extended. */
  dropTo(index: number): void {
    const next = this.#notes.findIndex((note) => note.index > index);
    this.#notes = this.#notes.slice(next === -1 ? -1 : Math.max(0, next - 1));
  }
}
