/**
 * The Connect and gRPC-Web protocols: the services, served through the Connect router as fetch handlers.
 *
 * It knows nothing of etcd, of sockets or of routes: it is given methods with their descriptors, and requests.
 *
 * 1. One implementation per service: a request message is written as protobuf bytes, handled by the very `Method` that
 *    native gRPC calls, and the response is read back. Unknown fields survive both ways.
 * 2. A code, a text and the details of an error reach the client as the handler gave them.
 * 3. What a call holds of the server-wide budget is returned when its response was taken or abandoned.
 * 4. A large response is never whole in memory: it is converted and sent piece by piece while the client reads.
 * 5. A client that goes away or runs out of time cancels its handler.
 *
 * Absent on purpose: native gRPC, which has its own engine (a fetch response cannot carry its trailers).
 *
 * Files, in reading order: `protocols`, `router` (requests to calls), `web_text`, `errors`; for unary calls `adapter`, `raw_messages`,
 * `large_response` and `response_stream` (what bypasses the library); for streams `stream_route` and `envelope_format`;
 * `json_bounds`, `json_writer`, `json_output`.
 */

export {
  type ConnectHandler,
  createConnectHandler,
  type HandlerInfo,
  type HandlerOptions,
  type HandlerRequest,
} from "./router.ts";
export { pacedJson, responseStream } from "./response_stream.ts";
export { connectErrorJson, connectErrorResponse } from "./errors.ts";
export { envelopedError } from "./envelope_format.ts";
export { jsonLimits, tooManyValues } from "./json_bounds.ts";
export { BodyWindow, FIELD_HEAD_SIZE_MAX, htmlEscaped, jsonPieces, messageToJson } from "./json_writer.ts";
export { WHOLE_RESPONSE_SIZE_MAX } from "./adapter.ts";
export { HTTP_READ_SIZE } from "./raw_messages.ts";
export { bodyChunks } from "./request_body.ts";
