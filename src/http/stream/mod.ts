/**
 * Streamed responses over HTTP, above all watches: the one path from a `Method` to a socket, for every protocol.
 *
 * It knows no protocol and no transport. A `StreamFormat` says how messages look (Connect, gRPC-Web, the gateway's lines), and
 * an `Outlet` carries the bytes (HTTP/1.1, HTTP/2, a WebSocket).
 *
 * 1. A small message reaches the outlet within the handler's call of `send`, without a promise or a web stream.
 * 2. Equal messages are encoded once per format. Each stream is given its own messages, so sharing grants no access.
 * 3. A client that does not read holds back its handler. It keeps one shared encoding, or a few pieces of a large message. They
 *    count in the `UnsentPool`, never as memory in transit, and no other stream waits for them.
 * 4. A stream is admitted or refused when it begins, before anything is read for it. No later stream can take that memory.
 * 5. An open stream keeps nothing of its fetch request but the metadata.
 *
 * A route returns a `StreamResponse` with its format, and the transport gives it an outlet. What is shared depends on
 * the size:
 * - A small message is recognized by its bytes (`sharedEncoding`), so sharing also works on front threads.
 * - A large one is converted piece by piece, while the client reads. Where its size must precede it, JSON or gzip is
 *   made twice, the first time only to learn that size.
 * - Once many streams are in the middle of equal large messages, further ones share a whole encoding (`sharedPieces`).
 *
 * A shared encoding counts once in the `UnsentPool`, however many clients have yet to read it.
 *
 * Read: outlet, format, shared_encoding, pieces, gzip, shared_pieces, room, calls, metadata, stream; for large
 * unary responses, response_stream.
 */

export { awaitResponse, callOptions } from "./calls.ts";
export { type Piece, STREAMED_PIECE_SIZE, type StreamFormat, withSize } from "./format.ts";
export { type Outlet, type OutletListener } from "./outlet.ts";
export { GZIP_LEVEL, gzipPieces, gzipShared, gzipWithSize } from "./gzip.ts";
export { collectPieces, mapPieces, messagePieces, sizeOf, whenReadable } from "./pieces.ts";
export { ReadyResponse, responseStream } from "./response_stream.ts";
export { ConversionRoom, RequestRoom } from "./room.ts";
export { sharedEncoding, splitRange } from "./shared_encoding.ts";
export { type HttpStream, sendResponse, type StreamOptions, StreamResponse } from "./stream.ts";
