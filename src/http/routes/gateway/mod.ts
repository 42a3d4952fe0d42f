/**
 * etcd's JSON gateway: `/v3/*` over HTTP, exact to grpc-gateway v2 with the options etcd gives it.
 *
 * It knows no service: paths come from a table, messages from their descriptors, responses from the methods it is
 * given.
 *
 * It accepts the same requests as etcd, and refuses the others with etcd's status, code and text. etcd's JSON library
 * deliberately varies its whitespace between builds. Here a comma is never followed by a space, and "proto:" always by
 * a plain space.
 *
 * Read: routes, metadata, request (json_reader), errors, unary_format, stream_format, websocket (the same over RFC
 * 6455).
 */

export { GATEWAY_ROUTES } from "../../../gen/gateway_routes.ts";
export { gatewayErrorContent, httpStatusOf } from "./errors.ts";
export { gatewayRoutes } from "./routes.ts";
export { gatewayWebSocket, webSocketRefusal } from "./websocket.ts";
