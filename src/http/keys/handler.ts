/** Which request is served by what. */

import type { Clock } from "../../io/clock.ts";
import { type Call, type Method, ownError, statusOf } from "../../transport/rpc/call/mod.ts";
import { type AccessControl, type RequestOrigin, unknownHost } from "../access.ts";
import { Calls } from "./calls.ts";
import { Positions } from "./events.ts";
import { get, list, listChildren } from "./reads.ts";
import { renew } from "./renewals.ts";
import { badRequest, problemResponse } from "./responses.ts";
import { isSet, queryOf } from "./target.ts";
import { Watches } from "./watches.ts";
import { put, remove } from "./writes.ts";

/** Can be sent to another thread. */
export interface KeysOptions {
  /** In hexadecimal. */
  readonly clusterId: string;
  /** As `Member.marks`. */
  readonly marks: Readonly<Record<string, string>>;
  /** `--max-request-bytes` */
  readonly valueSizeMax: number;
}

export interface KeysHandlerOptions {
  /** Undefined: every request is refused. */
  readonly keys?: KeysOptions;
  readonly methods: readonly Method[];
  readonly clock: Clock;
  readonly access: AccessControl;
  readonly stopSignal: AbortSignal;
}

interface RequestInfo extends RequestOrigin, Pick<Call, "peer" | "budget"> {
  readonly rawPath: string;
}

/** Never rejects. */
export type KeysHandler = (request: Request, info: RequestInfo) => Promise<Response>;

export function createKeysHandler({ keys, methods, clock, access, stopSignal }: KeysHandlerOptions): KeysHandler {
  if (keys === undefined) return async ({ method }) => problemResponse(ownError("HTTP_KEYS_DISABLED"), method);
  const services = { methods: new Map(methods.map((method) => [method.path, method])), clock, ...keys };
  const watches = new Watches(new Positions(keys.clusterId, keys.marks), stopSignal);

  const route = (request: Request, info: RequestInfo, calls: Calls): Promise<Response> => {
    // A page's GET to its own origin has no Origin header, so only the host shows DNS rebinding.
    if (info.isBrowser && !info.isSecure && !access.isKnownHost(info.host)) throw unknownHost(info.host);
    const { method } = request, query = queryOf(method, info.rawPath);
    if (method === "POST" && isSet(query, "renew")) return renew(request, query, calls);
    if ("renew" in query) throw badRequest("a renewal is POST /kv/KEY?renew");
    if (method === "PUT") return put(request, query, calls, keys.valueSizeMax);
    if (method === "DELETE") return remove(request, query, calls);
    if (method !== "GET" && method !== "HEAD") throw ownError("METHOD_NOT_ALLOWED");
    if (isSet(query, "watch")) return watches.respond(request, query, calls);
    if (!("prefix" in query)) return get(request, query, calls);
    return isSet(query, "children") ? listChildren(request, query, calls) : list(request, query, calls);
  };

  return async (request, info) => {
    const calls = new Calls(services, request, info);
    try {
      return await route(request, info, calls);
    } catch (reason) {
      return problemResponse(statusOf(reason), request.method);
    } finally {
      calls.release();
    }
  };
}
