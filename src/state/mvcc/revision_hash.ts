/**
 * The checksum under HashKV: CRC-32C over the name of etcd's bucket and then, row by row, the bucket's key
 * (revision_key.ts) and value, the KeyValue.
 */

import { combineCrc32c, updateCrc32c } from "../../base/crc32c.ts";
import { utf8 } from "../../base/bytes.ts";
import type { History } from "./history.ts";
import { EVICTABLE, type HistoryChunk, TOMBSTONE } from "./history_chunk.ts";
import { RecordView } from "./record.ts";
import { TOMBSTONE_KEY_SIZE, writeRevisionKey } from "./revision_key.ts";

const BUCKET_NAME_CRC = updateCrc32c(0, utf8("key"));

/** Merging a row's stored checksum into the hash costs about as much as hashing this many bytes. */
const COMBINE_COST = 256;

export class RevisionHash {
  /** The checksum so far. */
  crc: number = BUCKET_NAME_CRC;
  readonly #history: History;
  readonly #view = new RecordView();
  readonly #key = new Uint8Array(TOMBSTONE_KEY_SIZE);

  constructor(history: History) {
    this.#history = history;
  }

  /** Hashes a row and returns the cost, in hashed bytes. This blocks the thread if the value is only on disk. */
  add(chunk: HistoryChunk, position: number): number {
    if (!chunk.isInMemory(position)) {
      // The read has verified the record against its checksum, so its bytes need not be summed again.
      const { checksum, size } = this.#history.loads.locate(chunk, position);
      this.crc = combineCrc32c(this.#withKey(chunk, position), checksum, size);
      return size;
    }
    const view = this.#view;
    this.#history.readRecordAt(chunk, position, view);
    this.crc = updateCrc32c(this.#withKey(chunk, position), view.bytes, view.start, view.end);
    return view.size;
  }

  /**
   * Like `add`, but uses the stored checksum of a value that was evicted from memory. The hash is the same, but damage
   * in the database file goes unnoticed.
   */
  addWithoutReading(chunk: HistoryChunk, position: number): number {
    return chunk.isStub(position) ? this.addAsWritten(chunk, position) : this.add(chunk, position);
  }

  /**
   * Like `addWithoutReading`, but uses the stored checksum of every evictable value that a database file has, even if
   * the value is also in memory.
   */
  addAsWritten(chunk: HistoryChunk, position: number): number {
    if ((chunk.flagsAt(position) & EVICTABLE) === 0) return this.add(chunk, position);
    const checksum = this.#history.checksumOf(chunk.rowAt(position));
    const size = this.#history.keyValueSize(chunk, position);
    this.crc = combineCrc32c(this.#withKey(chunk, position), checksum, size);
    return chunk.isStub(position) ? COMBINE_COST : size;
  }

  #withKey(chunk: HistoryChunk, position: number): number {
    const key = this.#key;
    const isTombstone = (chunk.flagsAt(position) & TOMBSTONE) !== 0;
    const keySize = writeRevisionKey(key, 0, chunk.mainAt(position), chunk.subAt(position), isTombstone);
    return updateCrc32c(this.crc, key, 0, keySize);
  }
}
