/** Routes each /kv request to its handler, by HTTP method and query. */

import { Hono } from "hono";
import { ownError, type RpcError, statusOfFault } from "../../../transport/rpc/call/mod.ts";
import {
  type Content,
  type HttpApp,
  type HttpEnvironment,
  type HttpRequest,
  KEYS_PATH,
  wholeResponse,
} from "../../exchange/mod.ts";
import type { ServiceOptions } from "../service_options.ts";
import { Calls } from "./calls.ts";
import { badRequest, problemContent } from "./errors.ts";
import { get, list, listChildren } from "./reads.ts";
import { renew } from "./renewals.ts";
import { isSet, queryOf } from "./request.ts";
import { watch } from "./watches.ts";
import { put, remove } from "./writes.ts";

/** The options are plain data, so they can be sent to a front thread. */
export interface KeysOptions {
  /** The cluster ID in hexadecimal. */
  readonly clusterId: string;
  /** The maximum size of the value in a PUT, in bytes (`--max-request-bytes`). */
  readonly valueSizeMax: number;
}

interface KeysRouteOptions extends ServiceOptions {
  /** Undefined if `--http-keys` is off. Every request is then refused. */
  readonly keys?: KeysOptions;
  /** Returns an error unless `host` is known to be a name of this server. */
  readonly checkHost: (host: string) => RpcError | undefined;
}

type Route = (request: HttpRequest) => Promise<Content | Response>;

export function keysRoutes(options: KeysRouteOptions): HttpApp {
  const route: Route = options.keys
    ? routeOf(options.keys, options)
    : () => Promise.reject(ownError("HTTP_KEYS_DISABLED"));
  return new Hono<HttpEnvironment>().all(KEYS_PATH, async ({ env: request }) => {
    try {
      const result = await route(request);
      return result instanceof Response ? result : wholeResponse(request, result);
    } catch (reason) {
      return wholeResponse(request, problemContent(statusOfFault(reason), request.method));
    }
  });
}

function routeOf(keys: KeysOptions, { methods, checkHost, stopSignal }: KeysRouteOptions): Route {
  const services = { methods: new Map(methods.map((method) => [method.path, method])), clusterId: keys.clusterId };
  return (request) => {
    // Check the Host header to detect DNS rebinding. A web page's GET to its own origin has no Origin header to check.
    const unknownHost = request.isBrowser && !request.isSecure ? checkHost(request.host) : undefined;
    if (unknownHost !== undefined) throw unknownHost;
    const { method } = request;
    const query = queryOf(request);
    const calls = new Calls(services, request);
    if (method === "POST" && isSet(query, "renew")) return renew(request, query, calls);
    if ("renew" in query) throw badRequest("a renewal is POST /kv/KEY?renew");
    if (method === "PUT") return put(request, query, calls, keys.valueSizeMax);
    if (method === "DELETE") return remove(request, query, calls);
    if (method !== "GET" && method !== "HEAD") throw ownError("METHOD_NOT_ALLOWED");
    if (isSet(query, "watch")) return watch(request, query, calls, stopSignal);
    if (!("prefix" in query)) return get(request, query, calls);
    return isSet(query, "children") ? listChildren(query, calls) : list(query, calls);
  };
}
