/**
 * The checksum under HashKV: CRC-32C over the name of etcd's bucket and then, row by row, the bucket's key (revision_key.ts)
 * and value, the KeyValue.
 */

import { updateCrc32c } from "../base/crc32c.ts";
import { utf8 } from "../base/bytes.ts";
import type { History } from "./history.ts";
import { type HistoryChunk, TOMBSTONE } from "./history_chunk.ts";
import { RecordView } from "./record.ts";
import { TOMBSTONE_KEY_SIZE, writeRevisionKey } from "./revision_key.ts";

const BUCKET_NAME_CRC = updateCrc32c(0, utf8("key"));

/** A shelved byte is read and checked before it is hashed. */
const SHELVED_COST = 3;

export class RevisionHash {
  /** The checksum so far. */
  crc: number = BUCKET_NAME_CRC;
  readonly #history: History;
  readonly #view = new RecordView();
  readonly #key = new Uint8Array(TOMBSTONE_KEY_SIZE);

  constructor(history: History) {
    this.#history = history;
  }

  /** Adds a row and returns its cost, in bytes. */
  add(chunk: HistoryChunk, position: number): number {
    const key = this.#key;
    const isTombstone = (chunk.flagsAt(position) & TOMBSTONE) !== 0;
    const keySize = writeRevisionKey(key, 0, chunk.mainAt(position), chunk.subAt(position), isTombstone);
    const crc = updateCrc32c(this.crc, key, 0, keySize);
    const view = this.#view;
    if (chunk.isShelved(position)) this.#history.readRecord(chunk.rowAt(position), view);
    else this.#history.readHeadAt(chunk, position, view);
    this.crc = updateCrc32c(crc, view.bytes, view.start, view.end);
    return chunk.isShelved(position) ? SHELVED_COST * view.size : view.size;
  }
}
