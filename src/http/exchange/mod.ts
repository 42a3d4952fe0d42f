/**
 * Passes requests from the HTTP/1.1 and HTTP/2 engines to Hono, and writes Hono's responses back.
 *
 * It knows no route and no protocol.
 *
 * 1. A route may be an ordinary one of Hono's, with `c.req` and a fetch `Response`. The hot ones take the `HttpRequest`
 *    from `c.env` and return a `DirectResponse`, since the objects of fetch would add a quarter to the cost of a get.
 * 2. The path is read once, as it was sent. A URL parser would resolve dot segments that a proxy's rules have not seen.
 * 3. A body ends only if it is whole, so a request that breaks off is never executed.
 * 4. Whatever is held for a request is released when its client has taken the response, or has left.
 * 5. A response whose body fails is aborted, so no client takes a part of it for the whole.
 *
 * Read: outlet, request_body, paths, request, fetch_request, response, plain_responses, serve, outlets.
 */

export { fetchFieldsOf } from "./fetch_request.ts";
export type { Outlet, OutletListener } from "./outlet.ts";
export { requestOfHttp1, requestOfHttp2 } from "./outlets.ts";
export { cleanPath, GATEWAY_PATH, KEYS_PATH } from "./paths.ts";
export { methodNotAllowed, notFound, redirect, TEXT_TYPE, textError, textResponse } from "./plain_responses.ts";
export { HTTP_REQUEST_COST, HttpRequest, type Lifetime, type RequestSource } from "./request.ts";
export type { ChunkReader, RequestBody } from "./request_body.ts";
export {
  type Content,
  DirectResponse,
  type Piece,
  type PiecedContent,
  piecedResponse,
  wholeResponse,
} from "./response.ts";
export { createApp, type HttpApp, type HttpEnvironment, serveRequest } from "./serve.ts";
