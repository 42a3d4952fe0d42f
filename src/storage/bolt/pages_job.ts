/**
 * The job that writes a buffer of pages and computes its checksums: those of the file's chunks, and those of the values
 * whose cursor has asked for one. It runs on a stage, or else on the caller's thread. Its memory has this layout:
 *
 *     pages, up to BOLT_WRITE_SIZE | { start, size, ticket, checksum } for each piece of a value, as 32-bit words
 *
 * Every checksum starts from 0, and the caller combines it with that of the bytes before. So no job needs the result of
 * another.
 */

import { updateCrc32c } from "../../base/crc32c.ts";
import type { JobContext, StageJob } from "../../io/stages/mod.ts";
import { chunkPartsOf } from "./checksums.ts";
import { ELEMENT_SIZE } from "./format.ts";

/**
 * The most bytes of pages in one job. That must hold the largest node that is written in one piece: a branch with two
 * keys of 32 KiB.
 */
export const BOLT_WRITE_SIZE = 1 << 20;

export const PIECE_START = 0;
export const PIECE_SIZE = 1;
/** The job does not read the ticket. It tells the cursor which value a checksum belongs to. */
export const PIECE_TICKET = 2;
export const PIECE_CHECKSUM = 3;
export const PIECE_WORDS = 4;

/** A row has one piece in a job, and takes more than ELEMENT_SIZE bytes. A large value has a few pieces. */
const PIECES_WORDS_MAX = BOLT_WRITE_SIZE / ELEMENT_SIZE * PIECE_WORDS;
export const PAGES_MEMORY_SIZE: number = BOLT_WRITE_SIZE + PIECES_WORDS_MAX * Uint32Array.BYTES_PER_ELEMENT;

export interface PagesInput {
  /** The offset in the file at which the pages are written. */
  readonly position: number;
  readonly size: number;
  /** The number of words that describe pieces. */
  readonly wordCount: number;
}

/** Returns the words that describe the pieces in `bytes`, the whole memory of a job. */
export function piecesIn(bytes: Uint8Array): Uint32Array {
  return new Uint32Array(bytes.buffer, bytes.byteOffset + BOLT_WRITE_SIZE, PIECES_WORDS_MAX);
}

/** Fills in the checksums of the pieces, and returns those for `ChecksumBuilder.addParts`. */
async function writePages({ position, size, wordCount }: PagesInput, { bytes, file }: JobContext): Promise<number[]> {
  const pieces = piecesIn(bytes);
  for (let piece = 0; piece < wordCount; piece += PIECE_WORDS) {
    const start = pieces[piece + PIECE_START];
    pieces[piece + PIECE_CHECKSUM] = updateCrc32c(0, bytes, start, start + pieces[piece + PIECE_SIZE]);
  }
  const parts = chunkPartsOf(bytes, 0, size, position);
  await file.write(bytes.subarray(0, size), position);
  return parts;
}

export const BOLT_PAGES_JOB: StageJob<PagesInput, number[]> = { name: "write pages of the database", run: writePages };
