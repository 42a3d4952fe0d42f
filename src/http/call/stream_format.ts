/** How the messages of a stream look on the wire. */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { HttpField } from "../../io/net.ts";
import type { LocalMessage, RpcError } from "../../transport/rpc/call/mod.ts";
import type { Content, Piece } from "../exchange/mod.ts";

/**
 * A message up to this size is encoded in one step, and streams share the encoding. A larger one is encoded while its
 * client reads. A large watch response is only a position in the MVCC history, from which its bytes are read on demand,
 * so a paused client does not keep the whole message in memory.
 */
export const WHOLE_MESSAGE_SIZE_MAX = 257 * 1024;
/**
 * The piece size of a large streamed message. It is smaller than for unary responses, since thousands of paused
 * watchers may hold one piece each.
 */
export const STREAMED_PIECE_SIZE = 16 * 1024;
/** The memory that a stream holds while it sends a large message: one piece as it was read, and one encoded piece. */
export const STREAMED_MESSAGE_COST = 2 * STREAMED_PIECE_SIZE;

/**
 * Headers that prevent buffering. Without them, nginx and compressing proxies hold a stream back until a buffer is
 * full, and Chromium delays a second request for a URL while it caches the first response.
 */
export const STREAM_FIELDS: readonly HttpField[] = [
  ["cache-control", "no-store, no-transform"],
  ["x-accel-buffering", "no"],
];

/**
 * Encodes a streamed response for one protocol. One object serves all streams of a method and protocol, so it must keep
 * no state for any one stream.
 */
export interface StreamFormat {
  /** The response headers, in addition to STREAM_FIELDS. */
  readonly fields: readonly HttpField[];
  /** Returns the bytes that precede the first message. Only this result may differ between streams. */
  opening?(): Uint8Array;
  /** Encodes a whole message, which is valid only until this returns. If the result is empty, nothing is sent. */
  encode(message: Uint8Array): Uint8Array;
  /**
   * Encodes a large message in pieces of about STREAMED_PIECE_SIZE. A yielded number N means that the next N bytes must
   * be sent as one HTTP chunk or WebSocket message (`Outlet.beginFrame`).
   */
  pieces(message: LocalMessage): Iterable<Piece | number>;
  /** If set, a stopping server aborts the response after its last bytes, instead of ending it normally. */
  readonly abortsAtStop?: true;
  /** The last bytes of the response. */
  end(error: RpcError | undefined): Uint8Array;
  /**
   * Returns the response for a stream that ends before its first message. Default: the usual headers and `end(error)`.
   */
  empty?(error: RpcError | undefined): Content | undefined;
}

/** The whole response of a stream that ends before its first message. */
export function emptyStream(format: StreamFormat, error: RpcError | undefined): Content {
  return format.empty?.(error) ?? { fields: [...format.fields, ...STREAM_FIELDS], body: format.end(error) };
}

/**
 * Yields `head(size)` and then the pieces of `content`. To learn the size without keeping the pieces, it produces them
 * twice. The first pass yields empty pieces, so that other work can run in between.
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
