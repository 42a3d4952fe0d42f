/**
 * The HTTP/1.1 client with which members call each other, on the parts of `transport/http1`. It knows nothing of raft, of
 * what is asked, of sockets, or of TLS.
 *
 * Invariants
 * 1. No input throws out of a connection.
 * 2. A client sends a request again only if it is a GET that an idle connection lost before anything of a response came:
 *    what changes something is never sent twice.
 * 3. A listener hears nothing from inside of a call to what it listens to, and nothing after its last call.
 * 4. Every wait has a limit, but for those that a caller asked to have none.
 *
 * To read in this order: call, client_call, body_sender, client_connection, client; turns; peer_url.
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
