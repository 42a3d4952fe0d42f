/**
 * Sealing gives a file without checksums (a snapshot, or one that another program wrote) Keelson's checksums and its
 * meta page extension (the "mark" in format.ts), so that it can be appended to without a rewrite. No data page changes.
 * Sealing takes three writes. If the file is in use, each is made durable before the next:
 *
 *   1. the checksum area, behind the high-water mark
 *   2. the older meta page: the same state, with the mark. The newest meta has none yet, so the file still counts as
 *      another program's
 *   3. the newest meta page, with the mark
 *
 * Which pages are free is not known without reading the whole tree, so the mark counts all as live.
 */

import { assert } from "../../base/assert.ts";
import { updateCrc32c } from "../../base/crc32c.ts";
import { ChecksumBuilder } from "./checksums.ts";
import type { BoltDatabase } from "./database.ts";
import { decodeMeta, encodeMeta, FIRST_PAGE, PAGE_SIZE_MIN } from "./format.ts";

/** The lowest transaction id at which a file can be sealed. bbolt uses the ids 0 and 1 to initialize a file. */
const TXID_MIN = 2;

export interface SealWrite {
  readonly bytes: Uint8Array;
  readonly position: number;
}

export class Seal {
  readonly #pageSize: number;
  readonly #checksums: ChecksumBuilder;
  /** The meta page that holds the newest transaction. */
  readonly #newestPage: number;
  #size = 0;

  /** Whether `database` lacks checksums and can get them. */
  static isPossible({ checksums, damage, txid }: BoltDatabase): boolean {
    return checksums === "absent" && damage === undefined && txid >= TXID_MIN;
  }

  /** Starts sealing a file whose two meta pages are in `head`. Returns undefined if either is invalid. */
  static begin(head: Uint8Array): Seal | undefined {
    const first = head.length < PAGE_SIZE_MIN ? "too short" : decodeMeta(head);
    if (typeof first === "string" || head.length < FIRST_PAGE * first.pageSize) return undefined;
    const second = decodeMeta(head.subarray(first.pageSize));
    return typeof second === "string" ? undefined : new Seal(first.pageSize, second.txid > first.txid ? 1 : 0);
  }

  private constructor(pageSize: number, newestPage: number) {
    this.#pageSize = pageSize;
    this.#newestPage = newestPage;
    this.#checksums = new ChecksumBuilder(pageSize);
  }

  /** Adds the next bytes of the file. The caller passes all bytes up to the high-water mark, in order. */
  add(bytes: Uint8Array): void {
    this.#checksums.add(bytes, Math.max(0, FIRST_PAGE * this.#pageSize - this.#size), bytes.length);
    this.#size += bytes.length;
  }

  /** Returns the three writes that seal the file, in order. */
  finish(database: BoltDatabase): readonly [area: SealWrite, older: SealWrite, newest: SealWrite] {
    const { meta, size, pageSize } = database;
    assert(Seal.isPossible(database), "the file has no checksums yet");
    assert(size === this.#size && pageSize === this.#pageSize, "all pages of the file were added");
    const area = this.#checksums.finish(size).encode(pageSize);
    const mark = { livePages: meta.highWater - FIRST_PAGE, areaCrc: updateCrc32c(0, area) };
    const newest = this.#newestPage;
    // bbolt keeps transaction N in meta page N % 2, but a snapshot has its newest meta in page 0 whatever the id.
    // Increment the id if it does not match its page.
    const txid = meta.txid % 2 === newest ? meta.txid : meta.txid + 1;
    const metaWrite = (page: number, txid: number): SealWrite => ({
      bytes: encodeMeta(page, { ...meta, txid }, mark),
      position: page * pageSize,
    });
    return [{ bytes: area, position: size }, metaWrite(1 - newest, txid - 1), metaWrite(newest, txid)];
  }
}
