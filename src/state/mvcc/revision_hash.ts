/**
 * The checksum under HashKV: CRC-32C over the name of etcd's bucket and then, row by row, the bucket's key
 * (revision_key.ts) and value, the KeyValue.
 */

import { updateCrc32c } from "../../base/crc32c.ts";
import { Crc32cStream } from "../../base/memory/crc32c_stream.ts";
import { utf8 } from "../../base/bytes.ts";
import type { History } from "./history.ts";
import { EVICTABLE, type HistoryChunk, TOMBSTONE } from "./history_chunk.ts";
import { afterVarint, keyValueSizeAt } from "./record.ts";
import { REVISION_KEY_SIZE, TOMBSTONE_KEY_SIZE, writeRevisionKey } from "./revision_key.ts";

const BUCKET_NAME_CRC = updateCrc32c(0, utf8("key"));

/** Merging a row's stored checksum into the hash costs about as much as hashing this many bytes. */
const COMBINE_COST = 256;

export class RevisionHash {
  readonly stream: Crc32cStream = new Crc32cStream(BUCKET_NAME_CRC);
  readonly #history: History;

  constructor(history: History) {
    this.#history = history;
  }

  /** Hashes a row and returns the cost, in hashed bytes. This blocks the thread if the value is only on disk. */
  add(chunk: HistoryChunk, position: number): number {
    this.#addKey(chunk, position);
    if (!chunk.isInMemory(position)) {
      // The read has verified the record against its checksum, so its bytes need not be summed again.
      const { checksum, size } = this.#history.loads.locate(chunk, position);
      this.stream.addSummed(checksum, size);
      return size;
    }
    const bytes = this.#history.slabs.buffers[chunk.valueSlabAt(position)];
    const offset = chunk.valueOffsetAt(position);
    const start = afterVarint(bytes, offset);
    const size = keyValueSizeAt(bytes, offset);
    this.stream.add(bytes, start, start + size);
    return size;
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
    this.#addKey(chunk, position);
    this.stream.addSummed(checksum, size);
    return chunk.isStub(position) ? COMBINE_COST : size;
  }

  #addKey(chunk: HistoryChunk, position: number): void {
    const { stream } = this;
    const isTombstone = (chunk.flagsAt(position) & TOMBSTONE) !== 0;
    const offset = stream.claim(isTombstone ? TOMBSTONE_KEY_SIZE : REVISION_KEY_SIZE);
    writeRevisionKey(stream.bytes, offset, chunk.mainAt(position), chunk.subAt(position), isTombstone);
  }
}
