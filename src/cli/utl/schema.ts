/** Reads the parts of etcd's database that the commands need, whichever program wrote it. */

import { utf8, utf8Text } from "../../base/bytes.ts";
import { Bucket, MetaKey } from "../../member/mod.ts";
import {
  REVISION_KEY_SIZE,
  revisionKey as storeRevisionKey,
  SEPARATOR,
  TOMBSTONE_KEY_SIZE,
  TOMBSTONE_MARK,
} from "../../state/mvcc/mod.ts";
import type { BoltDatabase } from "../../storage/bolt/mod.ts";

/**
 * Returns the row key of a main revision. It takes any int64, because a restore may bump the revision beyond what the
 * MVCC store can hold.
 */
export function revisionKey(main: bigint): Uint8Array {
  const key = storeRevisionKey(0);
  new DataView(key.buffer).setBigInt64(0, main);
  return key;
}

/** Decodes the main revision of a row key. Returns undefined if `bytes[start, start + size)` is not a revision key. */
export function mainRevision(bytes: Uint8Array, start: number, size: number): bigint | undefined {
  if (size < REVISION_KEY_SIZE || size > TOMBSTONE_KEY_SIZE || bytes[start + 8] !== SEPARATOR) return undefined;
  return new DataView(bytes.buffer, bytes.byteOffset + start, 8).getBigInt64(0);
}

export function isTombstoneKey(bytes: Uint8Array, start: number, size: number): boolean {
  return size === TOMBSTONE_KEY_SIZE && bytes[start + REVISION_KEY_SIZE] === TOMBSTONE_MARK;
}

/** Reads an integer from the meta bucket. Returns 0n if it is missing. */
export async function readUint64(database: BoltDatabase, key: string): Promise<bigint> {
  const bytes = await database.get(utf8(Bucket.META), utf8(key));
  return bytes === undefined || bytes.length < 8 ? 0n : new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(0);
}

/** Returns a version such as "3.7.0", or "" for a file from before etcd 3.6. */
export async function readStorageVersion(database: BoltDatabase): Promise<string> {
  const bytes = await database.get(utf8(Bucket.META), utf8(MetaKey.STORAGE_VERSION));
  return bytes === undefined ? "" : utf8Text(bytes);
}

/** The byte range of the key within an encoded `KeyValue`. The range is empty if the message has no key. */
export interface KeyPlace {
  start: number;
  end: number;
}

/** Sets `place` to the key (field 1) of the encoded `KeyValue` at `start`. Returns false if it is malformed. */
export function findKey(bytes: Uint8Array, start: number, size: number, place: KeyPlace): boolean {
  const end = start + size;
  place.start = place.end = start;
  // etcd always encodes field 1 first. The empty row that a revision bump leaves has no key.
  if (size === 0 || bytes[start] !== 0x0a) return true;
  let length = 0;
  let shift = 0;
  let at = start + 1;
  for (;; shift += 7) {
    if (at === end || shift > 28) return false;
    const byte = bytes[at++];
    length += (byte & 0x7f) * 2 ** shift;
    if (byte < 0x80) break;
  }
  if (at + length > end) return false;
  place.start = at;
  place.end = at + length;
  return true;
}

/** Reads a revision from the bucket "meta". Returns -1 if it is missing or malformed. */
export async function readMetaRevision(database: BoltDatabase, key: string): Promise<bigint> {
  const bytes = await database.get(utf8(Bucket.META), utf8(key));
  return (bytes && mainRevision(bytes, 0, bytes.length)) ?? -1n;
}
