/** The middleware that applies `AccessControl`, and the headers that pages may send and read. */

import { cors } from "@connectrpc/connect";
import type { MiddlewareHandler } from "hono";
import { IDEMPOTENCY_KEY, IDEMPOTENCY_PREFIX } from "../../base/text/idempotency.ts";
import { listOf } from "../../base/text/header_values.ts";
import type { Logger } from "../../io/log.ts";
import type { HttpField } from "../../io/net.ts";
import { type HttpEnvironment, type HttpRequest, KEYS_PATH, textError } from "../exchange/mod.ts";
import { type AccessControl, foreignOriginText } from "./access.ts";

/** The CORS header with the allowed methods. etcd sends it, and the allowed headers below, on every HTTP response. */
const ETCD_METHODS: HttpField = ["access-control-allow-methods", "POST, GET, OPTIONS, PUT, DELETE"];
const ETCD_HEADERS = ["accept", "content-type", "authorization"];
const ETCD_ALLOWED_HEADERS: HttpField = ["access-control-allow-headers", ETCD_HEADERS.join(", ")];

/** Seconds for which a browser remembers the response to its preflight request. Browsers cap it at 2 h or less. */
const PREFLIGHT_LIFETIME: HttpField = ["access-control-max-age", "7200"];

/** A refusal must not be cached: the same URL may be allowed for another origin, or after a change of flags. */
const REFUSAL_HEADERS = { "cache-control": "no-store" };

/** "rpc" is Connect or gRPC-Web, "keys" is /kv, and "etcd" is a path that etcd serves too. */
export type RouteKind = "rpc" | "keys" | "etcd";

/** Every preflight response allows these headers, so adding a token or timeout costs a page no further preflight. */
const USUAL_HEADERS: Readonly<Record<RouteKind, readonly string[]>> = {
  rpc: [
    ...ETCD_HEADERS,
    ...cors.allowedHeaders.map((name) => name.toLowerCase()),
    "token",
    "hasleader",
    IDEMPOTENCY_KEY,
  ],
  keys: [...ETCD_HEADERS, "if-match", "if-none-match", "last-event-id", "cache-control"],
  etcd: ETCD_HEADERS,
};

const EXPOSED_HEADERS: Readonly<Record<RouteKind, readonly HttpField[]>> = {
  rpc: exposing(
    ...cors.exposedHeaders,
    "grpc-encoding",
    "grpc-accept-encoding",
    "connect-accept-encoding",
    "accept-encoding",
    IDEMPOTENCY_PREFIX,
  ),
  keys: exposing("etag"),
  etcd: [],
};

function exposing(...names: string[]): HttpField[] {
  return [["access-control-expose-headers", [...names, "retry-after"].join(", ").toLowerCase()]];
}

/**
 * Refuses foreign hosts and origins, responds to preflight requests, and adds the CORS headers to all other responses.
 */
export function checkOrigin(
  access: AccessControl,
  rpcPaths: ReadonlySet<string>,
  log: Logger,
): MiddlewareHandler<HttpEnvironment> {
  return ({ env: request }, next) => {
    const { host, path } = request;
    const origin = request.headers.get("origin");
    if (!access.allowsHost(request)) {
      log.warn("rejecting HTTP request to prevent DNS rebinding attacks", { host });
      return Promise.resolve(textError(421, access.misdirectedText(host), REFUSAL_HEADERS));
    }
    if (!access.allowsOrigin(origin, request)) {
      log.warn("rejecting cross-origin HTTP request", { origin, host });
      return Promise.resolve(textError(403, foreignOriginText(origin!), REFUSAL_HEADERS));
    }
    request.responseFields = corsFields(
      access,
      request,
      path === KEYS_PATH ? "keys" : rpcPaths.has(path) ? "rpc" : "etcd",
    );
    return request.method === "OPTIONS" ? Promise.resolve(new Response(null)) : next();
  };
}

/** Returns the CORS headers of the response to a request whose origin is allowed. */
export function corsFields(access: AccessControl, { method, headers }: HttpRequest, kind: RouteKind): HttpField[] {
  const fields = access.originFields(headers.get("origin"));
  if (fields.length === 0) return fields;
  fields.push(...EXPOSED_HEADERS[kind]);
  if (method !== "OPTIONS" && kind !== "etcd") return fields;
  const asked = listOf(headers.get("access-control-request-headers")?.toLowerCase());
  if (kind === "etcd" && asked.length === 0) return [...fields, ETCD_METHODS, ETCD_ALLOWED_HEADERS];
  const allowed = asked.length > 0 ? [...new Set([...USUAL_HEADERS[kind], ...asked])] : USUAL_HEADERS[kind];
  fields.push(ETCD_METHODS, ["access-control-allow-headers", allowed.join(", ")]);
  return kind === "etcd" ? fields : [...fields, PREFLIGHT_LIFETIME];
}
