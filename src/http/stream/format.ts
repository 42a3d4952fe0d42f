/** How the messages of a stream look on the wire, and the encodings that streams share. */

import { Buffer } from "node:buffer";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { LocalMessage, RpcError } from "../../transport/rpc/call/mod.ts";

/**
 * A message up to this size is encoded at once, and shared. A larger one is encoded while its client reads: a watch gives it as
 * a position in the history, which is all that a paused client then keeps of it.
 */
export const WHOLE_MESSAGE_SIZE_MAX = 257 * 1024;
/** Smaller than the pieces of a unary response, since thousands of paused watchers may hold one each. */
export const STREAMED_PIECE_SIZE = 16 * 1024;
/** What a stream keeps of a large message: the bytes that were read, and an encoded piece. */
export const STREAMED_MESSAGE_COST = 2 * STREAMED_PIECE_SIZE;
/** Bytes of messages and encodings that a thread keeps for other streams, and what each counts for its objects. */
const SHARED_SIZE_MAX = 4 * 1024 * 1024;
const SHARED_ENTRY_COST = 2048;
/** Bytes at either end of a message that are hashed. They hold a watch response's revision, watch ID and first key. */
const HASHED_SIZE = 64;

/** Bytes of a response, or a promise that says when there are more. */
export type Piece = Uint8Array | Promise<void>;

/** One object serves all streams of a method and protocol. Its results depend on nothing but its arguments. */
export interface StreamFormat {
  /** A whole message. `message` is valid only until this returns. Empty: nothing is sent for it. */
  encode(message: Uint8Array): Uint8Array;
  /** A large message, in pieces of about STREAMED_PIECE_SIZE. A number is the argument for `Outlet.beginFrame`. */
  pieces(message: LocalMessage): Iterable<Piece | number>;
  /** When the server stops, a stream is aborted after its last bytes, and not completed. */
  readonly abortsAtStop?: true;
  /** The last bytes of the response. */
  end(error: RpcError | undefined): Uint8Array;
  /** The status of a response that ends before its first message. It may change the headers. Default: 200. */
  statusOfEmpty?(error: RpcError | undefined, headers: Headers): number;
}

/**
 * The pieces of `content` behind the head that announces their size. To learn the size without keeping the pieces, they are made
 * twice; the first pass yields empty ones, so that it takes turns with other work.
 */
export function* withSize(
  message: LocalMessage,
  content: () => Iterable<Piece>,
  head: (size: number) => Iterable<Piece | number>,
): Generator<Piece | number> {
  let size = 0;
  for (const piece of content()) {
    if (piece instanceof Uint8Array) size += piece.length;
    yield piece instanceof Uint8Array ? EMPTY_BYTES : piece;
  }
  if (!(message instanceof Uint8Array)) message.rewind!();
  yield* head(size);
  yield* content();
}

interface Encoding {
  readonly format: StreamFormat;
  readonly message: Uint8Array;
  readonly bytes: Uint8Array;
  /** Of the same message in another format. */
  readonly next: Encoding | undefined;
}

const encodings = new Map<number, Encoding>();
let sharedSize = 0;
/** The watchers of one event mostly follow each other. */
let last: Encoding | undefined;

/**
 * `format.encode(message)`, which the watchers of one event need only once. Messages are recognized by their bytes, so this also
 * works behind a front thread's relay and in the proxy.
 */
export function sharedEncoding(format: StreamFormat, message: Uint8Array): Uint8Array {
  if (last?.format === format && Buffer.compare(last.message, message) === 0) return last.bytes;
  const hash = hashOf(message);
  let known = encodings.get(hash);
  if (known !== undefined && Buffer.compare(known.message, message) !== 0) known = undefined;
  for (last = known; last !== undefined; last = last.next) if (last.format === format) return last.bytes;
  const bytes = format.encode(message);
  encodings.set(hash, last = { format, message: known?.message ?? message.slice(), bytes, next: known });
  sharedSize += SHARED_ENTRY_COST + (known === undefined ? message.length : 0) + bytes.length;
  if (sharedSize > SHARED_SIZE_MAX) {
    encodings.clear();
    sharedSize = 0;
  }
  return bytes;
}

/** FNV-1a, cut to a small integer. A collision only repeats an encoding. */
function hashOf(message: Uint8Array): number {
  let hash = message.length;
  for (let i = 0, end = message.length - 1; i < HASHED_SIZE && i <= end; i++) {
    hash = Math.imul(hash ^ message[i] ^ message[end - i] << 8, 0x0100_0193);
  }
  return hash >> 2;
}
