/** Mounts each method on Hono under its own path, and unary ones on Connect's router. */

import type { DescMethod, DescMethodUnary, DescService } from "@bufbuild/protobuf";
import { createConnectRouter } from "@connectrpc/connect";
import { compressionGzip } from "@connectrpc/connect-node";
import { Hono } from "hono";
import { type Method, pathOf } from "../../transport/rpc/call/mod.ts";
import { Inflater } from "./inflater.ts";
import { jsonLimits } from "./json_bounds.ts";
import { COMPRESSED_SIZE_MIN } from "./limits.ts";
import { protocolOf, refusalOf, unsupportedType } from "./protocols.ts";
import { type HandlerInfo, type HandlerRequest, type RouteOptions, RpcRequest } from "./request.ts";
import { StreamRoute } from "./stream_route.ts";
import { serveUnary, unaryImplementation } from "./unary_route.ts";

/** Also those of the JSON gateway. */
export interface HandlerOptions extends Pick<RouteOptions, "clock" | "maxRequestSize" | "stopSignal"> {
  readonly methods: readonly Method[];
  /** Descriptors of the services the methods belong to. */
  readonly services: readonly DescService[];
  /** `--max-txn-ops`, which the limits for JSON follow. */
  readonly txnOperationsMax?: number;
}

type RpcHandler = (request: HandlerRequest, info: HandlerInfo) => Promise<Response>;

/**
 * The routes of `options.methods`; other methods of their services get none. Each request passes through `guard`, which may
 * refuse or change it. Throws if a method has no descriptor.
 */
export function connectRoutes(
  options: HandlerOptions,
  guard: (request: Request, info: HandlerInfo, handle: RpcHandler) => Response | Promise<Response>,
): Hono<{ Bindings: HandlerInfo }> {
  const routeOptions = { ...options, jsonLimits: jsonLimits(options), inflater: new Inflater() };
  const unmounted = new Map(options.methods.map((method) => [method.path, method]));
  const routes = new Hono<{ Bindings: HandlerInfo }>();
  for (const service of options.services) {
    const serviceRoutes = routes.basePath(`/${service.typeName}`);
    for (const descriptor of service.methods) {
      const method = unmounted.get(pathOf(descriptor));
      if (method === undefined) continue;
      unmounted.delete(method.path);
      // Made at its first call, since most methods are never called over Connect.
      let handle: RpcHandler | undefined;
      serviceRoutes.all(`/${descriptor.name}`, ({ req, env }) => {
        handle ??= rpcHandler(descriptor, routeOf(method, descriptor, routeOptions), routeOptions);
        return guard(req.raw, env, handle);
      });
    }
  }
  if (unmounted.size > 0) throw new Error(`no descriptor for ${[...unmounted.keys()].join(", ")}`);
  return routes;
}

type Route = (request: RpcRequest) => Promise<Response>;

function routeOf(method: Method, descriptor: DescMethod, options: RouteOptions): Route {
  if (method.kind === "unary") {
    const router = createConnectRouter({
      grpc: false,
      acceptCompression: [compressionGzip],
      compressMinBytes: COMPRESSED_SIZE_MIN,
    });
    const [handler] = router.rpc(descriptor as DescMethodUnary, unaryImplementation).handlers;
    return (request) => serveUnary(method, handler, request, options.clock);
  }
  const route = new StreamRoute(method, descriptor, options);
  return (request) => route.respond(request);
}

function rpcHandler(descriptor: DescMethod, route: Route, options: RouteOptions): RpcHandler {
  return (request, info) => {
    const protocol = protocolOf(request.headers.get("content-type"), descriptor.methodKind !== "unary");
    const refusal = refusalOf(descriptor, request, info.httpVersion);
    if (refusal !== undefined || protocol === undefined) return Promise.resolve(refusal ?? unsupportedType(descriptor));
    return route(new RpcRequest(descriptor, protocol, request, info, options));
  };
}
