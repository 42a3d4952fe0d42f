/** The parts of a load, which reads evicted values back from the disk (loads.ts): its rows, buffers and file reads. */

import { BufferPool } from "../../../base/memory/buffer_pool.ts";
import { EMPTY_BYTES, freeBuffer } from "../../../base/bytes.ts";
import { combineCrc32c, updateCrc32c } from "../../../base/crc32c.ts";
import type { SourceFile } from "./value_files.ts";

/** Bytes left free before a KeyValue for its protobuf tag and length, which the database file does not store. */
export const FRAME_SIZE_MAX = 6;
/** Rows that are close together in the file are fetched by one read of up to this many bytes. */
const FILE_READ_SIZE_MAX = 1024 * 1024;
/**
 * A buffer of at least this size is freed at once unless the pool keeps it. Left to the garbage collector, the buffers
 * of a long scan would add up.
 */
const FREED_SIZE_MIN = 32 * 1024;

/**
 * Rows with gaps of up to this many bytes form a *run*, which is verified in one piece. That covers the key between two
 * rows of a page. A gap inside a run is summed twice, so the padding at the end of a page ends the run.
 */
const RUN_GAP_SIZE_MAX = 64;

const buffers = new BufferPool();

/** A reference-counted buffer for the disk reads of one `Load`. Other loads of the same rows share it. */
export class LoadBuffer {
  readonly bytes: Uint8Array;
  #userCount = 0;

  constructor(size: number) {
    this.bytes = buffers.take(size);
  }

  retain(): void {
    this.#userCount++;
  }

  release(): void {
    if (--this.#userCount > 0 || buffers.give(this.bytes)) return;
    if (this.bytes.length >= FREED_SIZE_MIN) freeBuffer(this.bytes);
  }
}

/**
 * An evictable row whose value at least one load keeps in memory. If `buffer`, `read` and `error` are all undefined,
 * its record is in the value cache.
 */
export class HeldRow {
  /** The row's id. */
  readonly id: number;
  /** Bytes of the KeyValue. */
  readonly size: number;
  userCount = 0;
  position = 0;
  checksum = 0;
  /** The row was requested by key rather than by a scan, so its value may enter the cache. */
  isPoint = false;
  /** The read that is queued or in flight. */
  read: FileRead | undefined = undefined;
  /** The verified record is at `offset` of `buffer`. */
  buffer: LoadBuffer | undefined = undefined;
  offset = 0;
  error: Error | undefined = undefined;

  constructor(row: number, size: number) {
    this.id = row;
    this.size = size;
  }
}

/** One read of neighbouring rows. */
export class FileRead {
  readonly source: SourceFile;
  readonly rows: HeldRow[];
  readonly position: number;
  size: number;
  /** The read only verifies the file, and its bytes are not kept. */
  readonly isCheck: boolean;
  /** The read fills `target`, which is at `offset` of `buffer`. */
  buffer!: LoadBuffer;
  offset = 0;
  target: Uint8Array = EMPTY_BYTES;
  isStarted = false;
  isUrgent = false;
  /** Whether the read is for a list, which has few other rows near these in the file. */
  isScattered = false;
  readonly waiters: (() => void)[] = [];

  constructor(source: SourceFile, first: HeldRow, isCheck: boolean) {
    this.source = source;
    this.rows = [first];
    this.position = first.position;
    this.size = first.size;
    this.isCheck = isCheck;
  }

  /** Whether a load still holds one of the rows. */
  get isWanted(): boolean {
    return this.rows.some(({ userCount }) => userCount > 0);
  }

  /** Extends the read to a later row, unless the gap before that row is much larger than the row itself. */
  tryToAdd(source: SourceFile, row: HeldRow): boolean {
    const gap = row.position - this.position - this.size;
    if (source !== this.source || gap < FRAME_SIZE_MAX || gap > row.size + 64) return false;
    if (this.size + gap + row.size > FILE_READ_SIZE_MAX) return false;
    this.rows.push(row);
    this.size += gap + row.size;
    return true;
  }

  /** The offset of a row's KeyValue in `target`. */
  startOf(row: HeldRow): number {
    return (row.position - this.position) | 0;
  }

  /** Whether the bytes that were read for a row match its checksum. */
  isIntact(row: HeldRow): boolean {
    const start = this.startOf(row);
    return updateCrc32c(0, this.target, start, start + row.size) === row.checksum;
  }

  /**
   * Whether all rows are intact. A call of the CRC library costs as much as summing 1.5 KB, so each run is summed with
   * one call, and compared with the checksum that follows from those of its rows and from the bytes of its gaps.
   */
  areAllIntact(): boolean {
    const { rows, target } = this;
    let runStart = 0;
    let runEnd = rows[0].size;
    let expected = rows[0].checksum;
    for (let i = 1; i < rows.length; i++) {
      const row = rows[i];
      const start = this.startOf(row);
      if (start - runEnd <= RUN_GAP_SIZE_MAX) {
        expected = combineCrc32c(updateCrc32c(expected, target, runEnd, start), row.checksum, row.size);
      } else {
        if (updateCrc32c(0, target, runStart, runEnd) !== expected) return false;
        runStart = start;
        expected = row.checksum;
      }
      runEnd = start + row.size;
    }
    return updateCrc32c(0, target, runStart, runEnd) === expected;
  }
}

/** Allocates one buffer that the reads share. Each read takes a reference to the buffer and to its own value file. */
export function allocate(reads: readonly FileRead[]): void {
  const buffer = new LoadBuffer(reads.reduce((sum, { size }) => sum + FRAME_SIZE_MAX + size, 0));
  let end = 0;
  for (const read of reads) {
    read.buffer = buffer;
    read.offset = end + FRAME_SIZE_MAX;
    end = read.offset + read.size;
    read.target = buffer.bytes.subarray(read.offset, end);
    buffer.retain();
    read.source.retain();
  }
}
