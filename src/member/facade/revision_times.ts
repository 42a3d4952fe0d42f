import { partitionPoint } from "../../base/binary_search.ts";
import type { Clock } from "../../io/clock.ts";
import { type Disk, DiskError } from "../../io/disk.ts";
import type { Logger } from "../../io/log.ts";
import { TaskGroup } from "../../io/tasks.ts";

/** Milliseconds between two notes of revision and time, between two writings of them, and how many notes are kept. */
const REVISION_TIMES_NOTE_MS = 1000;
const REVISION_TIMES_SAVE_MS = 10_000;
const REVISION_TIMES_MAX = 65_536;

export interface RevisionTimesParts {
  readonly clock: Clock;
  readonly log: Logger;
  /** The store's, now. */
  readonly revision: () => number;
  readonly disk: Disk;
  readonly path: string;
  /** Default: REVISION_TIMES_MAX. */
  readonly countMax?: number;
}

/** All revisions up to this one, and behind that of the note before, came to be at `ms`. */
export interface RevisionTime {
  readonly revision: number;
  readonly ms: number;
}

/** `steadyMs` is the same time on the monotonic clock, or a later one. It is not stored. */
type Note = RevisionTime & { readonly steadyMs: number };

/** The notes on both sides of a time. */
export interface RevisionsAround {
  /** Undefined: the notes begin later. */
  readonly before: RevisionTime | undefined;
  /** Undefined: nothing has changed since. Its time may be unknown, which is 0. */
  readonly after: RevisionTime | undefined;
  /** This member had applied no revision after `before` at that time, and was running. */
  readonly isExact: boolean;
}

/** Thinning leaves notes at most one part in (REVISION_TIMES_MAX / this) of their age apart. */
const THINNING_DIVISOR = 16;

/** Revision and milliseconds since 1970, both as f64, little-endian. */
const NOTE_SIZE = 16;
/** In the place of a time: it is not known. */
const UNKNOWN = 0;

/**
 * When revisions came to be, which the history itself does not say: once a second in which something changed, the newest
 * revision and the clock are noted. When there are too many notes, older ones are thinned out: of a change an hour ago the second
 * is known, of one a week ago some minutes.
 *
 * The file holds notes one after the other. It is written now and then, and never synced: a crash costs some seconds of it. Whatever
 * happens to it, the member continues.
 */
export class RevisionTimes {
  readonly #parts: RevisionTimesParts;
  /** In the order of their revisions. */
  #notes: Note[] = [];
  /** Notes at the beginning that the file holds; 0: it has to be rewritten. */
  #savedCount = 0;
  readonly #tasks: TaskGroup;
  #saving: Promise<void> = Promise.resolve();
  /** The state when this process began to take notes. */
  #started: Note | undefined;
  #canSave = true;

  constructor(parts: RevisionTimesParts) {
    this.#parts = parts;
    this.#tasks = new TaskGroup(parts.clock);
  }

  async start(): Promise<void> {
    const current = this.#parts.revision();
    await this.#keepingOn(async () => this.#notes = (await this.#load()).filter((note) => note.revision <= current));
    if (this.#tasks.isStopped) return;
    // Changes that the file has no note of happened before this start, and it is unknown when.
    if (current > (this.#notes.at(-1)?.revision ?? 0)) {
      this.#notes.push({ revision: current, ms: UNKNOWN, steadyMs: Infinity });
    }
    this.#started = this.#now();
    this.#tasks.every(REVISION_TIMES_NOTE_MS, () => this.#note());
    this.#tasks.every(REVISION_TIMES_SAVE_MS, () => void this.#save());
  }

  async stop(): Promise<void> {
    this.#tasks.stop();
    if (this.#started !== undefined) this.#note();
    await this.#save();
  }

  /** Milliseconds since 1970; 0: not known. */
  timeOf(revision: number): number {
    // A change is often looked at before its second is over.
    if (revision > (this.#notes.at(-1)?.revision ?? Infinity)) return Math.round(this.#parts.clock.wallMs());
    return this.#notes[partitionPoint(this.#notes, (note) => note.revision < revision)]?.ms ?? UNKNOWN;
  }

  /** The newest revision that is known to be at least this old; 0: none. No step of the clock since the start changes it. */
  revisionBefore(ageMs: number): number {
    const ms = this.#parts.clock.monotonicMs() - ageMs,
      isOld = (note?: Note) => note !== undefined && note.steadyMs <= ms;
    return Math.max(this.#notes.findLast(isOld)?.revision ?? 0, isOld(this.#started) ? this.#started!.revision : 0);
  }

  around(ms: number): RevisionsAround {
    const { countMax = REVISION_TIMES_MAX } = this.#parts, now = this.#now();
    if (ms >= now.ms) return { before: now, after: undefined, isExact: true };
    const started = this.#started !== undefined && this.#started.ms <= ms ? this.#started : undefined;
    let before = this.#notes.findLast((note) => note.ms !== UNKNOWN && note.ms <= ms);
    if (started !== undefined && started.revision > (before?.revision ?? 0)) before = started;
    if (before === undefined) return { before, after: this.#notes.find((note) => note.ms !== UNKNOWN), isExact: false };
    if (before.revision >= now.revision) return { before, after: undefined, isExact: true };
    const after = this.#notes.find((note) => note.revision > before.revision) ?? now;
    // The changes of a note precede it by up to one interval, or two if the timer was late, and by more after thinning.
    const spreadMs = 2 * REVISION_TIMES_NOTE_MS + (now.ms - after.ms) * THINNING_DIVISOR / countMax;
    // Before its start, the member may have been down while the cluster changed, and noted those changes late.
    return { before, after, isExact: started !== undefined && after.ms - spreadMs > ms };
  }

  #now(): Note {
    const { clock, revision } = this.#parts;
    return { revision: revision(), ms: Math.round(clock.wallMs()), steadyMs: clock.monotonicMs() };
  }

  #note(): void {
    const current = this.#parts.revision();
    const last = this.#notes.at(-1)?.revision ?? 0;
    if (current === last) return;
    // A snapshot of an older state has taken the place of this one.
    if (current < last) {
      this.#notes = this.#notes.filter((note) => note.revision < current);
      this.#savedCount = 0;
    }
    this.#notes.push(this.#now());
    const { countMax = REVISION_TIMES_MAX } = this.#parts;
    if (this.#notes.length < countMax) return;
    this.#notes = thinned(this.#notes, countMax / THINNING_DIVISOR);
    // Restarts without end, or a clock that jumps about.
    if (this.#notes.length > countMax * 7 / 8) this.#notes = this.#notes.slice(countMax / 2);
    this.#savedCount = 0;
  }

  #save(): Promise<void> {
    return this.#saving = this.#saving.then(() => this.#keepingOn(() => this.#write()));
  }

  async #write(): Promise<void> {
    const { disk, path } = this.#parts;
    const from = this.#savedCount;
    const notes = this.#notes.slice(from);
    if (notes.length === 0) return;
    const written = from === 0 ? `${path}.tmp` : path;
    this.#savedCount = this.#notes.length;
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
    const { notes, isWhole } = await readNotes(disk, path);
    this.#savedCount = isWhole ? notes.length : 0;
    // A revision is no older than those before it, also where the clock was set back between them.
    const offsetMs = clock.monotonicMs() - clock.wallMs();
    let latestMs = 0;
    return notes.map((note) => {
      latestMs = Math.max(latestMs, note.ms);
      return { ...note, steadyMs: note.ms === UNKNOWN ? Infinity : latestMs + offsetMs };
    });
  }

  /** What goes wrong with the file is said once. */
  async #keepingOn(work: () => Promise<unknown>): Promise<void> {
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

/** The newest revision of which a file says when it came to be; undefined: none, or there is no file. Rejects with DiskError. */
export async function newestRevisionTime(disk: Disk, path: string): Promise<RevisionTime | undefined> {
  return (await readNotes(disk, path)).notes.findLast(({ ms }) => ms !== UNKNOWN);
}

/** `isWhole`: the file holds nothing else. */
async function readNotes(disk: Disk, path: string): Promise<{ notes: RevisionTime[]; isWhole: boolean }> {
  if (await disk.stat(path) === undefined) return { notes: [], isWhole: true };
  const file = await disk.open(path);
  try {
    const bytes = new Uint8Array(Math.min(await file.size(), REVISION_TIMES_MAX * NOTE_SIZE));
    let size = 0;
    for (let count = 1; count > 0 && size < bytes.length; size += count) {
      count = await file.read(bytes.subarray(size), size);
    }
    const notes = decode(bytes.subarray(0, size));
    return { notes, isWhole: notes.length * NOTE_SIZE === size };
  } finally {
    await file.close();
  }
}

/**
 * Without notes that lie so close together that this hardly matters any more: the step between two grows to a part of their
 * age, one in `precision`. The number of notes then grows with the logarithm of the time that they reach back.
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

/** As many notes as make sense: a crash may have torn the rest. */
function decode(bytes: Uint8Array): RevisionTime[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const notes: RevisionTime[] = [];
  for (let at = 0; at + NOTE_SIZE <= bytes.length; at += NOTE_SIZE) {
    const revision = view.getFloat64(at, true);
    const ms = view.getFloat64(at + 8, true);
    const isSound = Number.isSafeInteger(revision) && revision > (notes.at(-1)?.revision ?? 0) &&
      Number.isSafeInteger(ms) && ms >= 0;
    if (!isSound) break;
    notes.push({ revision, ms });
  }
  return notes;
}
