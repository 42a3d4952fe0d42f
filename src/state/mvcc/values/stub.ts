/**
 * A row whose value has left memory keeps a *stub*: its record, with three little-endian words in the place of the
 * value.
 *
 *     size of the KeyValue (4)  size of the value (4)  CRC-32C of the KeyValue (4)
 *
 * So key, revisions, lease, size and the row's part of a hash are known without the disk. Index files store stubs: the
 * layout is frozen.
 */

import { ROW_SIZE } from "../history_chunk.ts";
import { afterVarint, framedSize, headEndAt, type RecordView, sizeWithValue, writeWithValue } from "../record.ts";
import { LOCATION_SIZE } from "./value_locations.ts";

export const STUB_VALUE_SIZE = 12;
export const STUB_VALUE_SIZE_OFFSET = 4;
export const STUB_CHECKSUM_OFFSET = 8;
/**
 * A value of at least this size is *evictable*: it may leave memory once the database has it. A smaller one would save
 * nothing: its stub takes 12 bytes, the record of its location in the file 20, and the entry for a cached copy 8.
 */
export const EVICTABLE_SIZE_MIN = 41;

const value = new Uint8Array(STUB_VALUE_SIZE);
const words = new DataView(value.buffer);

/** The size of the stub's KeyValue. `head` is a record or its stub, as `History.readHead` reads it. */
export function stubSize(head: RecordView): number {
  return sizeWithValue(head, value);
}

/** Bytes of memory that a row takes once its value is evicted, without its key's entry in the index. */
export function rowMemorySize(head: RecordView): number {
  const isEvictable = head.valueSize >= EVICTABLE_SIZE_MIN;
  return ROW_SIZE + (isEvictable ? framedSize(stubSize(head)) + LOCATION_SIZE : framedSize(head.size));
}

/** Writes the stub, framed. */
export function writeStub(target: Uint8Array, offset: number, head: RecordView, checksum: number): void {
  words.setUint32(0, head.size, true);
  words.setUint32(STUB_VALUE_SIZE_OFFSET, head.valueSize, true);
  words.setUint32(STUB_CHECKSUM_OFFSET, checksum, true);
  writeWithValue(target, offset, head, value);
}

/** Returns the offset of the three words in the stub at `offset`. Unlike a RecordView, it decodes no other field. */
export function stubWordsAt(bytes: Uint8Array, offset: number): number {
  return afterVarint(bytes, headEndAt(bytes, afterVarint(bytes, offset), bytes.length));
}

/** Reads the 32-bit little-endian word at offset `at`. */
export function stubWord(bytes: Uint8Array, at: number): number {
  return (bytes[at] | bytes[at + 1] << 8 | bytes[at + 2] << 16 | bytes[at + 3] << 24) >>> 0;
}
