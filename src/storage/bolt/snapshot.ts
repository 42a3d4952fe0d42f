/**
 * Streams a state as a standalone database file, like bbolt's `Tx.WriteTo`: two meta pages, the second with the
 * previous transaction id, and then all pages unchanged. Keelson's extension of each meta page (the mark in format.ts)
 * is left out, because it belongs to the original file.
 */

import { SNAPSHOT_BLOCK_SIZE } from "../../base/limits.ts";
import { encodeMeta, type Meta } from "./format.ts";
import { PageReader, type PageSource } from "./pages.ts";

export class BoltSnapshot {
  readonly size: number;
  readonly #metas: Uint8Array;
  readonly #reader: PageReader;

  constructor(source: PageSource, meta: Meta) {
    this.size = source.size;
    this.#metas = new Uint8Array(2 * meta.pageSize);
    this.#metas.set(encodeMeta(0, meta, undefined));
    this.#metas.set(encodeMeta(1, { ...meta, txid: Math.max(0, meta.txid - 1) }, undefined), meta.pageSize);
    // Use a small read size, since many clients may request a snapshot at once.
    this.#reader = new PageReader(source, SNAPSHOT_BLOCK_SIZE);
  }

  /** Fills `target` from `position` on; returns the count, less than asked for only at the end. Throws BoltError. */
  async read(target: Uint8Array, position: number): Promise<number> {
    const count = Math.max(0, Math.min(target.length, this.size - position));
    const metas = this.#metas.subarray(position, position + count);
    target.set(metas);
    if (count > metas.length) {
      await this.#reader.read(target.subarray(metas.length, count), position + metas.length);
    }
    return count;
  }
}
