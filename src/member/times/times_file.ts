/**
 * The format of `member/times` (frozen). Every number is an f64, little-endian.
 *
 *     | revision | ms | ... | 0 | count | the STRETCH_FIELDS | ... | -1 | count | afterRevision | lastRevision | ...
 *       the notes, by revision            `count` stretches                       `count` spans of late revisions
 *
 * A crash may tear the end of the file, so a reader takes what is valid. Releases up to 0.10.0 read the notes, and drop
 * the rest. They end the file with | 0 | ms |, which is ignored here. 0.11.0 neither reads nor writes the spans.
 */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import { readSmallFile } from "../../io/atomic_file.ts";
import type { Disk } from "../../io/disk.ts";
import type { RevisionSpan } from "./late_revisions.ts";
import { type Stretch, STRETCH_FIELDS } from "./stretches.ts";

/** A note that the revisions after the previous note, up to `revision`, had been written by the time `ms`. */
export interface RevisionTime {
  readonly revision: number;
  readonly ms: number;
}

export interface Times {
  readonly notes: readonly RevisionTime[];
  readonly stretches: readonly Stretch[];
  readonly lateSpans: readonly RevisionSpan[];
}

/** The value of `ms` when the time is unknown. */
export const UNKNOWN = 0;

const SPANS_MARK = -1;
const NUMBER_SIZE = 8;
export const NOTE_SIZE = 2 * NUMBER_SIZE;

/** Encodes the end of the file, from the first of `notes` on. */
export function encodeTimes({ notes, stretches, lateSpans }: Times): Uint8Array {
  const numbers = [
    notes.flatMap(({ revision, ms }) => [revision, ms]),
    [0, stretches.length],
    stretches.flatMap((stretch) => STRETCH_FIELDS.map((field) => stretch[field])),
    [SPANS_MARK, lateSpans.length],
    lateSpans.flatMap(({ afterRevision, lastRevision }) => [afterRevision, lastRevision]),
  ].flat();
  const view = new DataView(new ArrayBuffer(numbers.length * NUMBER_SIZE));
  numbers.forEach((number, index) => view.setFloat64(index * NUMBER_SIZE, number, true));
  return new Uint8Array(view.buffer);
}

/** Rejects with DiskError. */
export async function readTimes(disk: Disk, path: string): Promise<Times> {
  const bytes = await readSmallFile(disk, path) ?? EMPTY_BYTES;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const numberAt = (index: number): number =>
    (index + 1) * NUMBER_SIZE <= bytes.length ? view.getFloat64(index * NUMBER_SIZE, true) : NaN;
  const notes: RevisionTime[] = [];
  let at = 0;
  for (;; at += 2) {
    const revision = numberAt(at);
    const ms = numberAt(at + 1);
    if (![revision, ms].every(Number.isSafeInteger) || revision <= (notes.at(-1)?.revision ?? 0) || ms < 0) break;
    notes.push({ revision, ms });
  }
  const count = numberAt(at) === 0 ? numberAt(at + 1) : 0;
  const stretches: Stretch[] = [];
  for (at += 2; stretches.length < count; at += STRETCH_FIELDS.length) {
    const stretch = Object.fromEntries(STRETCH_FIELDS.map((field, i) => [field, numberAt(at + i)])) as Stretch;
    if (!follows(stretch, stretches.at(-1))) return { notes, stretches: [], lateSpans: [] };
    stretches.push(stretch);
  }
  return { notes, stretches, lateSpans: readSpans((index) => numberAt(at + index)) };
}

function readSpans(numberAt: (index: number) => number): RevisionSpan[] {
  const count = numberAt(0) === SPANS_MARK ? numberAt(1) : 0;
  const spans: RevisionSpan[] = [];
  for (let at = 2; spans.length < count; at += 2) {
    const [afterRevision, lastRevision] = [numberAt(at), numberAt(at + 1)];
    const isInOrder = (spans.at(-1)?.lastRevision ?? 0) <= afterRevision && afterRevision < lastRevision;
    if (!isInOrder || ![afterRevision, lastRevision].every(Number.isSafeInteger)) break;
    spans.push({ afterRevision, lastRevision });
  }
  return spans;
}

/** Returns the file's newest note with a known time, or undefined if there is none. Rejects with DiskError. */
export async function newestRevisionTime(disk: Disk, path: string): Promise<RevisionTime | undefined> {
  return (await readTimes(disk, path)).notes.findLast(({ ms }) => ms !== UNKNOWN);
}

function follows(stretch: Stretch, previous: Stretch | undefined): boolean {
  const { afterRevision, lastRevision, runningMs, durationMs } = stretch;
  return Object.values(stretch).every(Number.isSafeInteger) && durationMs >= 0 && afterRevision <= lastRevision &&
    afterRevision >= (previous?.lastRevision ?? 1) &&
    (previous === undefined ? runningMs === 0 : runningMs >= previous.runningMs + previous.durationMs);
}
