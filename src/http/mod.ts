/**
 * The client port and the metrics port: one address for native gRPC, Connect, gRPC-Web, etcd's JSON gateway and the pages for
 * operators. It knows no service and no store: methods, descriptors and the member's status are given to it.
 *
 * Every request but native gRPC takes one path, and the folders follow it:
 *
 *     server/     listeners; the first bytes of a connection choose the engine, HTTP/1.1 or HTTP/2 (both in `transport`)
 *     exchange/   an engine's exchange becomes an `HttpRequest` with an `Outlet`, and is given to Hono
 *     app/        middleware (hosts, CORS, availability), and the apps that mount the routes
 *     routes/     each protocol's routes, and how its messages look
 *     call/       read, call and respond, for unary calls and for streams
 *
 * 1. Nothing is served before `start` but the reason for the wait, though sockets are open and their errors known before.
 * 2. Connections are bounded, so that clients never take the file descriptors that the log needs.
 * 3. A client may be slow, silent or gone: its header block has a size and a time, its body a size, its call a cancellation.
 * 4. A request is executed only once its whole body has been read. In a stream, that holds for each message.
 *
 * TLS ends below the listener, in the network: everything here sees decrypted bytes, and what the handshake established.
 *
 * Read `server/` in this order: connection_limit, listener, listeners, engines, early_connections, client_server,
 * operations_server, and for front threads relayed and held_stream.
 *
 * Differences from etcd:
 * - A JSON request may contain at most 100,000 JSON values, or 40 times `--max-txn-ops` if that is more.
 * - Connections beyond the descriptor limit are closed; etcd lets them wait.
 */

export type { Outage, Page } from "./app/mod.ts";
export { methodNotAllowed, textError, textResponse } from "./exchange/mod.ts";
export {
  type Central,
  type ConsoleFile,
  type ConsoleFiles,
  type DebugOptions,
  GATEWAY_ROUTES,
  OperationsMetrics,
  type OperationsOptions,
  OwnCentral,
  SeenRequests,
  serveHealth,
  type ServerStatus,
} from "./routes/mod.ts";
export {
  type ClientAddress,
  ClientServer,
  type ClientServerOptions,
  type ClientSettings,
  type ClientUrls,
  logProblems,
} from "./server/client_server.ts";
export { ConnectionLimit } from "./server/connection_limit.ts";
export { Listener, ListenError, type ListenUrl } from "./server/listener.ts";
export { OperationsServer } from "./server/operations_server.ts";
export { divide, frontOptions, type FrontPlan } from "./server/relayed.ts";
