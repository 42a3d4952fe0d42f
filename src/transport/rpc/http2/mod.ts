/**
 * The server side of HTTP/2 (RFC 9113) with HPACK (RFC 7541), on any ordered byte stream. It handles framing,
 * validation, multiplexing and limits, and passes requests to an `Application`. It knows nothing of gRPC, etcd, sockets
 * or HTTP/1.1. There is no client side (see `client/grpc`), no server push and no priorities.
 *
 * Invariants
 * 1. No input throws out of a connection: it ends in a stream error, a connection error with GOAWAY, or a response.
 * 2. Every header block is decoded, in order, whatever becomes of its stream: the header table belongs to the
 *    connection.
 * 3. A stream's handler is not called after the stream has closed, except for the `onAbort` that reports the close.
 * 4. A socket has at most one write in flight. The output of one event is sent in one write, up to a size limit.
 * 5. Reading, and sending queued data, are charged to the client's CPU time (admission/scheduler), and keep their
 *    order.
 * 6. Whatever is buffered for a stream is counted in the budget, and given back when the stream closes.
 *    A stream's window is wide only while there is space for its request, so flow control makes the others wait.
 * 7. Bytes handed to a handler are valid until it returns; bytes handed to a stream are copied before the call returns.
 *
 * Read: ../common, limits, connection_error, huffman, static_table, field, hpack, encoder; for output: block,
 * flush_queue, frame_writer, send_queue, send_turns; stream; for input: reset_limit, pings, header_block,
 * frame_handler, frame_reader; connection, shared, server; exchange.
 *
 * Pings are limited only if `--grpc-keepalive-min-time` is set, and then alike with and without open calls.
 */
export { HeaderTemplate } from "./encoder.ts";
export { exchangeApplication, type Http2Exchange, type OnExchange, RESPONDED } from "./exchange.ts";
export { fieldKind, type HeaderField, type HeaderList } from "./field.ts";
export { CLIENT_PREFACE, ErrorCode, FRAME_HEADER_SIZE, FrameType, Setting } from "../common/mod.ts";
export { HTTP2_STREAM_WINDOW_SIZE } from "./limits.ts";
export { Http2Server } from "./server.ts";
export type { Http2ServerOptions } from "./shared.ts";
export { type AbortCause, type Application, Http2Stream, type StreamHandler } from "./stream.ts";
export { HTTP2_STREAM_COST } from "./frame_handler.ts";
