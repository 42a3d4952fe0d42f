/**
 * Calls a `Method` for an HTTP request: one pipeline for unary calls and one for streams, for every protocol.
 *
 * It knows no protocol and no transport. A `UnaryFormat` or a `StreamFormat` says how messages look (Connect, gRPC-Web,
 * the gateway's JSON, Server-Sent Events), and an `Outlet` carries the bytes.
 *
 * A unary call is `readBody`, `call` and `respond`.
 *
 * 1. A body counts in the memory budget while it arrives, and is not read while it waits for space.
 * 2. A client that leaves or runs out of time cancels its call.
 * 3. No message blocks the thread for more than one time slice. A large response is converted and compressed piece by
 *    piece.
 *
 * For a stream, a route returns a `StreamResponse` with its format.
 *
 * 4. A small message reaches the outlet within the handler's call of `send`, without a promise or a web stream.
 * 5. Equal messages are encoded once per format. Each stream is given its own messages, so sharing grants no access.
 * 6. A client that does not read holds back its handler. It keeps one shared encoding, or a few pieces of a large
 *    message. Those bytes are charged to the pool for unsent output (`SparePool`), so no other stream has to wait for
 *    them to be released.
 * 7. A stream is admitted or refused when it begins, before anything is read for it. No later stream can take the
 *    memory reserved for it.
 * 8. An open stream keeps nothing of its request but the metadata.
 * 9. Every stream has the headers that keep proxies from buffering or compressing it.
 *
 * What streams share depends on the size:
 * - A small message is recognized by its bytes (`sharedEncoding`), so sharing also works on front threads.
 * - A large one is converted piece by piece, while the client reads. Where its size must precede it, JSON or gzip is
 *   made twice, the first time only to learn that size.
 * - A page of the initial key-values that Observe sends is shared like a small message, even if it consists of one
 *   large value.
 * - Once many streams are in the middle of equal large messages, further ones share a whole encoding (`sharedPieces`).
 *
 * A shared encoding counts once in the `SparePool`, however many clients have yet to read it.
 *
 * Read: calls, room, read_body, pieces, gzip; unary_format, unary; stream_format, shared_encoding, shared_pieces,
 * metadata, stream.
 */

export { awaitResponse, type CallContext, OBSERVE_PATH } from "./calls.ts";
export { gzipPieces, gzipShared, gzipWhole, gzipWithSize } from "./gzip.ts";
export { chain, collectPieces, mapPieces, messagePieces, sizeOf, whenReadable } from "./pieces.ts";
export { GrowingBytes, readBody, readBytes, UNCHECKED_SIZE_MAX } from "./read_body.ts";
export { ConversionRoom, RequestRoom } from "./room.ts";
export { sharedEncoding, splitRange } from "./shared_encoding.ts";
export { StreamResponse } from "./stream.ts";
export { emptyStream, STREAM_FIELDS, STREAMED_PIECE_SIZE, type StreamFormat, withSize } from "./stream_format.ts";
export { call, gatherResponse, respond } from "./unary.ts";
export {
  AT_ONCE_SIZE_MAX,
  type Conversion,
  UNARY_PIECE_SIZE,
  type UnaryFormat,
  WHOLE_RESPONSE_SIZE_MAX,
} from "./unary_format.ts";
