/**
 * The server side of HTTP/2 (RFC 9113) with HPACK (RFC 7541), on any ordered byte stream. It frames, checks, multiplexes
 * and limits; what requests mean is the application's business. It knows nothing of gRPC, of etcd, of sockets or of
 * HTTP/1.1, and there is no client side (see `client/grpc`), no server push and no
 * priorities.
 *
 * Invariants
 * 1. No input throws out of a connection: it ends in a stream error, a connection error with GOAWAY, or a response.
 * 2. Every header block is decoded, in order, whatever becomes of its stream: the header table belongs to the connection.
 * 3. A stream's handler hears nothing after `onAbort` or after it ended the stream itself.
 * 4. A socket has at most one write in flight; what is produced in one turn leaves in one write, up to a turn's share.
 * 5. Reading, and sending what streams have queued, run in the client's time (admission/scheduler); order is kept.
 * 6. Whatever is buffered for a stream is counted in the budget, and given back when the stream closes.
 *    A stream's window is wide only while there is space for its request, so flow control makes the others wait.
 * 7. Bytes handed to a handler are valid until it returns; bytes handed to a stream are copied before the call returns.
 *
 * To read in this order: ../common, huffman, static_table, field, hpack, encoder; what is sent: block, flush_queue,
 * frame_writer, send_queue, send_turns; stream; what is read: credit, pings, header_block, frame_handler, frame_reader;
 * connection, shared, server; exchange.
 *
 * Pings without open calls are allowed at `--grpc-keepalive-min-time`; etcd sends `too_many_pings`.
 */
export { HeaderTemplate } from "./encoder.ts";
export {
  exchangeApplication,
  type Http2Exchange,
  HTTP_HEADER_SIZE_MAX,
  type OnExchange,
  RESPONDED,
} from "./exchange.ts";
export { fieldKind, type HeaderField, type HeaderList } from "./field.ts";
export { CLIENT_PREFACE, ErrorCode } from "../common/mod.ts";
export { HTTP2_STREAM_WINDOW_SIZE } from "./limits.ts";
export { Http2Server } from "./server.ts";
export type { Http2ServerOptions } from "./shared.ts";
export { type AbortCause, type Application, Http2Stream, type StreamHandler } from "./stream.ts";
export { HTTP2_STREAM_COST } from "./frame_handler.ts";
