/** Mounts each method on Hono under its own path. */

import type { DescMethod } from "@bufbuild/protobuf";
import { Hono } from "hono";
import { DIRECT_PATHS } from "../../../api/mod.ts";
import { Reservation } from "../../../transport/admission/mod.ts";
import {
  type LocalStreamCall,
  type Method,
  pathOf,
  type StreamMethod,
  type UnaryMethod,
} from "../../../transport/rpc/call/mod.ts";
import { call, emptyStream, respond, type StreamFormat, StreamResponse } from "../../call/mod.ts";
import { type HttpApp, type HttpEnvironment, type HttpRequest, wholeResponse } from "../../exchange/mod.ts";
import { jsonLimits } from "../json/mod.ts";
import type { ServiceOptions } from "../service_options.ts";
import { rpcErrorOf } from "./errors.ts";
import { Inflater } from "./inflater.ts";
import { protocolOf, unsupportedMethodOrVersion, unsupportedType } from "./protocols.ts";
import { type ReadOptions, RpcRequest } from "./request.ts";
import { throughRouter } from "./router.ts";
import { envelopeFormat } from "./stream_format.ts";
import { ConnectFormat, unaryErrorContent } from "./unary_format.ts";

/** The memory counted for reading a stream of requests. */
const REQUEST_STREAM_COST = 16 * 1024;

export interface ConnectOptions extends ServiceOptions {
  /** The unary methods that bypass Connect's router. Default: those that are declared `isDirect`. */
  readonly directPaths?: ReadonlySet<string>;
}

type Route = (request: RpcRequest) => Promise<Response>;

/** The routes of `options.methods`; other methods of their services get none. Throws if a method has no descriptor. */
export function connectRoutes(options: ConnectOptions): HttpApp {
  const readOptions: ReadOptions = { ...options, jsonLimits: jsonLimits(options), inflater: new Inflater() };
  const descriptors = new Map(options.descriptors.flatMap(({ methods }) => methods).map((rpc) => [pathOf(rpc), rpc]));
  const routes = new Hono<HttpEnvironment>();
  for (const method of options.methods) {
    const descriptor = descriptors.get(method.path);
    if (descriptor === undefined) throw new Error(`no descriptor for ${method.path}`);
    // The route is created at its first call, since most methods are never called over Connect.
    let route: Route | undefined;
    routes.all(method.path, ({ env }) => {
      return serve(env, descriptor, route ??= routeOf(method, descriptor, options), readOptions);
    });
  }
  return routes;
}

function serve(http: HttpRequest, rpc: DescMethod, route: Route, options: ReadOptions): Response | Promise<Response> {
  const protocol = protocolOf(http.headers.get("content-type"), rpc.methodKind !== "unary");
  const refusal = unsupportedMethodOrVersion(rpc, http);
  if (refusal !== undefined || protocol === undefined) return refusal ?? unsupportedType(rpc);
  return route(new RpcRequest(rpc, protocol, http, options));
}

function routeOf(method: Method, descriptor: DescMethod, options: ConnectOptions): Route {
  if (method.kind !== "unary") return streamRoute(method, descriptor, options.stopSignal);
  const isDirect = (options.directPaths ?? DIRECT_PATHS).has(method.path);
  const serveUnary = isDirect
    ? (request: RpcRequest) => serveDirect(request, method)
    : throughRouter(method, descriptor);
  return (request) =>
    serveUnary(request).catch((reason) => wholeResponse(request.http, unaryErrorContent(request, reason)));
}

async function serveDirect(request: RpcRequest, method: UnaryMethod): Promise<Response> {
  const { http } = request;
  const room = request.openRoom();
  const response = await request.readMessage(room)
    .then((message) => call(http, method, request.asProtobuf(message), room, request.context));
  return respond(http, method.path, response, new ConnectFormat(request));
}

/**
 * Streams bypass Connect's router, which keeps 56 KiB of generators per stream and passes every message through them
 * all.
 */
function streamRoute(method: StreamMethod, descriptor: DescMethod, stopSignal: AbortSignal): Route {
  /** The formats by content type and compression. Streams must use the same format object to share encodings. */
  const formats = new Map<string, StreamFormat>();
  return async (request) => {
    const { protocol, negotiated: { isResponseGzip, error }, context } = request;
    const name = `${protocol.contentType} ${isResponseGzip}`;
    const format = formats.get(name) ?? envelopeFormat(descriptor.output, protocol, isResponseGzip);
    formats.set(name, format);
    const options = { path: method.path, format, stopSignal };
    try {
      if (method.kind === "server_streaming") {
        const message = request.asProtobuf(await request.readMessage(request.openRoom()));
        return new StreamResponse(options, (stream) => void stream.call(method, message, context));
      }
      if (error !== undefined) throw error;
      return new StreamResponse(options, (stream) => {
        const reservation = new Reservation(request.http.budget);
        stream.keep(reservation);
        stream.hold(REQUEST_STREAM_COST);
        return forward(request, stream.call(method, undefined, context), reservation);
      });
    } catch (reason) {
      return wholeResponse(request.http, emptyStream(format, rpcErrorOf(reason)));
    }
  };
}

async function forward(request: RpcRequest, call: LocalStreamCall, reservation: Reservation): Promise<void> {
  try {
    await request.readMessages(reservation, async (message) => {
      if (!call.write(request.asProtobuf(message))) await call.writable();
    });
    call.halfClose();
  } catch (reason) {
    // Do not cancel a call that its handler has already ended, since its last responses may not be sent yet.
    if (!call.isClosed) call.cancel(rpcErrorOf(reason));
  }
}
