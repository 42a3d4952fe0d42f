/**
 * Consecutive rows in the form that restores fastest: the payloads of the index file. The records are copied into a
 * slab in one piece, and what the history needs of each is beside them, so none is parsed. Integers are little endian.
 *
 *     batch        record | record | ... | descriptor | descriptor | ... | u32 number of rows
 *     record       as in a slab (record.ts); for an evictable row that the database has at a known position, its stub (stub.ts)
 *     descriptor   0  f64 main revision
 *                  8  f64 position of the KeyValue in the database; 0 unless the record is a stub
 *                 16  u32 sub revision
 *                 20  u32 flags of the row (history_chunk.ts), and in bits 8 to 15 the size of a stub's lease field
 *                 24  i32 link. Positive: the key's previous row. Negative: the key is new, and ~link is a row of the key that
 *                         followed it in the index, or 0 if none did. 0: the key is new, and that row is not in the file
 *     order        u32 row | u32 row | ... | u32 ORDER_MARK
 *
 * Rows are named by their numbers in the file (row_numbers.ts). A new file omits compacted rows, so the keys of its
 * first batches have no successors: order payloads follow them, with one row of each key, in key order. With both, a
 * start neither hashes nor sorts keys, which would be half of its time.
 *
 * Values that are not evictable are included, because a start needs them in memory.
 */

import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { CREATE, EVICTABLE, HAS_LEASE, type HistoryChunk, STUB, TOMBSTONE } from "../history_chunk.ts";
import type { ValueLocations } from "../values/value_locations.ts";
import { framedSize, writeFrame } from "../record.ts";
import type { RevisionCursor } from "../revision_cursor.ts";
import type { RowNumbers } from "./row_numbers.ts";
import type { StoreState } from "../state.ts";
import { stubSize, writeStub } from "../values/stub.ts";

/** Increment this when the batch layout, its flags, the stub layout or EVICTABLE_SIZE_MIN changes. */
export const ROW_BATCH_FORMAT = 4;

export const DESCRIPTOR_MAIN = 0;
export const DESCRIPTOR_POSITION = 8;
export const DESCRIPTOR_SUB = 16;
export const DESCRIPTOR_FLAGS = 20;
export const DESCRIPTOR_LINK = 24;
export const DESCRIPTOR_SIZE = 28;
export const ORDER_MARK = 0xffffffff;
export const ROW_COUNT_SIZE = 4;
export const LEASE_SIZE_SHIFT = 8;
export const BATCH_FLAGS: number = TOMBSTONE | HAS_LEASE | CREATE | STUB | EVICTABLE;

/** Bytes after which a batch ends: about a millisecond of work. */
const INDEX_PAYLOAD_SIZE = 128 * 1024;
/** The number of keys after which an order payload ends: also about a millisecond of work. */
const ORDER_PAYLOAD_KEYS = INDEX_PAYLOAD_SIZE / 32;

export class RowBatches {
  readonly #state: StoreState;
  readonly #cursor: RevisionCursor;
  readonly #locations: ValueLocations;
  #bytes = new Uint8Array(0);
  readonly #descriptors = new DataView(new ArrayBuffer(INDEX_PAYLOAD_SIZE + DESCRIPTOR_SIZE));
  readonly #numbers: RowNumbers;
  readonly #isNewFile: boolean;
  #isDone = false;
  /** The main revision of the last row. */
  #lastMain = 0;
  /** The key at which the next order payload begins, or undefined if none follows. */
  #orderKey: Uint8Array | undefined;

  /**
   * Encodes the rows of `cursor`, which the caller must pin. `locations` tells where their values are in the database
   * file. Each encoded row is added to `numbers`.
   */
  constructor(state: StoreState, cursor: RevisionCursor, locations: ValueLocations, numbers: RowNumbers) {
    this.#state = state;
    this.#cursor = cursor;
    this.#locations = locations;
    this.#numbers = numbers;
    this.#isNewFile = numbers.count === 0;
    this.#orderKey = this.#isNewFile ? EMPTY_BYTES : undefined;
  }

  /** Encodes the next payload of the index file, which is valid until the next call. Returns undefined at the end. */
  next(): Uint8Array | undefined {
    let recordsSize = 0;
    let descriptorsSize = 0;
    for (; recordsSize + descriptorsSize < INDEX_PAYLOAD_SIZE && !this.#isDone; descriptorsSize += DESCRIPTOR_SIZE) {
      this.#isDone = !this.#cursor.next();
      if (this.#isDone) break;
      recordsSize += this.#writeRow(recordsSize, descriptorsSize);
    }
    if (descriptorsSize === 0) return this.#nextOrder();
    const bytes = this.#reserve(recordsSize, descriptorsSize + ROW_COUNT_SIZE);
    const countOffset = recordsSize + descriptorsSize;
    bytes.set(new Uint8Array(this.#descriptors.buffer, 0, descriptorsSize), recordsSize);
    new DataView(bytes.buffer).setUint32(countOffset, descriptorsSize / DESCRIPTOR_SIZE, true);
    return bytes.subarray(0, countOffset + ROW_COUNT_SIZE);
  }

  /**
   * Writes the current row's record at offset `at` of the batch, and its descriptor at offset `descriptor` of
   * `#descriptors`. Returns the size of the record.
   */
  #writeRow(at: number, descriptor: number): number {
    const { history, view } = this.#state;
    const cursor = this.#cursor;
    const locations = this.#locations;
    const descriptors = this.#descriptors;
    const position = history.get(cursor.row);
    const { chunk } = history;
    const location = cursor.needsLocation ? locations.indexOf(cursor.row) : -1;
    let flags = chunk.flagsAt(position) & BATCH_FLAGS & ~STUB;
    let size = framedSize(cursor.valueSize);
    if (location >= 0) {
      history.readHeadAt(chunk, position, view);
      size = framedSize(stubSize(view));
      flags |= STUB | (view.end - view.leaseStart) << LEASE_SIZE_SHIFT;
      writeStub(this.#reserve(at, size), at, view, locations.checksumAt(location));
    } else {
      const bytes = this.#reserve(at, size);
      cursor.copyValue(bytes, writeFrame(bytes, at, cursor.valueSize), 0, cursor.valueSize);
    }
    descriptors.setFloat64(descriptor + DESCRIPTOR_MAIN, chunk.mainAt(position), true);
    descriptors.setFloat64(descriptor + DESCRIPTOR_POSITION, location >= 0 ? locations.positionAt(location) : 0, true);
    descriptors.setUint32(descriptor + DESCRIPTOR_SUB, chunk.subAt(position), true);
    descriptors.setUint32(descriptor + DESCRIPTOR_FLAGS, flags, true);
    descriptors.setInt32(descriptor + DESCRIPTOR_LINK, this.#linkOf(chunk, position), true);
    this.#numbers.add(cursor.row);
    this.#lastMain = chunk.mainAt(position);
    return size;
  }

  #linkOf(chunk: HistoryChunk, position: number): number {
    const successor = chunk.successorAt(position);
    if (successor === 0) return this.#numbers.numberOf(chunk.previousAt(position));
    if (this.#isNewFile) return 0;
    if (successor === Infinity) return ~0;
    const number = this.#numbers.numberOf(successor);
    return number === 0 ? 0 : ~number;
  }

  /** Returns the next order payload. The index may change between calls, but still has every key of the file. */
  #nextOrder(): Uint8Array | undefined {
    if (this.#orderKey === undefined) return undefined;
    const { history, index } = this.#state;
    const words = this.#descriptors;
    let size = 0;
    index.seek(this.#orderKey);
    this.#orderKey = undefined;
    for (let count = 0, { slot } = index;; count++, slot++) {
      while (slot === index.leaf.count && index.nextLeaf()) slot = 0;
      if (slot === index.leaf.count) break;
      const newest = Math.abs(index.leaf.rows[slot]);
      if (count >= ORDER_PAYLOAD_KEYS) {
        this.#orderKey = history.copyKey(newest);
        break;
      }
      const number = this.#numbers.numberOf(newest) ||
        this.#numbers.numberOf(history.rowAtRevision(newest, this.#lastMain));
      if (number === 0) continue;
      words.setUint32(size, number, true);
      size += ROW_COUNT_SIZE;
    }
    history.steps = 0;
    words.setUint32(size, ORDER_MARK, true);
    return new Uint8Array(words.buffer, 0, size + ROW_COUNT_SIZE);
  }

  #reserve(at: number, size: number): Uint8Array {
    if (at + size <= this.#bytes.length) return this.#bytes;
    const grown = new Uint8Array(2 * (at + size));
    grown.set(this.#bytes.subarray(0, at));
    return this.#bytes = grown;
  }
}
