/**
 * The periods in which a member ran and its wall clock did not jump. Together they give the member's summed running time,
 * by which its history ages, and the second possible time of each revision that was written before a jump.
 *
 * A jump does not show which clock was right. If the machine slept, the earlier times stand. If the clock was corrected,
 * they are off by the jump. The time between two processes may be anything, so it does not count as age, and shows a
 * jump only if it is negative (overlaps.ts).
 */

import type { Clock } from "../../io/clock.ts";
import { RunningTime } from "../../io/running_time.ts";

/** The wall clock has jumped if it moves this far against the monotonic clock. */
export const JUMP_MS_MIN = 2000;
/** Beyond this count, every second one of the older stretches is dropped. */
const STRETCHES_MAX = 128;

/** All fields are integers, and are stored in this order (frozen). */
export const STRETCH_FIELDS = [
  /** The stretch saw the revisions after `afterRevision`, up to `lastRevision`. */
  "afterRevision",
  "lastRevision",
  /** The wall clock and the summed running time at its beginning. */
  "startMs",
  "runningMs",
  "durationMs",
  /** The sum of the later jumps in the same process. */
  "correctionMs",
  /** The jump with which it began; 0 if it began with the process. */
  "jumpMs",
] as const;

export type Stretch = Record<(typeof STRETCH_FIELDS)[number], number>;

export class Stretches {
  readonly #clock: Clock;
  /** Oldest first. The last one is in progress. */
  #all: Stretch[];
  /** The stretches of this process. */
  readonly #own = new WeakSet<Stretch>();
  /** How long the last stretch has lasted. */
  #duration!: RunningTime;

  constructor(clock: Clock, earlier: readonly Stretch[], revision: number) {
    this.#clock = clock;
    this.#all = [...earlier];
    this.#dropRevisionsAfter(revision);
    this.#begin(revision, 0);
  }

  get all(): readonly Readonly<Stretch>[] {
    return this.#all;
  }

  /** The first stretch of this process that is still kept. */
  get started(): Readonly<Stretch> {
    return this.#all.find((stretch) => this.#own.has(stretch))!;
  }

  get hasJumped(): boolean {
    return Math.abs(this.#jumpMs) >= JUMP_MS_MIN;
  }

  /** How far the wall clock has moved against the monotonic clock during the last stretch. */
  get #jumpMs(): number {
    return Math.round(this.#clock.wallMs() - this.#all.at(-1)!.startMs - this.#duration.ms);
  }

  /**
   * Extends the last stretch to now, or ends it if the clock has jumped. Returns the time of `revision`. After a jump
   * that is by the earlier clock, since the revision may have been written before the jump.
   */
  advance(revision: number): number {
    const last = this.#all.at(-1)!;
    if (revision < last.lastRevision) this.#dropRevisionsAfter(revision);
    last.lastRevision = revision;
    last.durationMs = Math.round(this.#duration.ms);
    const wallMs = Math.round(this.#clock.wallMs());
    const jumpMs = this.#jumpMs;
    if (Math.abs(jumpMs) < JUMP_MS_MIN) return wallMs;
    for (const stretch of this.#all) if (this.#own.has(stretch)) stretch.correctionMs += jumpMs;
    this.#begin(revision, jumpMs);
    return wallMs - jumpMs;
  }

  /** Forgets the revisions after `revision`, which the store no longer has. */
  #dropRevisionsAfter(revision: number): void {
    for (const stretch of this.#all) {
      stretch.afterRevision = Math.min(stretch.afterRevision, revision);
      stretch.lastRevision = Math.min(stretch.lastRevision, revision);
    }
  }

  /** Returns the stretch, and the time by its clock, at which the member had run for `ageMs` less than now. */
  ago(ageMs: number): { stretch: Readonly<Stretch>; ms: number } | undefined {
    const last = this.#all.at(-1)!;
    const runningMs = last.runningMs + this.#duration.ms - ageMs;
    const stretch = this.#all.findLast((one) => one.runningMs <= runningMs);
    return stretch && { stretch, ms: stretch.startMs + runningMs - stretch.runningMs };
  }

  /** Bounds the number of stretches, and returns whether it has dropped any. Their revisions then age from the next. */
  thin(): boolean {
    if (this.#all.length <= STRETCHES_MAX) return false;
    const dropped = this.#all.filter((_, i) => i % 2 === 1 && i < STRETCHES_MAX / 2);
    this.#all = this.#all.filter((stretch) => !dropped.includes(stretch));
    return true;
  }

  #begin(revision: number, jumpMs: number): void {
    const last = this.#all.at(-1);
    const stretch = {
      afterRevision: revision,
      lastRevision: revision,
      startMs: Math.round(this.#clock.wallMs()),
      runningMs: last === undefined ? 0 : last.runningMs + last.durationMs,
      durationMs: 0,
      correctionMs: 0,
      jumpMs,
    };
    this.#all.push(stretch);
    this.#own.add(stretch);
    this.#duration = new RunningTime(this.#clock);
  }
}

export function hasSeen(
  { afterRevision, lastRevision }: Pick<Stretch, "afterRevision" | "lastRevision">,
  revision: number,
): boolean {
  return afterRevision < revision && revision <= lastRevision;
}
