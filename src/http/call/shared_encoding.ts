/**
 * A per-thread cache of encoded messages. Its key is the message's bytes, which the method has already sent to each
 * client, so sharing grants no access. For the same reason it also works on front threads and in the gRPC proxy.
 */

import { Buffer } from "node:buffer";
import { WireReader } from "../../base/varint.ts";
import { RangeResponseTag } from "../../gen/fields/etcdserverpb.ts";

/** The size limit of the cache, in bytes. */
const SHARED_SIZE_MAX = 4 * 1024 * 1024;
/** The bytes added to each entry's size to account for its JavaScript objects. */
const SHARED_ENTRY_COST = 2048;
/** Bytes at either end of a message that are hashed. They hold a watch response's revision, watch ID and first key. */
const HASHED_SIZE = 64;

interface Sized {
  readonly byteLength: number;
}

export interface Encoder<Encoded extends Sized> {
  /** Encodes a message for the wire. The result must depend only on `message`, and keep no view of it. */
  encode(message: Uint8Array): Encoded;
}

interface Entry {
  readonly encoder: Encoder<Sized>;
  readonly message: Uint8Array;
  readonly encoded: Sized;
  /** The entry for the same message with another encoder. */
  readonly next: Entry | undefined;
}

const entries = new Map<number, Entry>();
let sharedSize = 0;
/** The last entry is checked first, because one event usually goes to all its watchers in a row. */
let last: Entry | undefined;

/** Returns `encoder.encode(message)` from the cache, so that equal messages to many clients are encoded only once. */
export function sharedEncoding<Encoded extends Sized>(encoder: Encoder<Encoded>, message: Uint8Array): Encoded {
  if (last?.encoder !== encoder || Buffer.compare(last.message, message) !== 0) last = entryOf(encoder, message);
  return last.encoded as Encoded;
}

/**
 * Splits a RangeResponse after its header. Any write to the store changes the header's revision, so only the rest is
 * worth sharing. Each part is a valid RangeResponse.
 */
export function splitRange(response: Uint8Array): { readonly header: Uint8Array; readonly rest: Uint8Array } {
  const reader = new WireReader(response);
  const size = reader.nextTag() === RangeResponseTag.header ? reader.length() + reader.position : 0;
  return { header: response.subarray(0, size), rest: response.subarray(size) };
}

function entryOf(encoder: Encoder<Sized>, message: Uint8Array): Entry {
  const hash = hashOf(message);
  let known = entries.get(hash);
  if (known !== undefined && Buffer.compare(known.message, message) !== 0) known = undefined;
  for (let entry = known; entry !== undefined; entry = entry.next) if (entry.encoder === encoder) return entry;
  const entry = { encoder, encoded: encoder.encode(message), message: known?.message ?? message.slice(), next: known };
  entries.set(hash, entry);
  sharedSize += SHARED_ENTRY_COST + (known === undefined ? message.length : 0) + entry.encoded.byteLength;
  if (sharedSize > SHARED_SIZE_MAX) {
    entries.clear();
    sharedSize = 0;
  }
  return entry;
}

/**
 * Hashes a message's length and both its ends (FNV-1a) to a small cache key. A collision only causes a message to be
 * encoded again.
 */
function hashOf(message: Uint8Array): number {
  let hash = message.length;
  for (let i = 0, end = message.length - 1; i < HASHED_SIZE && i <= end; i++) {
    hash = Math.imul(hash ^ message[i] ^ message[end - i] << 8, 0x0100_0193);
  }
  return hash >> 2;
}
