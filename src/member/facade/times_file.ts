/**
 * The format of `member/times` (frozen). Every number is an f64, little-endian.
 *
 *     | revision | ms |  ...  | 0 | count |  | the STRETCH_FIELDS |  ...
 *       the notes, by revision                 `count` stretches
 *
 * A crash may tear the end of the file, so a reader takes what is valid. Releases up to 0.10.0 read the notes, and drop
 * the rest. They end the file with | 0 | ms |, which is ignored here.
 */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import { readSmallFile } from "../../io/atomic_file.ts";
import type { Disk } from "../../io/disk.ts";
import { type Stretch, STRETCH_FIELDS } from "./stretches.ts";

/** A note that the revisions after the previous note, up to `revision`, had been written by the time `ms`. */
export interface RevisionTime {
  readonly revision: number;
  readonly ms: number;
}

/** The value of `ms` when the time is unknown. */
export const UNKNOWN = 0;

const NUMBER_SIZE = 8;
export const NOTE_SIZE = 2 * NUMBER_SIZE;

/** Encodes the end of the file, from the first of `notes` on. */
export function encodeTimes(notes: readonly RevisionTime[], stretches: readonly Stretch[]): Uint8Array {
  const numbers = [
    notes.flatMap(({ revision, ms }) => [revision, ms]),
    [0, stretches.length],
    stretches.flatMap((stretch) => STRETCH_FIELDS.map((field) => stretch[field])),
  ].flat();
  const view = new DataView(new ArrayBuffer(numbers.length * NUMBER_SIZE));
  numbers.forEach((number, index) => view.setFloat64(index * NUMBER_SIZE, number, true));
  return new Uint8Array(view.buffer);
}

/** Rejects with DiskError. */
export async function readTimes(disk: Disk, path: string): Promise<{ notes: RevisionTime[]; stretches: Stretch[] }> {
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
    if (!follows(stretch, stretches.at(-1))) return { notes, stretches: [] };
    stretches.push(stretch);
  }
  return { notes, stretches };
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
