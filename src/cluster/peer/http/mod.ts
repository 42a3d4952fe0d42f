/**
 * The HTTP/1.1 client with which members call each other, on the parts of `transport/http1`. It knows nothing of raft,
 * of
 * what is asked, of sockets, or of TLS.
 *
 * Invariants
 * 1. No input throws out of a connection.
 * 2. The client retries only a GET whose reused connection closed before any byte of the response arrived. So a request
 *    with side effects is never sent twice.
 * 3. A listener is never called from inside a method of the object that it listens to, nor after its final event.
 * 4. Every wait has a timeout, unless the caller has asked for none.
 *
 * To read in this order: call, client_call, body_sender, client_connection, client; turns; peer_url; limits.
 */
export {
  fieldValue,
  type HttpBody,
  type HttpBodySource,
  type HttpCall,
  type HttpCallListener,
  HttpError,
  type HttpPatience,
  type HttpRequest,
  type HttpResponse,
} from "./call.ts";
export { HttpClient, type HttpClientOptions } from "./client.ts";
export { PEER_REQUESTS_MAX } from "./limits.ts";
export { parsePeerUrl, type PeerUrl } from "./peer_url.ts";
export { RequestTurns } from "./turns.ts";
