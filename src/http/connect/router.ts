/** Mounts each service on Connect's router, and on Hono under its own path. */

import type { DescMethod, DescMethodUnary, DescService } from "@bufbuild/protobuf";
import { createConnectRouter } from "@connectrpc/connect";
import { compressionGzip } from "@connectrpc/connect-node";
import type { UniversalHandler } from "@connectrpc/connect/protocol";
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

/** The router types an implementation by the kind of its method, which a plain DescService leaves open. */
type WithUnaryMethods = DescService & { readonly method: Record<string, DescMethodUnary> };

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
    const router = createConnectRouter({
      grpc: false,
      acceptCompression: [compressionGzip],
      compressMinBytes: COMPRESSED_SIZE_MIN,
    });
    const unaryMethods = service.methods.filter(({ methodKind }) => methodKind === "unary");
    const implementation = Object.fromEntries(unaryMethods.map(({ localName }) => [localName, unaryImplementation]));
    router.service(service as WithUnaryMethods, implementation);

    const serviceRoutes = routes.basePath(`/${service.typeName}`);
    for (const handler of router.handlers) {
      const method = unmounted.get(pathOf(handler.method));
      if (method === undefined) continue;
      unmounted.delete(method.path);
      const handle = rpcHandler(handler.method, routeOf(method, handler, routeOptions), routeOptions);
      serviceRoutes.all(`/${handler.method.name}`, ({ req, env }) => guard(req.raw, env, handle));
    }
  }
  if (unmounted.size > 0) throw new Error(`no descriptor for ${[...unmounted.keys()].join(", ")}`);
  return routes;
}

type Route = (request: RpcRequest) => Promise<Response>;

function routeOf(method: Method, handler: UniversalHandler, options: RouteOptions): Route {
  if (method.kind === "unary") return (request) => serveUnary(method, handler, request, options.clock);
  const route = new StreamRoute(method, handler.method, options);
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
