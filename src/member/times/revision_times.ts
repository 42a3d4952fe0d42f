import { partitionPoint } from "../../base/binary_search.ts";
import { type Disk, DiskError } from "../../io/disk.ts";
import type { Logger } from "../../io/log.ts";
import { TaskGroup } from "../../io/tasks.ts";
import { LateRevisions, type LateRevisionsParts } from "./late_revisions.ts";
import { offsetsOf, possibleTimes, revisionsAt } from "./possible_times.ts";
import { hasSeen, type Stretch, Stretches } from "./stretches.ts";
import { encodeTimes, NOTE_SIZE, readTimes, type RevisionTime, UNKNOWN } from "./times_file.ts";

/** The interval between notes. A note pairs a revision with a time. */
const REVISION_TIMES_NOTE_MS = 1000;
/** The interval at which notes are saved to the file. */
const REVISION_TIMES_SAVE_MS = 10_000;
/** The maximum number of notes. */
const REVISION_TIMES_MAX = 65_536;

export interface RevisionTimesParts extends LateRevisionsParts {
  readonly log: Logger;
  /** Resolves once the WAL has the entries of all revisions so far. Rejects if it will not get them. */
  readonly whenDurable: () => Promise<unknown>;
  readonly disk: Disk;
  readonly path: string;
  /** The maximum number of (revision, time) notes that are kept. Default: REVISION_TIMES_MAX. */
  readonly countMax?: number;
}

/** The recorded (revision, time) notes just before and just after a requested time. */
export interface RevisionsAround {
  /** The last note at or before the time; undefined if the notes begin later. */
  readonly before: RevisionTime | undefined;
  /** The next note; undefined if nothing has changed since. Its time is 0 if unknown, or if it may lie on either side. */
  readonly after: RevisionTime | undefined;
  /** Whether this member is known to have been running at the requested time, with `before` as its newest revision. */
  readonly isExact: boolean;
}

/** After thinning, the gap between two notes is at most their age times THINNING_DIVISOR / REVISION_TIMES_MAX. */
const THINNING_DIVISOR = 16;

/**
 * Records when revisions were written, which the MVCC store does not. In each second with a change, it notes the newest
 * revision and the time. When there are too many notes, older ones are thinned out: a change an hour ago is known to
 * the second, and a change a week ago to a few minutes.
 *
 * The file (times_file.ts) is written periodically and never synced, so a crash loses a few seconds of
 * notes. Errors in the file never stop the member. A note keeps the time that the clock showed, whatever the clock does
 * later (stretches.ts).
 */
export class RevisionTimes {
  readonly #parts: RevisionTimesParts;
  /** The notes, ordered by revision. */
  #notes: RevisionTime[] = [];
  /** How many of the first notes the file holds. With 0, the file has to be rewritten. */
  #savedCount = 0;
  readonly #tasks: TaskGroup;
  #saving: Promise<void> | undefined;
  #canSave = true;
  /** The notes of late revisions stay, because `recover` needs the latest time, and history ages by them. */
  #late: LateRevisions | undefined;
  /** This is undefined until the file has been read. */
  #stretches: Stretches | undefined;
  /** The last stretch and its duration when the file was last written. */
  #saved: { readonly stretch: Stretch; readonly durationMs: number } | undefined;

  constructor(parts: RevisionTimesParts) {
    this.#parts = parts;
    this.#tasks = new TaskGroup(parts.clock);
  }

  /** `whenReady` resolves once the member has the revisions that the cluster wrote while it was down. */
  async start(whenReady: Promise<void>): Promise<void> {
    const { clock, disk, path, revision } = this.#parts;
    const current = revision();
    const late = this.#late = new LateRevisions(this.#parts, whenReady);
    let earlier: readonly Stretch[] = [];
    await this.#tryOnDisk(async () => {
      const { notes, stretches, lateSpans } = await readTimes(disk, path);
      late.addEarlier(lateSpans, current);
      this.#notes = notes.filter((note) => note.revision <= current);
      // The file is rewritten if it is torn, or has notes of revisions that are not known to be committed yet.
      this.#savedCount = stretches.length > 0 && this.#notes.length === notes.length ? notes.length : 0;
      earlier = stretches;
    });
    if (this.#tasks.isStopped) return;
    // Revisions after the file's last note were written at some point before this start, so record an unknown time.
    if (current > (this.#notes.at(-1)?.revision ?? 0)) this.#notes.push({ revision: current, ms: UNKNOWN });
    this.#stretches = new Stretches(clock, earlier, revision());
    this.#tasks.every(REVISION_TIMES_NOTE_MS, () => {
      late.check();
      this.#note();
    });
    this.#tasks.every(REVISION_TIMES_SAVE_MS, () => void (this.#isSaveDue && this.#save()));
  }

  async stop(): Promise<void> {
    this.#tasks.stop();
    if (this.#stretches === undefined) return;
    this.#note();
    await this.#saving;
    await this.#save();
  }

  /** Returns when a revision was written, in milliseconds since 1970, or 0 if that is unknown. */
  timeOf(revision: number): number {
    if (this.#late?.has(revision)) return UNKNOWN;
    // A revision of the last second has no note yet, so the current time stands for it.
    if (revision > (this.#notes.at(-1)?.revision ?? Infinity)) return Math.round(this.#parts.clock.wallMs());
    return this.#notes[partitionPoint(this.#notes, (note) => note.revision < revision)]?.ms ?? UNKNOWN;
  }

  /** Returns the newest revision since which the member has run for at least `ageMs`, over all its starts; or 0. */
  revisionBefore(ageMs: number): number {
    if (this.#stretches === undefined) return 0;
    const then = this.#stretches.ago(ageMs);
    if (then === undefined) return 0;
    const { stretch, ms } = then;
    const note = this.#notes.findLast((one) => hasSeen(stretch, one.revision) && one.ms !== UNKNOWN && one.ms <= ms);
    return note?.revision ?? stretch.afterRevision;
  }

  around(ms: number): RevisionsAround {
    const { clock, revision, countMax = REVISION_TIMES_MAX } = this.#parts;
    const now = { revision: revision(), ms: Math.round(clock.wallMs()) };
    if (ms >= now.ms) return { before: now, after: undefined, isExact: true };
    if (this.#stretches === undefined) return { before: undefined, after: undefined, isExact: false };
    // This adds no note unless the clock has jumped, so that frequent requests cannot displace older notes.
    if (this.#stretches.hasJumped) this.#note();
    const { all, started } = this.#stretches;
    // The start of an earlier process is no anchor, so that a wrong clock leaves no trace if nothing was written.
    const anchors = all.filter((stretch) => stretch === started || stretch.jumpMs !== 0);
    const pending = now.revision > this.#notes.at(-1)!.revision ? [now] : [];
    const dated = possibleTimes([...this.#notes, ...pending], all, anchors, now.ms);
    const { surely, possibly } = revisionsAt(dated, ms);
    const before = surely && { revision: surely.revision, ms: surely.latestMs };
    if (possibly !== undefined && possibly.revision !== surely?.revision) {
      return { before, after: { revision: possibly.revision, ms: UNKNOWN }, isExact: false };
    }
    const next = dated.find((one) => before === undefined ? one.latestMs !== UNKNOWN : one.revision > before.revision);
    const after = next && { revision: next.revision, ms: next.earliestMs };
    if (before === undefined || after === undefined) return { before, after, isExact: before !== undefined };
    // The changes that a note covers happened up to one interval before its time, or two if the timer was late.
    // Thinning widens that span with the note's age.
    const spreadMs = 2 * REVISION_TIMES_NOTE_MS + (now.ms - after.ms) * THINNING_DIVISOR / countMax;
    // A time before this process started is not exact: the member may have been down while the cluster changed, and
    // have noted those changes late.
    const wasRunning = started.startMs + started.correctionMs <= ms;
    return { before, after, isExact: wasRunning && after.ms - spreadMs > ms };
  }

  #note(): void {
    const current = this.#parts.revision();
    const ms = this.#stretches!.advance(current);
    this.#thinStretches();
    const last = this.#notes.at(-1)?.revision ?? 0;
    if (current === last) return;
    // The revision has gone back, because a snapshot of an older state was installed. Drop the notes from there on.
    if (current < last) {
      this.#notes = this.#notes.filter((note) => note.revision < current);
      this.#savedCount = 0;
    }
    this.#notes.push({ revision: current, ms });
    const { countMax = REVISION_TIMES_MAX } = this.#parts;
    if (this.#notes.length < countMax) return;
    this.#notes = thinned(this.#notes, countMax / THINNING_DIVISOR);
    // Thinning frees too little after very many restarts or clock jumps. Then the older half is dropped.
    if (this.#notes.length > countMax * 7 / 8) this.#notes = this.#notes.slice(countMax / 2);
    this.#savedCount = 0;
  }

  /** Notes become unknown if they would seem to have only one possible time without the stretches that are dropped. */
  #thinStretches(): void {
    const before = this.#stretches!.all;
    if (!this.#stretches!.thin()) return;
    const doubtfulIn = (stretches: readonly Stretch[]): Stretch[] => {
      const offsets = offsetsOf(stretches, this.#parts.clock.wallMs());
      return stretches.filter((_, i) => offsets[i].some((offsetMs) => offsetMs !== 0));
    };
    const kept = doubtfulIn(this.#stretches!.all);
    for (const lost of doubtfulIn(before).filter((stretch) => !kept.includes(stretch))) {
      this.#notes = this.#notes.map((note) => hasSeen(lost, note.revision) ? { ...note, ms: UNKNOWN } : note);
      this.#savedCount = 0;
    }
  }

  /** An idle member saves its running time only whenever that has doubled, so a crash loses at most half of it. */
  get #isSaveDue(): boolean {
    const stretch = this.#stretches!.all.at(-1)!;
    return this.#savedCount < this.#notes.length || this.#saved?.stretch !== stretch ||
      stretch.durationMs >= 2 * this.#saved.durationMs;
  }

  #save(): Promise<void> {
    return this.#saving ??= this.#tryOnDisk(() => this.#write()).finally(() => this.#saving = undefined);
  }

  async #write(): Promise<void> {
    const { disk, path, whenDurable } = this.#parts;
    const from = this.#savedCount;
    const { all } = this.#stretches!;
    const bytes = encodeTimes({ notes: this.#notes.slice(from), stretches: all, lateSpans: this.#late!.spans });
    this.#saved = { stretch: all.at(-1)!, durationMs: all.at(-1)!.durationMs };
    const written = from === 0 ? `${path}.tmp` : path;
    this.#savedCount = this.#notes.length;
    try {
      // `recover` takes the last note for the age of this member's data, so the file must not be ahead of the WAL.
      await whenDurable();
    } catch {
      // The write was given up, or the WAL has failed, which ends the member.
      this.#savedCount = Math.min(this.#savedCount, from);
      return;
    }
    const file = await disk.open(written, { write: true, create: true });
    try {
      if (from === 0) await file.truncate(0);
      await file.write(bytes, from * NOTE_SIZE);
    } finally {
      await file.close();
    }
    if (from === 0) await disk.rename(written, path);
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

/**
 * Drops notes until the gap between two is about their age divided by `precision`. The number of notes then grows with
 * the logarithm of the time that they cover.
 */
function thinned(notes: readonly RevisionTime[], precision: number): RevisionTime[] {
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
