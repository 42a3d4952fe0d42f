/**
 * Writes the pages of a file in order, and collects their checksums. One buffer is filled while a job (pages_job.ts)
 * has the other.
 */

import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { File } from "../../io/disk.ts";
import type { StageMemory } from "../../io/stages/mod.ts";
import type { ChecksumBuilder } from "./checksums.ts";
import { viewOf } from "./format.ts";
import type { PageBuffers } from "./page_buffers.ts";
import {
  BOLT_PAGES_JOB,
  BOLT_WRITE_SIZE,
  type PagesInput,
  PIECE_CHECKSUM,
  PIECE_SIZE,
  PIECE_START,
  PIECE_TICKET,
  PIECE_WORDS,
  piecesIn,
} from "./pages_job.ts";
import type { RowCursor } from "./rows.ts";

export interface OutputTarget {
  readonly file: File;
  readonly pageSize: number;
  /** Where the first page is written. */
  readonly position: number;
  readonly checksums: ChecksumBuilder;
  readonly buffers: PageBuffers;
}

/** A job that has begun, and whose checksums have not been collected. */
interface Job {
  readonly buffer: StageMemory;
  readonly input: PagesInput;
  readonly parts: Promise<number[]>;
}

const NO_PIECES = new Uint32Array(0);

export class Output {
  /** The buffer that is being filled, from `offset` on. No view of it may be kept across a flush. */
  bytes: Uint8Array = EMPTY_BYTES;
  view: DataView = viewOf(EMPTY_BYTES);
  offset = 0;
  readonly pageSize: number;
  readonly #target: OutputTarget;
  readonly #totalSize: number;
  /** Position in the file of the start of the buffer. */
  #position: number;
  #buffer: StageMemory | undefined;
  #pieces: Uint32Array = NO_PIECES;
  #wordCount = 0;
  /** The cursor that gets the checksums of the pieces. */
  #cursor: RowCursor | undefined;
  /** The jobs in the order of the file. There are two only during a flush, or after a failed one. */
  readonly #jobs: Job[] = [];

  /** `totalSize` is the number of bytes that the transaction writes. */
  constructor(target: OutputTarget, totalSize: number) {
    this.#target = target;
    this.#totalSize = totalSize;
    this.pageSize = target.pageSize;
    this.#position = target.position;
    this.#use(target.buffers.take());
  }

  /** Bytes that the buffer has space for. */
  get room(): number {
    return BOLT_WRITE_SIZE - this.offset;
  }

  /** Id of the page that begins at `offset`. */
  get page(): number {
    return (this.#position + this.offset) / this.pageSize;
  }

  /** Where in the file this byte of the buffer goes. */
  positionOf(offset: number): number {
    return this.#position + offset;
  }

  /** Fills up the page that `offset` is in, so that the next one begins. */
  padPage(): void {
    const end = Math.ceil(this.offset / this.pageSize) * this.pageSize;
    this.bytes.fill(0, this.offset, end);
    this.offset = end;
  }

  /** Has `cursor.onChecksum` called for the `size` bytes at `start` of the buffer, by the end of `finish`. */
  addPiece(cursor: RowCursor, ticket: number, start: number, size: number): void {
    const pieces = this.#pieces;
    const piece = this.#wordCount;
    assert(cursor === (this.#cursor ??= cursor), "only one bucket of a transaction asks for checksums");
    assert(piece < pieces.length, "the pieces fit into their table");
    pieces[piece + PIECE_START] = start;
    pieces[piece + PIECE_SIZE] = size;
    pieces[piece + PIECE_TICKET] = ticket;
    this.#wordCount = piece + PIECE_WORDS;
  }

  /** Starts to write what has been gathered; resolves when there is an empty buffer. Reports an earlier write's error. */
  async flush(): Promise<void> {
    // A page that does not fit in an empty buffer would make the writer flush forever.
    assert(this.offset > 0, "an empty buffer has room for the next page");
    this.#beginJob();
    if (this.#jobs.length > 1) await this.#endJob();
    this.#use(this.#target.buffers.take());
  }

  /** Resolves when no write is in flight. Its error is left to the next flush. */
  async settle(): Promise<void> {
    await Promise.allSettled(this.#jobs.map(({ parts }) => parts));
  }

  /** Writes the rest. Returns where it ended. */
  async finish(): Promise<number> {
    this.#beginJob();
    while (this.#jobs.length > 0) await this.#endJob();
    assert(this.#position % this.pageSize === 0, "a file ends with a whole page");
    return this.#position;
  }

  /** Gives the buffers back, once no job has them or the file. Nothing can be written afterwards. */
  async close(): Promise<void> {
    const { buffers } = this.#target;
    if (this.#buffer !== undefined) buffers.giveBack(this.#buffer);
    this.#use(undefined);
    await this.settle();
    for (const { buffer } of this.#jobs.splice(0)) buffers.giveBack(buffer);
  }

  #use(buffer: StageMemory | undefined): void {
    this.#buffer = buffer;
    this.bytes = buffer?.bytes ?? EMPTY_BYTES;
    this.view = viewOf(this.bytes);
    this.#pieces = buffer === undefined ? NO_PIECES : piecesIn(this.bytes);
    this.offset = this.#wordCount = 0;
  }

  #beginJob(): void {
    const { file, buffers } = this.#target;
    const buffer = this.#buffer!;
    const input = { position: this.#position, size: this.offset, wordCount: this.#wordCount };
    this.#position += this.offset;
    this.#use(undefined);
    const parts = buffers.stageFor(file, this.#totalSize)?.run(BOLT_PAGES_JOB, input, buffer, file) ??
      Promise.resolve(BOLT_PAGES_JOB.run(input, { bytes: buffer.bytes, file }));
    // `#endJob` reports the error.
    parts.catch(() => {});
    this.#jobs.push({ buffer, input, parts });
  }

  /** Waits for the oldest job, and takes its checksums. */
  async #endJob(): Promise<void> {
    const { checksums, buffers } = this.#target;
    const { buffer, input, parts } = this.#jobs[0];
    checksums.addParts(await parts, input.size);
    this.#passChecksums(piecesIn(buffer.bytes), input.wordCount);
    this.#jobs.shift();
    buffers.giveBack(buffer);
  }

  #passChecksums(pieces: Uint32Array, wordCount: number): void {
    const cursor = this.#cursor!;
    for (let piece = 0; piece < wordCount; piece += PIECE_WORDS) {
      cursor.onChecksum!(pieces[piece + PIECE_TICKET], pieces[piece + PIECE_CHECKSUM], pieces[piece + PIECE_SIZE]);
    }
  }
}
