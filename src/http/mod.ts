/**
 * The client port and the metrics port: one address for native gRPC, Connect, gRPC-Web, etcd's JSON gateway, `/kv`, the
 * console and the operations endpoints. It implements no service and reads no store: methods, descriptors and the
 * member's status are given to it. Some code does name particular RPCs, as for `/kv`, console logins and watches.
 *
 * Every request but native gRPC takes one path, and the folders follow it:
 *
 *     server/     listeners; a connection's first bytes choose the engine, HTTP/1.1 or HTTP/2 (both in `transport`)
 *     exchange/   an engine's exchange becomes an `HttpRequest` with an `Outlet`, and is given to Hono
 *     app/        middleware (hosts, CORS, availability), and the apps that mount the routes
 *     routes/     each protocol's routes, and how its messages look
 *     call/       read, call and respond, for unary calls and for streams
 *
 * 1. Sockets are opened early, so that their errors appear early. Until `start`, only probes get a response.
 * 2. Connections are limited, so that clients cannot take the file descriptors that the WAL needs.
 * 3. A request's headers have a size limit and a timeout, its body has a size limit, and its call is canceled if the
 *    client leaves.
 * 4. A request is executed only once its whole body has been read. In a stream, that holds for each message.
 *
 * TLS ends below the listener, in the network: everything here sees decrypted bytes, and what the handshake
 * established.
 *
 * Read `server/` in this order: connection_limit, listener, listeners, engines, early_connections, unused_certificates,
 * client_server, operations_server, and for front threads relayed and held_stream.
 *
 * Differences from etcd:
 * - A JSON request may contain at most 100,000 JSON values, or 40 times `--max-txn-ops` if that is more.
 * - Connections beyond the descriptor limit are closed; etcd lets them wait.
 */

export type { Outage, Page } from "./app/mod.ts";
export { methodNotAllowed, textError, textResponse } from "./exchange/mod.ts";
export {
  type Central,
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
  type OfferingListener,
} from "./server/client_server.ts";
export { ConnectionLimit } from "./server/connection_limit.ts";
export { Listener, ListenError, type ListenUrl } from "./server/listener.ts";
export { OperationsServer } from "./server/operations_server.ts";
export { assemble, divide, frontOptions, type FrontPlan } from "./server/relayed.ts";
export {
  type Census,
  type ConnectionFilter,
  type ConnectionObserver,
  joinCensuses,
} from "./server/open_connections.ts";
