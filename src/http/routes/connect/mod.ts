/**
 * The Connect and gRPC-Web protocols, with a route for each method.
 *
 * 1. One implementation per service: a request message is written as protobuf bytes, handled by the very `Method` that
 *    native gRPC calls, and the response is read back. Unknown fields survive both ways.
 * 2. A code, a text and the details of an error reach the client as the handler gave them.
 * 3. The code path depends only on the method, never on the message. A unary method whose handler uses generated
 *    messages goes through Connect's router. Methods declared `isDirect` and all streams bypass the router, and use
 *    only Connect's protocol functions.
 * 4. A large message is decompressed, or parsed as JSON, only after its caller was checked (`UNCHECKED_SIZE_MAX`).
 *
 * Absent on purpose: native gRPC, which has its own engine.
 *
 * Read: routes, protocols, request (envelopes, web_text, inflater), errors, unary_format, router, stream_format, once.
 */

export { connectErrorContent, connectErrorResponse } from "./errors.ts";
export { serveOnce } from "./once.ts";
export { connectRoutes } from "./routes.ts";
export { envelopedError } from "./stream_format.ts";
