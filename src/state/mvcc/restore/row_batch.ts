/**
 * Consecutive rows in the form that restores fastest: the payloads of the index file. The records are copied into a slab in
 * one piece, and what the history needs of each is beside them, so none is parsed. Integers are little endian.
 *
 *     batch        record | record | ... | descriptor | descriptor | ... | u32 number of rows
 *     record       as in a slab (record.ts); for an evictable row that the database has at a known position, its stub (stub.ts)
 *     descriptor   0  f64 main revision
 *                  8  f64 position of the KeyValue in the database; 0 unless the record is a stub
 *                 16  u32 sub revision
 *                 20  u32 flags of the row (history_chunk.ts), and in bits 8 to 15 the size of a stub's lease field
 *
 * Values that are not evictable are included, because a start needs them in memory.
 */

import { CREATE, EVICTABLE, HAS_LEASE, STUB, TOMBSTONE } from "../history_chunk.ts";
import type { Places } from "../values/places.ts";
import { framedSize, writeFrame } from "../record.ts";
import type { RevisionCursor } from "../revision_cursor.ts";
import type { StoreState } from "../state.ts";
import { stubSize, writeStub } from "../values/stub.ts";

/** Changes with this layout, with the flags in it, with that of a stub, and with the size from which a value is evictable. */
export const ROW_BATCH_FORMAT = 3;

export const DESCRIPTOR_MAIN = 0;
export const DESCRIPTOR_POSITION = 8;
export const DESCRIPTOR_SUB = 16;
export const DESCRIPTOR_FLAGS = 20;
export const DESCRIPTOR_SIZE = 24;
export const ROW_COUNT_SIZE = 4;
export const LEASE_SIZE_SHIFT = 8;
export const BATCH_FLAGS: number = TOMBSTONE | HAS_LEASE | CREATE | STUB | EVICTABLE;

/** Bytes after which a batch ends: about a millisecond of work. */
const INDEX_PAYLOAD_SIZE = 128 * 1024;

export class RowBatches {
  readonly #state: StoreState;
  readonly #cursor: RevisionCursor;
  readonly #places: Places;
  #bytes = new Uint8Array(0);
  readonly #descriptors = new DataView(new ArrayBuffer(INDEX_PAYLOAD_SIZE + DESCRIPTOR_SIZE));
  #isDone = false;

  /** `places` are those of the cursor's rows in the database. The caller pins the rows. */
  constructor(state: StoreState, cursor: RevisionCursor, places: Places) {
    this.#state = state;
    this.#cursor = cursor;
    this.#places = places;
  }

  /** The next batch, valid until the next call; undefined after the last. */
  next(): Uint8Array | undefined {
    let recordsSize = 0;
    let descriptorsSize = 0;
    for (; recordsSize + descriptorsSize < INDEX_PAYLOAD_SIZE && !this.#isDone; descriptorsSize += DESCRIPTOR_SIZE) {
      this.#isDone = !this.#cursor.next();
      if (this.#isDone) break;
      recordsSize += this.#writeRow(recordsSize, descriptorsSize);
    }
    if (descriptorsSize === 0) return undefined;
    const bytes = this.#reserve(recordsSize, descriptorsSize + ROW_COUNT_SIZE);
    const countOffset = recordsSize + descriptorsSize;
    bytes.set(new Uint8Array(this.#descriptors.buffer, 0, descriptorsSize), recordsSize);
    new DataView(bytes.buffer).setUint32(countOffset, descriptorsSize / DESCRIPTOR_SIZE, true);
    return bytes.subarray(0, countOffset + ROW_COUNT_SIZE);
  }

  /** Returns the size of the record. */
  #writeRow(at: number, descriptor: number): number {
    const { history, view } = this.#state;
    const cursor = this.#cursor, places = this.#places, descriptors = this.#descriptors;
    const position = history.get(cursor.row);
    const { chunk } = history;
    const place = cursor.needsPlace ? places.indexOf(cursor.row) : -1;
    let flags = chunk.flagsAt(position) & BATCH_FLAGS & ~STUB;
    let size = framedSize(cursor.valueSize);
    if (place >= 0) {
      history.readHeadAt(chunk, position, view);
      size = framedSize(stubSize(view));
      flags |= STUB | (view.end - view.leaseStart) << LEASE_SIZE_SHIFT;
      writeStub(this.#reserve(at, size), at, view, places.checksumAt(place));
    } else {
      const bytes = this.#reserve(at, size);
      cursor.copyValue(bytes, writeFrame(bytes, at, cursor.valueSize), 0, cursor.valueSize);
    }
    descriptors.setFloat64(descriptor + DESCRIPTOR_MAIN, chunk.mainAt(position), true);
    descriptors.setFloat64(descriptor + DESCRIPTOR_POSITION, place >= 0 ? places.positionAt(place) : 0, true);
    descriptors.setUint32(descriptor + DESCRIPTOR_SUB, chunk.subAt(position), true);
    descriptors.setUint32(descriptor + DESCRIPTOR_FLAGS, flags, true);
    return size;
  }

  #reserve(at: number, size: number): Uint8Array {
    if (at + size <= this.#bytes.length) return this.#bytes;
    const grown = new Uint8Array(2 * (at + size));
    grown.set(this.#bytes.subarray(0, at));
    return this.#bytes = grown;
  }
}
