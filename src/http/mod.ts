/**
 * The client port: one address for native gRPC, Connect, gRPC-Web, etcd's JSON gateway and the operations endpoints.
 *
 * It knows no service and no store: methods, descriptors and the member's status are given to it.
 *
 * 1. The first bytes of a connection decide: the preface of HTTP/2 goes to our engine, all else to node:http. Requests of
 *    HTTP/2 that are not gRPC meet the same application as those of HTTP/1.1.
 * 2. Nothing is served before `start` but the reason for the wait, though sockets are open and their errors known before.
 * 3. Every request passes access control first: pages of foreign origins, and foreign names for this server, are refused.
 * 4. Connections are bounded, so that clients never take the file descriptors that the log needs.
 * 5. A client may be slow, silent or gone: its header block has a size and a time, its body a size, its call a cancellation.
 * 6. A request is executed only once its whole body has been read (`bodyChunks`). In a stream, that holds for each message.
 *
 * TLS ends below `listener`, in the network: everything here sees decrypted bytes, and what the handshake established.
 *
 * node:http parses all that it is given at once, so `Http1Socket` feeds it in small pieces. During a stream node:http
 * is detached from the connection, which frees its objects. It is attached again for the next request.
 *
 * Files, in reading order: `connection_limit`, `listener` and `listeners` (sockets, sniffing), `early_connections`, `refusals`, `socket`, `duplex` and `http1` (node:http), `chunked_outlet`, `request_head` (lenient as Go), `declined_upgrades`, `body_back_pressure`, `exchange_request` and `exchange` (HTTP/2 exchanges as fetch
 * requests), `app` (Hono's routes), `access` (CORS, hosts), `central` with `seen_requests` and `login_attempts`, `health` and `operations` with `operations_metrics` (pages for operators, also on a server of their own, `operations_server`), `responses`, `stream/` (watches and other streams), `debug/` (profiles), `websocket/`, `gateway/` (etcd's JSON), `keys/` (keys over plain HTTP), `server` (all of it),
 * `relayed` with `held_stream` (the same on a front thread).
 *
 * Differences from etcd:
 * - A JSON request may contain at most 100,000 JSON values, or 40 times `--max-txn-ops` if that is more.
 * - Connections beyond the descriptor limit are closed; etcd lets them wait.
 */

export type { Outage } from "./availability.ts";
export { ConnectionLimit } from "./connection_limit.ts";
export { methodNotAllowed, textError, textResponse } from "./responses.ts";
export { type Page } from "./app.ts";
export type { ConsoleFile, ConsoleFiles } from "./console/mod.ts";
export type { DebugOptions } from "./debug/mod.ts";
export { serveHealth, type ServerStatus } from "./health.ts";
export type { OperationsOptions } from "./operations.ts";
export { OperationsMetrics } from "./operations_metrics.ts";
export { OperationsServer } from "./operations_server.ts";
export { GATEWAY_ROUTES } from "./gateway/mod.ts";
export { Listener, ListenError, type ListenUrl } from "./listener.ts";
export { type Central, OwnCentral } from "./central.ts";
export { SeenRequests } from "./seen_requests.ts";
export { divide, frontOptions, type FrontPlan } from "./relayed.ts";
export {
  type ClientAddress,
  ClientServer,
  type ClientServerOptions,
  type ClientUrls,
  logRefusedBytes,
} from "./server.ts";
