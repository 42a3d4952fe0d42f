/**
 * What is served over HTTP: a folder for each protocol or group of pages, and `json/`, which several of them share.
 *
 * They know nothing of sockets or stores: they are given requests, and methods with their descriptors.
 *
 * The folders of the protocols (`connect/`, `gateway/`, `keys/`) have the same files:
 *
 *     routes          Hono's routes, and the steps of a call
 *     request         from a request to its message or parameters
 *     unary_format    how a single response looks
 *     stream_format   how a stream looks
 *     errors          how an error looks
 *
 * `console/` serves the web console, `operations/` health, metrics and profiles, and `websocket/` the two kinds of
 * WebSocket. `central/` has what exists only once in a process.
 */

export { type Central, type CentralClient, type Credentials, OwnCentral, SeenRequests } from "./central/mod.ts";
export { connectErrorContent, connectRoutes, envelopedError, serveOnce } from "./connect/mod.ts";
export { type ConsoleFiles, type ConsoleOptions, consoleRoutes } from "./console/mod.ts";
export {
  GATEWAY_ROUTES,
  gatewayErrorContent,
  gatewayRoutes,
  gatewayWebSocket,
  webSocketRefusal,
} from "./gateway/mod.ts";
export { endText, type KeysOptions, keysRoutes, problemContent } from "./keys/mod.ts";
export {
  type DebugOptions,
  OperationsMetrics,
  type OperationsOptions,
  operationsRoutes,
  serveHealth,
  type ServerStatus,
} from "./operations/mod.ts";
export type { ServiceOptions } from "./service_options.ts";
export { tunnel } from "./websocket/mod.ts";
