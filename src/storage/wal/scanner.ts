/**
 * Splits a segment into records and verifies their checksums. The caller decides what unreadable bytes mean: at startup
 * they are a torn tail or damage, but in a WAL that is being written they may be the next record.
 */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import { updateCrc32c } from "../../base/crc32c.ts";
import { WAL_READ_BLOCK_SIZE } from "./limits.ts";
import type { File } from "../../io/disk.ts";
import { damage } from "./error.ts";
import { FRAME_SIZE, paddingSize, RecordType } from "./record.ts";

/** The reasons why the decoding of a block stops. */
const Stop = { MORE: 0, END: 1, INVALID: 2 } as const;

/**
 * A record with a valid checksum. Its data is `bytes[start, end)` of the scanner; `offset` is its place in the file.
 */
export type RecordVisitor = (type: number, crc: number, start: number, end: number, offset: number) => void;

export class RecordScanner {
  /** The running checksum. */
  crc = 0;
  /** The part of the file that is being decoded; valid while a record is visited. */
  bytes: Uint8Array = EMPTY_BYTES;
  /** Why the bytes at which the last scan stopped are not a valid record; undefined if it found nothing invalid. */
  found: string | undefined;
  readonly #visit: RecordVisitor;
  #size = 0;
  #stop: number = Stop.MORE;
  /** After Stop.MORE, this is the size of the record that extends beyond the block. */
  #needed = 0;

  constructor(visit: RecordVisitor) {
    this.#visit = visit;
  }

  /**
   * Visits the records of `file`, `size` bytes long, from `position` on. Returns where the last one ends. It stops
   * early after the block that reaches the offset `until`.
   */
  async scan(
    file: Pick<File, "path" | "read" | "size">,
    position: number,
    size: number,
    until = Infinity,
  ): Promise<number> {
    this.#size = size;
    this.found = undefined;
    const blockSize = Math.min(WAL_READ_BLOCK_SIZE, size);
    if (this.bytes.length < blockSize) this.bytes = new Uint8Array(blockSize);
    let base = position;
    let start = 0;
    let end = 0;
    for (;;) {
      start = this.#decode(start, end, base);
      if (this.#stop !== Stop.MORE || base + end === size || base + start >= until) break;
      // The undecoded bytes are the beginning of one record. Move them to the front of the buffer before reading more.
      const rest = end - start;
      if (this.#needed > this.bytes.length) {
        const grown = new Uint8Array(this.#needed);
        grown.set(this.bytes.subarray(start, end));
        this.bytes = grown;
      } else {
        this.bytes.copyWithin(0, start, end);
      }
      base += start;
      const read = await file.read(this.bytes.subarray(rest), base + rest);
      if (read === 0) {
        // A member that begins a segment early cuts the unused space off the previous one, also while that is read.
        if (await file.size() > base + rest) throw damage(file.path, base + rest, "the file ends while it is read");
        size = this.#size = base + rest;
      }
      start = 0;
      end = rest + read;
    }
    // The file ends inside a length word.
    if (this.#stop === Stop.MORE && start < end && base + end === size) this.#invalid("an incomplete record", start);
    return base + start;
  }

  /**
   * Decodes the records in `bytes[start, end)`, where `bytes[0]` is at the file offset `base`. Returns the position in
   * `bytes` at which it stopped, and sets `#stop` to the reason.
   */
  #decode(start: number, end: number, base: number): number {
    const block = this.bytes;
    const visit = this.#visit;
    let at = start;
    this.#stop = Stop.MORE;
    for (;;) {
      if (end - at < FRAME_SIZE) {
        this.#needed = FRAME_SIZE;
        return at;
      }
      const size = (block[at] | block[at + 1] << 8 | block[at + 2] << 16 | block[at + 3] << 24) >>> 0;
      const high = (block[at + 4] | block[at + 5] << 8 | block[at + 6] << 16 | block[at + 7] << 24) >>> 0;
      if (size === 0 && high === 0) {
        this.#stop = Stop.END;
        return at;
      }
      const padding = paddingSize(size);
      if (high !== (padding === 0 ? 0 : (0x80 | padding) * 0x1000000) || size === 0) {
        return this.#invalid("an impossible length", at);
      }
      const total = FRAME_SIZE + size + padding;
      if (base + at + total > this.#size) {
        return this.#invalid(`a record of ${size} bytes, longer than the rest of the file`, at);
      }
      if (end - at < total) {
        this.#needed = total;
        return at;
      }

      let next = at + FRAME_SIZE;
      const payloadEnd = next + size;
      const type = block[next + 1];
      if (block[next] !== 0x08 || block[next + 2] !== 0x10) return this.#invalid("a record without type or crc", at);
      next += 3;
      let crc = 0;
      let shift = 0;
      for (;;) {
        const byte = block[next++];
        crc |= (byte & 0x7f) << shift;
        // The fifth byte holds the last four bits.
        if (shift === 28 && byte > 0x0f) return this.#invalid("a malformed crc", at);
        if (byte < 0x80) break;
        shift += 7;
      }
      crc >>>= 0;
      let dataStart = payloadEnd;
      if (type !== RecordType.CRC) {
        if (block[next++] !== 0x1a) return this.#invalid(`a record of type ${type} without data`, at);
        let dataSize = 0;
        shift = 0;
        for (;;) {
          const byte = block[next++];
          dataSize |= (byte & 0x7f) << shift;
          if (byte < 0x80) break;
          shift += 7;
          if (shift > 28) return this.#invalid("a malformed size", at);
        }
        dataStart = next;
        next += dataSize;
      }
      if (next !== payloadEnd) return this.#invalid("a record whose parts do not add up to its length", at);
      for (let i = 0; i < padding; i++) if (block[next + i] !== 0) return this.#invalid("padding that is not zero", at);

      if (type !== RecordType.CRC) {
        const computed = updateCrc32c(this.crc, block, dataStart, payloadEnd);
        if (computed !== crc) {
          return this.#invalid(`a record with crc ${crc.toString(16)} where ${computed.toString(16)} is right`, at);
        }
        this.crc = computed;
      }
      visit(type, crc, dataStart, payloadEnd, base + at);
      at += total;
    }
  }

  #invalid(found: string, at: number): number {
    this.#stop = Stop.INVALID;
    this.found = found;
    return at;
  }
}
