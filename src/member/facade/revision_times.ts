import { partitionPoint } from "../../base/binary_search.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { AgeClock, agingTimesOf } from "../../io/age_clock.ts";
import { readSmallFile } from "../../io/atomic_file.ts";
import type { Clock } from "../../io/clock.ts";
import { type Disk, DiskError, WriteGivenUp } from "../../io/disk.ts";
import type { Logger } from "../../io/log.ts";
import { TaskGroup } from "../../io/tasks.ts";

/** The interval between notes. A note pairs a revision with a time. */
const REVISION_TIMES_NOTE_MS = 1000;
/** The interval at which notes are saved to the file. */
const REVISION_TIMES_SAVE_MS = 10_000;
/** The maximum number of notes. */
const REVISION_TIMES_MAX = 65_536;

export interface RevisionTimesParts {
  readonly clock: Clock;
  readonly log: Logger;
  /** Returns the store's current revision. */
  readonly revision: () => number;
  /** Resolves once the WAL has the entries of all revisions so far. Rejects with WriteGivenUp. */
  readonly whenDurable: () => Promise<unknown>;
  readonly disk: Disk;
  readonly path: string;
  /** The maximum number of (revision, time) notes that are kept. Default: REVISION_TIMES_MAX. */
  readonly countMax?: number;
}

/** A note that the revisions after the previous note, up to `revision`, had been written by the time `ms`. */
export interface RevisionTime {
  readonly revision: number;
  readonly ms: number;
}

/**
 * A note of this process has its time on the monotonic clock, `steadyMs`. A note from the file has `latestMs`, which is
 * the latest time of it and the notes before it. Neither is saved.
 */
type Note = RevisionTime & { readonly steadyMs?: number; readonly latestMs?: number | undefined };

/** The recorded (revision, time) notes just before and just after a requested time. */
export interface RevisionsAround {
  /** The last note at or before the time; undefined if the notes begin later. */
  readonly before: RevisionTime | undefined;
  /** The next note; undefined if nothing has changed since. Its time is 0 if unknown. */
  readonly after: RevisionTime | undefined;
  /** Whether this member is known to have been running at the requested time, with `before` as its newest revision. */
  readonly isExact: boolean;
}

/** After thinning, the gap between two notes is at most their age times THINNING_DIVISOR / REVISION_TIMES_MAX. */
const THINNING_DIVISOR = 16;

/** The wall clock has been set if it moves this far against the monotonic clock. */
const STEP_MS_MIN = 2000;

/** A stored note is the revision and milliseconds since 1970, both as f64, little-endian. */
const NOTE_SIZE = 16;
/** The value of `ms` when the time is unknown. */
const UNKNOWN = 0;

/**
 * Records when revisions were written, which the MVCC store does not. In each second with a change, it notes the newest
 * revision and the time. When there are too many notes, older ones are thinned out: a change an hour ago is known to
 * the second, and a change a week ago to a few minutes.
 *
 * The file is a sequence of notes. It is written periodically and never synced, so a crash loses a few seconds of
 * notes. Errors in the file never stop the member. A stop appends a mark, which is a note of revision 0, so that the
 * next start knows how long the notes have aged.
 */
export class RevisionTimes {
  readonly #parts: RevisionTimesParts;
  /** The notes, ordered by revision. */
  #notes: Note[] = [];
  /** How many of the first notes the file holds. With 0, the file has to be rewritten. */
  #savedCount = 0;
  readonly #tasks: TaskGroup;
  #saving: Promise<void> | undefined;
  /** The store's revision and the time when this process began to record revision times. */
  #started: Note | undefined;
  #canSave = true;
  readonly #ages: AgeClock;
  /** The time of the file's last note or mark at the start. */
  #lastRunMs = 0;

  constructor(parts: RevisionTimesParts) {
    this.#parts = parts;
    this.#tasks = new TaskGroup(parts.clock);
    this.#ages = new AgeClock(parts.clock);
  }

  async start(): Promise<void> {
    const current = this.#parts.revision();
    await this.#tryOnDisk(async () => this.#notes = (await this.#load()).filter((note) => note.revision <= current));
    // The file may have notes of revisions that are not known to be committed yet, and must then be rewritten.
    if (this.#savedCount > this.#notes.length) this.#savedCount = 0;
    if (this.#tasks.isStopped) return;
    // Revisions after the file's last note were written at some point before this start, so record an unknown time.
    if (current > (this.#notes.at(-1)?.revision ?? 0)) this.#notes.push({ revision: current, ms: UNKNOWN });
    this.#started = this.#now();
    this.#tasks.every(REVISION_TIMES_NOTE_MS, () => this.#note());
    this.#tasks.every(REVISION_TIMES_SAVE_MS, () => void this.#save());
  }

  async stop(): Promise<void> {
    this.#tasks.stop();
    if (this.#started !== undefined) this.#note();
    await this.#saving;
    // A process that has noted nothing leaves no trace of its clock, which may be wrong.
    const lastRunMs = this.#notes.at(-1)?.steadyMs === undefined ? this.#lastRunMs : Infinity;
    await this.#save(this.#started && { revision: 0, ms: Math.round(this.#ages.nowMs(lastRunMs)) });
  }

  /** Returns when a revision was written, in milliseconds since 1970, or 0 if that is unknown. */
  timeOf(revision: number): number {
    // A revision of the last second has no note yet, so the current time stands for it.
    if (revision > (this.#notes.at(-1)?.revision ?? Infinity)) return Math.round(this.#parts.clock.wallMs());
    return this.#notes[partitionPoint(this.#notes, (note) => note.revision < revision)]?.ms ?? UNKNOWN;
  }

  /** Returns the newest revision known to be at least `ageMs` old, or 0. See `AgeClock` for a wrong wall clock. */
  revisionBefore(ageMs: number): number {
    const nowMs = this.#parts.clock.monotonicMs();
    const wallMs = this.#ages.nowMs(this.#lastRunMs);
    const isOld = (note?: Note): boolean =>
      nowMs - (note?.steadyMs ?? Infinity) >= ageMs || wallMs - (note?.latestMs ?? Infinity) >= ageMs;
    return Math.max(this.#notes.findLast(isOld)?.revision ?? 0, isOld(this.#started) ? this.#started!.revision : 0);
  }

  around(ms: number): RevisionsAround {
    const { countMax = REVISION_TIMES_MAX } = this.#parts;
    const now = this.#now();
    if (ms >= now.ms) return { before: now, after: undefined, isExact: true };
    const started = this.#started !== undefined && this.#started.ms <= ms ? this.#started : undefined;
    let before = this.#notes.findLast((note) => note.ms !== UNKNOWN && note.ms <= ms);
    if (started !== undefined && started.revision > (before?.revision ?? 0)) before = started;
    if (before === undefined) return { before, after: this.#notes.find((note) => note.ms !== UNKNOWN), isExact: false };
    if (before.revision >= now.revision) return { before, after: undefined, isExact: true };
    const after = this.#notes.find((note) => note.revision > before.revision) ?? now;
    // The changes that a note covers happened up to one interval before its time, or two if the timer was late.
    // Thinning widens that span with the note's age.
    const spreadMs = 2 * REVISION_TIMES_NOTE_MS + (now.ms - after.ms) * THINNING_DIVISOR / countMax;
    // A time before this process started is not exact: the member may have been down while the cluster changed, and
    // have noted those changes late.
    return { before, after, isExact: started !== undefined && after.ms - spreadMs > ms };
  }

  #now(): Note {
    const { clock, revision } = this.#parts;
    return { revision: revision(), ms: Math.round(clock.wallMs()), steadyMs: clock.monotonicMs() };
  }

  /**
   * Corrects this process's notes if the clock is set soon after the start. A note with a wrong time would be chosen
   * for a rollback to that time.
   */
  #followCorrection(): void {
    const { ms, steadyMs } = this.#now();
    const offsetMs = ms - steadyMs!;
    const stepMs = offsetMs - (this.#started!.ms - this.#started!.steadyMs!);
    if (!this.#ages.isSettling || Math.abs(stepMs) < STEP_MS_MIN) return;
    const corrected = (note: Note): Note => ({ ...note, ms: Math.round(note.steadyMs! + offsetMs) });
    this.#notes = this.#notes.map((note) => note.steadyMs === undefined ? note : corrected(note));
    this.#started = corrected(this.#started!);
    this.#savedCount = 0;
  }

  #note(): void {
    this.#followCorrection();
    const current = this.#parts.revision();
    const last = this.#notes.at(-1)?.revision ?? 0;
    if (current === last) return;
    // The revision has gone back, because a snapshot of an older state was installed. Drop the notes from there on.
    if (current < last) {
      this.#notes = this.#notes.filter((note) => note.revision < current);
      this.#savedCount = 0;
    }
    this.#notes.push(this.#now());
    const { countMax = REVISION_TIMES_MAX } = this.#parts;
    if (this.#notes.length < countMax) return;
    this.#notes = thinned(this.#notes, countMax / THINNING_DIVISOR);
    // Thinning frees too little after very many restarts or clock jumps. Then the older half is dropped.
    if (this.#notes.length > countMax * 7 / 8) this.#notes = this.#notes.slice(countMax / 2);
    this.#savedCount = 0;
  }

  #save(mark?: RevisionTime): Promise<void> {
    return this.#saving ??= this.#tryOnDisk(() => this.#write(mark)).finally(() => this.#saving = undefined);
  }

  async #write(mark: RevisionTime | undefined): Promise<void> {
    const { disk, path, whenDurable } = this.#parts;
    const from = this.#savedCount;
    const notes = [...this.#notes.slice(from), ...mark ? [mark] : []];
    if (notes.length === 0) return;
    const written = from === 0 ? `${path}.tmp` : path;
    this.#savedCount = this.#notes.length;
    try {
      // `recover` takes the last note for the age of this member's data, so the file must not be ahead of the WAL.
      await whenDurable();
    } catch (error) {
      if (!(error instanceof WriteGivenUp)) throw error;
      this.#savedCount = Math.min(this.#savedCount, from);
      return;
    }
    const file = await disk.open(written, { write: true, create: true });
    try {
      if (from === 0) await file.truncate(0);
      await file.write(encode(notes), from * NOTE_SIZE);
    } finally {
      await file.close();
    }
    if (from === 0) await disk.rename(written, path);
  }

  async #load(): Promise<Note[]> {
    const { clock, disk, path } = this.#parts;
    const { notes, isWhole, stoppedMs } = await readNotes(disk, path);
    this.#savedCount = isWhole ? notes.length : 0;
    this.#lastRunMs = Math.max(stoppedMs, notes.findLast(({ ms }) => ms !== UNKNOWN)?.ms ?? 0);
    const agingMs = agingTimesOf(notes.map(({ ms }) => ms === UNKNOWN ? NaN : ms), clock.wallMs() + STEP_MS_MIN);
    return notes.map((note, i) => ({ ...note, latestMs: agingMs[i] }));
  }

  /** Runs a file operation. The first disk error is logged, and ends all use of the file. */
  async #tryOnDisk(work: () => Promise<unknown>): Promise<void> {
    if (!this.#canSave) return;
    try {
      await work();
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#canSave = false;
      this.#parts.log.warn("the times of changes are not saved any more", { error: error.message });
    }
  }
}

/** Returns the file's newest note with a known time, or undefined if there is none. Rejects with DiskError. */
export async function newestRevisionTime(disk: Disk, path: string): Promise<RevisionTime | undefined> {
  return (await readNotes(disk, path)).notes.findLast(({ ms }) => ms !== UNKNOWN);
}

/** Reads the valid notes of a file. `isWhole` is false if other bytes follow them. `stoppedMs` is 0 without a mark. */
async function readNotes(
  disk: Disk,
  path: string,
): Promise<{ notes: RevisionTime[]; isWhole: boolean; stoppedMs: number }> {
  const bytes = await readSmallFile(disk, path) ?? EMPTY_BYTES;
  const notes = decode(bytes.subarray(0, REVISION_TIMES_MAX * NOTE_SIZE));
  const rest = bytes.subarray(notes.length * NOTE_SIZE);
  const [mark] = rest.length === NOTE_SIZE ? decode(rest, -1) : [];
  return { notes, isWhole: rest.length === 0, stoppedMs: mark?.revision === 0 ? mark.ms : 0 };
}

/**
 * Drops notes until the gap between two is about their age divided by `precision`. The number of notes then grows with
 * the logarithm of the time that they cover.
 */
function thinned(notes: readonly Note[], precision: number): Note[] {
  const nowMs = notes.at(-1)!.ms;
  let keptMs = -Infinity;
  return notes.filter(({ ms }, index) => {
    const next = notes[index + 1];
    const isKept = next === undefined || ms === UNKNOWN || next.ms === UNKNOWN ||
      next.ms - keptMs > (nowMs - next.ms) / precision;
    if (isKept) keptMs = ms;
    return isKept;
  });
}

function encode(notes: readonly RevisionTime[]): Uint8Array {
  const view = new DataView(new ArrayBuffer(notes.length * NOTE_SIZE));
  notes.forEach(({ revision, ms }, index) => {
    view.setFloat64(index * NOTE_SIZE, revision, true);
    view.setFloat64(index * NOTE_SIZE + 8, ms, true);
  });
  return new Uint8Array(view.buffer);
}

/** Decodes notes up to the first invalid one, since a crash may have torn the end of the file. */
function decode(bytes: Uint8Array, afterRevision: number = 0): RevisionTime[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const notes: RevisionTime[] = [];
  for (let at = 0; at + NOTE_SIZE <= bytes.length; at += NOTE_SIZE) {
    const revision = view.getFloat64(at, true);
    const ms = view.getFloat64(at + 8, true);
    const isSound = Number.isSafeInteger(revision) && revision > (notes.at(-1)?.revision ?? afterRevision) &&
      Number.isSafeInteger(ms) && ms >= 0;
    if (!isSound) break;
    notes.push({ revision, ms });
  }
  return notes;
}
