/**
 * Checksums of a file that Keelson wrote: one CRC-32C for each 64 KiB of it, on a fixed grid. Frozen.
 *
 *   file           | metas | pages ... | high-water mark of transaction N | checksum area of N | pages of N+1 ... | area of N+1
 *   checksum area  u32 checksum of each chunk, in order | zeros to the end of the page
 *
 * A chunk's checksum covers those of its bytes that lie after the two meta pages and before the high-water mark, so the
 * last checksum covers the beginning of a chunk, and the next transaction continues it. The area of an earlier
 * transaction is ordinary (dead) bytes to the later ones. Keelson's extension of the meta page (the "mark" in
 * format.ts) holds the CRC of the area.
 *
 * Another program may write to dead pages and beyond the high-water mark as soon as it has opened the file, and
 * Keelson's mark is erased only by its first transaction. If that program is killed before its first transaction, the
 * file counts as damaged although its state is intact. Opening it with that program once more repairs this.
 *
 * Each append writes the checksums of the whole file: 4 bytes for 64 KiB, 25 KB for 400 MB, half a MiB for 8 GiB.
 */

import { assert } from "../../base/assert.ts";
import { combineCrc32c, updateCrc32c } from "../../base/crc32c.ts";
import { FIRST_PAGE, viewOf } from "./format.ts";

export const CHUNK_SIZE = 64 * 1024;

/** Returns the size of the checksum area for a database whose pages take `size` bytes. */
export function areaSizeOf(size: number, pageSize: number): number {
  return Math.ceil(Math.ceil(size / CHUNK_SIZE) * 4 / pageSize) * pageSize;
}

export class Checksums {
  /** The checksums cover the file offsets [start, end). */
  readonly start: number;
  readonly end: number;
  readonly #table: Uint32Array;

  constructor(pageSize: number, end: number, table: Uint32Array) {
    this.start = FIRST_PAGE * pageSize;
    this.end = end;
    this.#table = table;
  }

  /** Decodes the checksum area of a database whose high-water mark is at the file offset `end`. */
  static decode(area: Uint8Array, pageSize: number, end: number): Checksums {
    const view = viewOf(area);
    const table = new Uint32Array(Math.ceil(end / CHUNK_SIZE));
    for (let i = 0; i < table.length; i++) table[i] = view.getUint32(i * 4, true);
    return new Checksums(pageSize, end, table);
  }

  encode(pageSize: number): Uint8Array {
    const area = new Uint8Array(areaSizeOf(this.end, pageSize));
    const view = viewOf(area);
    for (let i = 0; i < this.#table.length; i++) view.setUint32(i * 4, this.#table[i], true);
    return area;
  }

  of(chunk: number): number {
    return this.#table[chunk];
  }

  /** Verifies the checksum of chunk number `chunk`, whose bytes begin at `bytes[offset]`. */
  matches(chunk: number, bytes: Uint8Array, offset: number): boolean {
    const position = chunk * CHUNK_SIZE;
    const start = Math.max(position, this.start);
    const end = Math.max(start, Math.min(position + CHUNK_SIZE, this.end));
    return updateCrc32c(0, bytes, offset + start - position, offset + end - position) === this.#table[chunk];
  }
}

/** Divides `bytes[start, end)`, which is at `position` in the file, among the chunks. Returns each part's CRC-32C. */
export function chunkPartsOf(bytes: Uint8Array, start: number, end: number, position: number): number[] {
  const parts: number[] = [];
  for (let from = start, to = start + CHUNK_SIZE - position % CHUNK_SIZE; from < end; from = to, to += CHUNK_SIZE) {
    parts.push(updateCrc32c(0, bytes, from, Math.min(to, end)));
  }
  return parts;
}

/** Makes the checksums of a file while its bytes are written, in order. */
export class ChecksumBuilder {
  readonly #pageSize: number;
  #table: Uint32Array;
  #position: number;

  /** Continues after the bytes that `previous` covers. Without `previous`, it starts after the meta pages. */
  constructor(pageSize: number, previous?: Checksums) {
    this.#pageSize = pageSize;
    this.#position = previous === undefined ? FIRST_PAGE * pageSize : previous.end;
    this.#table = new Uint32Array(Math.max(16, 2 * Math.ceil(this.#position / CHUNK_SIZE)));
    if (previous !== undefined) {
      for (let chunk = 0; chunk * CHUNK_SIZE < previous.end; chunk++) this.#table[chunk] = previous.of(chunk);
    }
  }

  /** Adds the next bytes of the file to the checksums. */
  add(bytes: Uint8Array, start: number, end: number): void {
    if (start < end) this.addParts(chunkPartsOf(bytes, start, end, this.#position), end - start);
  }

  /** Adds the next `size` bytes of the file, for which `chunkPartsOf` has returned `parts`. */
  addParts(parts: readonly number[], size: number): void {
    const end = this.#position + size;
    for (const part of parts) {
      const chunk = Math.floor(this.#position / CHUNK_SIZE);
      if (chunk >= this.#table.length) {
        const grown = new Uint32Array(2 * this.#table.length);
        grown.set(this.#table);
        this.#table = grown;
      }
      const partEnd = Math.min(end, (chunk + 1) * CHUNK_SIZE);
      this.#table[chunk] = combineCrc32c(this.#table[chunk], part, partEnd - this.#position);
      this.#position = partEnd;
    }
  }

  finish(end: number): Checksums {
    assert(this.#position === end, "the checksums cover the file up to its high-water mark");
    return new Checksums(this.#pageSize, end, this.#table.slice(0, Math.ceil(end / CHUNK_SIZE)));
  }
}
