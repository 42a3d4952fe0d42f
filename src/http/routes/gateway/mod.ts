/**
 * etcd's JSON gateway: `/v3/*` over HTTP, exact to grpc-gateway v2 with the options etcd gives it.
 *
 * It knows no service: paths come from a table, messages from their descriptors, responses from the methods it is given.
 *
 * What etcd accepts is accepted, what it refuses is refused with its status, code and text. Two things its JSON library
 * varies from build to build on purpose are fixed here: no blank after a comma, a plain one after "proto:".
 *
 * Read: routes, metadata, request (json_reader), errors, unary_format, stream_format, websocket (the same over RFC 6455).
 */

export { GATEWAY_ROUTES } from "../../../gen/gateway_routes.ts";
export { gatewayErrorContent, httpStatusOf } from "./errors.ts";
export { gatewayRoutes } from "./routes.ts";
export { gatewayWebSocket, webSocketRefusal } from "./websocket.ts";
