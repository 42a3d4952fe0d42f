/**
 * The CRC-32C of many pieces. They are gathered in batches, because the native library pays only for long inputs, and
 * because another thread can sum a whole batch. A batch has this layout:
 *
 *     bytes | { offset, checksum, size } for each gap, as 32-bit words
 *
 * A *gap* stands for a piece that belongs at `offset` of the bytes, but was not copied, since its checksum is known.
 * The checksum of each batch starts from 0, so no batch needs the result of another.
 */

import { assert } from "../assert.ts";
import { ACCELERATED_SIZE_MIN, combineCrc32c, updateCrc32c } from "../crc32c.ts";
import { copyBytes } from "./native_bytes.ts";

const GAP_OFFSET = 0;
const GAP_CHECKSUM = 1;
const GAP_SIZE = 2;
const GAP_WORDS = 3;

/** The stream's own batch stays in the CPU's first-level cache. */
const OWN_BATCH_SIZE = 16 * 1024;

export interface Batch {
  readonly bytes: Uint8Array;
  readonly gaps: Uint32Array;
}

/** How many of a batch's bytes and words are used. */
export interface BatchFill {
  readonly size: number;
  readonly wordCount: number;
}

/** The checksum and the size of a batch's bytes and gaps. */
export interface BatchSum {
  readonly crc: number;
  readonly size: number;
}

/** A batch in memory that another thread can read. */
export interface SharedBatch extends Batch {
  /** Gives the batch away. The caller must not use it afterwards. */
  sum(fill: BatchFill): BatchSum | Promise<BatchSum>;
}

export interface SharedBatches {
  /** Returns undefined if all batches are in use. */
  take(): SharedBatch | undefined;
}

/** Lays out a batch in `memory`, whose size is a multiple of 32. An eighth of it is for the gaps. */
export function batchIn(memory: Uint8Array): Batch {
  const size = memory.length / 8 * 7;
  const wordCount = (memory.length - size) / Uint32Array.BYTES_PER_ELEMENT;
  return { bytes: memory.subarray(0, size), gaps: new Uint32Array(memory.buffer, memory.byteOffset + size, wordCount) };
}

export function sumBatch({ bytes, gaps }: Batch, { size, wordCount }: BatchFill): BatchSum {
  let crc = 0;
  let start = 0;
  let gapsSize = 0;
  for (let gap = 0; gap < wordCount; gap += GAP_WORDS) {
    const end = gaps[gap + GAP_OFFSET];
    crc = combineCrc32c(updateCrc32c(crc, bytes, start, end), gaps[gap + GAP_CHECKSUM], gaps[gap + GAP_SIZE]);
    gapsSize += gaps[gap + GAP_SIZE];
    start = end;
  }
  return { crc: updateCrc32c(crc, bytes, start, size), size: size + gapsSize };
}

const NO_BATCH = batchIn(new Uint8Array(0));

export class Crc32cStream {
  /** The checksum of the batches that have been summed. */
  #crc: number;
  #batch: Batch = NO_BATCH;
  /** This is `#batch` from `tryToShare` to the next flush. */
  #shared: SharedBatch | undefined;
  /** It is allocated on first use, since a stream may wait long for its first piece. */
  #own: Batch | undefined;
  #size = 0;
  #wordCount = 0;
  /** One promise for each batch that is not part of `#crc` yet. They resolve in order. */
  readonly #pending: Promise<void>[] = [];

  /** Continues the checksum `crc`. */
  constructor(crc: number) {
    this.#crc = crc;
  }

  /** Resolves when the oldest batch that another thread has is summed. It is undefined if there is none. */
  get wait(): Promise<void> | undefined {
    return this.#pending.at(0);
  }

  /** Returns the checksum of all pieces. No other thread may have a batch. */
  sum(): number {
    this.flush();
    assert(this.#pending.length === 0, "a checksum is read when all its batches are summed");
    return this.#crc;
  }

  /** Gathers the next pieces in one of `batches`, if one is free. Call `flush` in the same event-loop iteration. */
  tryToShare(batches: SharedBatches): boolean {
    this.flush();
    this.#shared = batches.take();
    this.#batch = this.#shared ?? NO_BATCH;
    return this.#shared !== undefined;
  }

  /** Adds `source[start, end)`. A long piece is copied only for another thread, and is otherwise summed in place. */
  add(source: Uint8Array, start: number, end: number): void {
    const size = end - start;
    if (size >= ACCELERATED_SIZE_MIN && (this.#shared === undefined || !this.#hasRoom(size))) {
      return this.addSummed(updateCrc32c(0, source, start, end), size);
    }
    const offset = this.claim(size);
    copyBytes(source, start, end, this.#batch.bytes, offset);
  }

  /** Adds a short piece, and returns the offset in `bytes` at which the caller must write it at once. */
  claim(size: number): number {
    if (!this.#hasRoom(size)) this.#beginOwnBatch();
    const offset = this.#size;
    this.#size = offset + size;
    return offset;
  }

  /** The bytes of the batch that is being filled. Any call may begin another batch. */
  get bytes(): Uint8Array {
    return this.#batch.bytes;
  }

  /** Adds a piece of `size` bytes whose own CRC-32C is `checksum`. */
  addSummed(checksum: number, size: number): void {
    if (this.#wordCount + GAP_WORDS > this.#batch.gaps.length) this.#beginOwnBatch();
    const { gaps } = this.#batch;
    const gap = this.#wordCount;
    gaps[gap + GAP_OFFSET] = this.#size;
    gaps[gap + GAP_CHECKSUM] = checksum;
    gaps[gap + GAP_SIZE] = size;
    this.#wordCount = gap + GAP_WORDS;
  }

  /** Sums the batch that is being filled, or has another thread begin to. */
  flush(): void {
    if (this.#batch === NO_BATCH) return;
    const fill = { size: this.#size, wordCount: this.#wordCount };
    const sum = this.#shared?.sum(fill) ?? sumBatch(this.#batch, fill);
    this.#batch = NO_BATCH;
    this.#shared = undefined;
    this.#size = this.#wordCount = 0;
    if (this.#pending.length === 0 && !(sum instanceof Promise)) this.#append(sum);
    else this.#pending.push(this.#appendAfter(this.#pending.at(-1), sum));
  }

  #hasRoom(size: number): boolean {
    return this.#size + size <= this.#batch.bytes.length;
  }

  #beginOwnBatch(): void {
    this.flush();
    this.#batch = this.#own ??= batchIn(new Uint8Array(OWN_BATCH_SIZE));
  }

  #append({ crc, size }: BatchSum): void {
    this.#crc = combineCrc32c(this.#crc, crc, size);
  }

  async #appendAfter(previous: Promise<void> | undefined, sum: BatchSum | Promise<BatchSum>): Promise<void> {
    await previous;
    this.#append(await sum);
    void this.#pending.shift();
  }
}
