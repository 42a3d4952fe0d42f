/** The app that refuses connections and requests beyond a limit, with an error in the format of each route. */

import { utf8 } from "../../base/bytes.ts";
import { accepts } from "../../base/text/header_values.ts";
import type { HttpField } from "../../io/net.ts";
import { CLIENT_WAIT_MS } from "../../transport/admission/mod.ts";
import { retryAfterHeader, type RpcError } from "../../transport/rpc/call/mod.ts";
import {
  type Content,
  createApp,
  GATEWAY_PATH,
  type HttpApp,
  type HttpRequest,
  KEYS_PATH,
  wholeResponse,
} from "../exchange/mod.ts";
import {
  connectErrorContent,
  endText,
  envelopedError,
  gatewayErrorContent,
  problemContent,
  webSocketRefusal,
} from "../routes/mod.ts";
import type { AccessControl } from "./access.ts";
import { corsFields, type RouteKind } from "./cors.ts";

/** Refusals use 503 instead of the error's usual status, so that a proxy may try another member. */
const UNAVAILABLE = 503;

const REFUSAL_FIELDS: readonly HttpField[] = [
  ["cache-control", "no-store"],
  ["retry-after", retryAfterHeader(CLIENT_WAIT_MS)],
];

/**
 * Creates an app that refuses requests with `error`. Without `access`, no page of another origin can read the
 * responses. Some refusals have status 200, since any other would fail a preflight, close an EventSource permanently,
 * or hide the error from gRPC-Web and Connect stream clients.
 */
export function createRefusalApp(error: RpcError, access: AccessControl | undefined): HttpApp {
  const isAllowed = (request: HttpRequest): boolean =>
    access?.allowsOrigin(request.headers.get("origin"), request) === true;
  const refuse = (request: HttpRequest, kind: RouteKind, content: Content): Response => {
    if (isAllowed(request)) request.responseFields = corsFields(access!, request, kind);
    // An HTTP/1 connection carries no other request, so it is closed to free its slot.
    if (request.version !== "2") request.outlet.retireConnection();
    const own = content.fields.filter(([name]) => !REFUSAL_FIELDS.some((field) => field[0] === name));
    const refusal = request.method === "OPTIONS" ? { body: utf8("") } : content;
    return wholeResponse(request, { ...refusal, fields: [...own, ...REFUSAL_FIELDS] });
  };
  // A single route serves all paths, because Hono responds synchronously if only one route matches.
  return createApp().all("*", ({ env }) => {
    if (env.path === KEYS_PATH) {
      const isWatch = accepts(env.headers.get("accept"), "text/event-stream");
      const events: Content = { fields: [["content-type", "text/event-stream"]], body: utf8(endText(error)) };
      return refuse(env, "keys", isWatch ? events : problemContent(error, "GET", UNAVAILABLE));
    }
    if (env.path.startsWith(`${GATEWAY_PATH}/`)) {
      const webSocket = isAllowed(env) ? webSocketRefusal(env, error) : undefined;
      return webSocket ?? refuse(env, "etcd", { ...gatewayErrorContent(error), status: UNAVAILABLE });
    }
    const enveloped = envelopedError(env.headers.get("content-type"), error);
    return refuse(env, "rpc", enveloped ?? { ...connectErrorContent(error), status: UNAVAILABLE });
  });
}
