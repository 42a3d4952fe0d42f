/**
 * Writes the pages of a file in order, and adds them to the checksums. One buffer is filled while the other is being
 * written.
 */

import { assert } from "../../base/assert.ts";
import type { File } from "../../io/disk.ts";
import type { ChecksumBuilder } from "./checksums.ts";
import { viewOf } from "./format.ts";

/**
 * The size of each of the two write buffers. It must hold the largest node that is written in one piece: a branch with
 * two keys of 32 KiB.
 */
const BOLT_WRITE_SIZE = 1 << 20;

export class Output {
  /** The buffer that is being filled, from `offset` on. */
  bytes: Uint8Array = new Uint8Array(BOLT_WRITE_SIZE);
  view: DataView = viewOf(this.bytes);
  offset = 0;
  readonly pageSize: number;
  readonly #file: File;
  readonly #checksums: ChecksumBuilder;
  /** Position in the file of the start of the buffer. */
  #position: number;
  /** The second buffer, which is swapped with `bytes` on a flush. A small file never needs it. */
  #other: Uint8Array | undefined;
  #writing: Promise<void> = Promise.resolve();

  constructor(file: File, pageSize: number, position: number, checksums: ChecksumBuilder) {
    this.#file = file;
    this.pageSize = pageSize;
    this.#position = position;
    this.#checksums = checksums;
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

  /** Starts to write what has been gathered; resolves when there is an empty buffer. */
  async flush(): Promise<void> {
    const { bytes, offset } = this;
    // A page that does not fit in an empty buffer would make the writer flush forever.
    assert(offset > 0, "an empty buffer has room for the next page");
    this.#checksums.add(bytes, 0, offset);
    const before = this.#writing;
    const writing = this.#file.write(bytes.subarray(0, offset), this.#position);
    // The next flush reports an error of this write, or an earlier one.
    writing.catch(() => {});
    this.#writing = writing;
    await before;
    this.#position += offset;
    this.bytes = this.#other ?? new Uint8Array(BOLT_WRITE_SIZE);
    this.view = viewOf(this.bytes);
    this.#other = bytes;
    this.offset = 0;
  }

  /** Resolves when no write is in flight. Its error is left to the next flush. */
  async settle(): Promise<void> {
    await this.#writing.catch(() => {});
  }

  /** Writes the rest. Returns where it ended. */
  async finish(): Promise<number> {
    const { bytes, offset } = this;
    this.#checksums.add(bytes, 0, offset);
    await this.#writing;
    await this.#file.write(bytes.subarray(0, offset), this.#position);
    this.#position += offset;
    assert(this.#position % this.pageSize === 0, "a file ends with a whole page");
    return this.#position;
  }
}
