/** How the messages of a stream look on the wire. */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { HttpField } from "../../io/net.ts";
import type { LocalMessage, RpcError } from "../../transport/rpc/call/mod.ts";
import type { Content, Piece } from "../exchange/mod.ts";

/**
 * A message up to this size is encoded at once, and shared. A larger one is encoded while its client reads: a watch gives it as
 * a position in the history, which is all that a paused client then keeps of it.
 */
export const WHOLE_MESSAGE_SIZE_MAX = 257 * 1024;
/** Smaller than the pieces of a unary response, since thousands of paused watchers may hold one each. */
export const STREAMED_PIECE_SIZE = 16 * 1024;
/** What a stream keeps of a large message: the bytes that were read, and an encoded piece. */
export const STREAMED_MESSAGE_COST = 2 * STREAMED_PIECE_SIZE;

/**
 * nginx would hold a stream back until its buffer is full, and so would a proxy that compresses. Chromium makes a second
 * request for a URL wait while it stores the first response.
 */
export const STREAM_FIELDS: readonly HttpField[] = [
  ["cache-control", "no-store, no-transform"],
  ["x-accel-buffering", "no"],
];

/** One object serves all streams of a method and protocol. Its results depend on nothing but its arguments. */
export interface StreamFormat {
  /** Of the response, beside STREAM_FIELDS. */
  readonly fields: readonly HttpField[];
  /** Precedes the first message. It alone may differ between streams. */
  opening?(): Uint8Array;
  /** A whole message. `message` is valid only until this returns. Empty: nothing is sent for it. */
  encode(message: Uint8Array): Uint8Array;
  /** A large message, in pieces of about STREAMED_PIECE_SIZE. A number is the argument for `Outlet.beginFrame`. */
  pieces(message: LocalMessage): Iterable<Piece | number>;
  /** When the server stops, a stream is aborted after its last bytes, and not completed. */
  readonly abortsAtStop?: true;
  /** The last bytes of the response. */
  end(error: RpcError | undefined): Uint8Array;
  /** A response that ends before its first message. Undefined: as any other, with only the bytes of `end`. */
  empty?(error: RpcError | undefined): Content | undefined;
}

/** The whole response of a stream that ends before its first message. */
export function emptyStream(format: StreamFormat, error: RpcError | undefined): Content {
  return format.empty?.(error) ?? { fields: [...format.fields, ...STREAM_FIELDS], body: format.end(error) };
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
