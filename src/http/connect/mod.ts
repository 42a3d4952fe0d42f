/**
 * The Connect and gRPC-Web protocols: each service, mounted on Connect's router and on Hono.
 *
 * It knows nothing of sockets or of what requests do: it is given methods with their descriptors, and requests.
 *
 * 1. One implementation per service: a request message is written as protobuf bytes, handled by the very `Method` that
 *    native gRPC calls, and the response is read back. Unknown fields survive both ways.
 * 2. A code, a text and the details of an error reach the client as the handler gave them.
 * 3. What a call holds of the server-wide budget is returned when its response was taken or abandoned.
 * 4. No message takes more than a time slice at once. A large response is converted and compressed piece by piece.
 * 5. A client that goes away or runs out of time cancels its handler.
 *
 * Absent on purpose: native gRPC, which has its own engine (a fetch response cannot carry its trailers).
 *
 * Files, in reading order: `router`, `protocols`, `request`, `inflater`, `web_text`, `errors`; for unary calls `unary_route`,
 * `binary_bounds` and `unary_response`; for streams `stream_route` and `envelope_format`; `json_bounds`, `json_writer`,
 * `json_output`.
 */

export { connectRoutes, type HandlerOptions } from "./router.ts";
export { type HandlerInfo, type HandlerRequest } from "./request.ts";
export { connectErrorJson, connectErrorResponse } from "./errors.ts";
export { envelopedError } from "./envelope_format.ts";
export { jsonLimits, tooManyValues } from "./json_bounds.ts";
export { BodyWindow, FIELD_HEAD_SIZE_MAX, htmlEscaped, jsonPieces, messageToJson } from "./json_writer.ts";
export { AT_ONCE_SIZE_MAX, WHOLE_RESPONSE_SIZE_MAX } from "./limits.ts";
export { bodyChunks, type RequestBody } from "./request_body.ts";
