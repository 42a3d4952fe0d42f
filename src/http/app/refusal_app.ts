/** What a client is told when there is no room for its connection or request: the error, in the form that its route has. */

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

/** In the place of the status that the error has elsewhere: a proxy may then try another member. */
const UNAVAILABLE = 503;

const REFUSAL_FIELDS: readonly HttpField[] = [
  ["cache-control", "no-store"],
  ["retry-after", retryAfterHeader(CLIENT_WAIT_MS)],
];

/**
 * Without `access`, no page of another origin can read the responses. Any status but 200 would fail a preflight, end an
 * EventSource for good, and hide the text from the readers of envelopes.
 */
export function createRefusalApp(error: RpcError, access: AccessControl | undefined): HttpApp {
  const isAllowed = (request: HttpRequest): boolean =>
    access?.allowsOrigin(request.headers.get("origin"), request) === true;
  const refuse = (request: HttpRequest, kind: RouteKind, content: Content): Response => {
    if (isAllowed(request)) request.responseFields = corsFields(access!, request, kind);
    // Such a connection carries nothing else, so closing it frees its place.
    if (request.version !== "2") request.outlet.retireConnection();
    const own = content.fields.filter(([name]) => !REFUSAL_FIELDS.some((field) => field[0] === name));
    const refusal = request.method === "OPTIONS" ? { body: utf8("") } : content;
    return wholeResponse(request, { ...refusal, fields: [...own, ...REFUSAL_FIELDS] });
  };
  // With one matching route, Hono responds synchronously.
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
