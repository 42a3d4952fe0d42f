/** Mounts each route of the gateway on Hono. */

import type { DescMethod } from "@bufbuild/protobuf";
import { Hono } from "hono";
import { GATEWAY_ROUTES } from "../../../gen/gateway_routes.ts";
import { Reservation } from "../../../transport/admission/mod.ts";
import {
  Code,
  type Method,
  OUT_OF_TIME,
  pathOf,
  RpcError,
  type StreamMethod,
  type UnaryMethod,
} from "../../../transport/rpc/call/mod.ts";
import { call, type CallContext, RequestRoom, respond, StreamResponse } from "../../call/mod.ts";
import {
  GATEWAY_PATH,
  type HttpApp,
  type HttpEnvironment,
  type HttpRequest,
  redirect,
  wholeResponse,
} from "../../exchange/mod.ts";
import { jsonLimits } from "../json/mod.ts";
import type { ServiceOptions } from "../service_options.ts";
import { gatewayErrorContent, METHOD_NOT_ALLOWED, NOT_FOUND } from "./errors.ts";
import { gatewayContext } from "./metadata.ts";
import { forwardMessages, type MessageType, readMessage } from "./request.ts";
import { lineFormat } from "./stream_format.ts";
import { jsonFormat } from "./unary_format.ts";

/** The User-Agent of Patroni before 4.0.6, which stays with a member that responds with 503. */
const OLD_PATRONI = /^Patroni\/(?:[0-3]\.|4\.0\.[0-5] )/;

type Route = (request: HttpRequest, context: CallContext) => Promise<Response>;

/**
 * Creates the gateway's routes. Throws if a method has no descriptor. A path whose method is not among `methods` is
 * rejected with UNIMPLEMENTED.
 */
export function gatewayRoutes(options: ServiceOptions): HttpApp {
  const descriptors = new Map(options.descriptors.flatMap(({ methods }) => methods).map((rpc) => [pathOf(rpc), rpc]));
  const methods = new Map(options.methods.map((method) => [method.path, method]));
  const routes = new Hono<HttpEnvironment>();
  for (const [path, target] of Object.entries(GATEWAY_ROUTES)) {
    const method = methods.get(target);
    const descriptor = descriptors.get(target);
    if (method !== undefined && descriptor === undefined) throw new Error(`no descriptor for ${target}`);
    const route = method && routeOf(method, descriptor!, options);
    routes.all(path, ({ env }) => sendPatroniAway(env) ?? serve(env, route));
  }
  routes.all(GATEWAY_PATH, ({ req }) => redirect(req.method, `${GATEWAY_PATH}/`));
  routes.all(`${GATEWAY_PATH}/*`, ({ env }) => wholeResponse(env, gatewayErrorContent(NOT_FOUND)));
  return routes;
}

/**
 * Redirects an old Patroni to the same URL while this member turns clients away. If Patroni knows three members, it
 * allows no redirect, counts this one as a failed connection, and tries the next member. With one URL it follows the
 * redirect on a new connection, which a load balancer gives to another member. Nothing has been proposed, so both are
 * safe. The member list is still served, because Patroni finds the other members with it.
 */
function sendPatroniAway({ outlet, headers, method, path }: HttpRequest): Response | undefined {
  if (!outlet.isTurningAway?.() || !OLD_PATRONI.test(headers.get("user-agent") ?? "")) return undefined;
  outlet.retireConnection();
  return path.endsWith("/member/list") ? undefined : redirect(method, path);
}

async function serve(request: HttpRequest, route: Route | undefined): Promise<Response> {
  try {
    if (request.method !== "POST") throw METHOD_NOT_ALLOWED;
    if (route === undefined) throw new RpcError(Code.UNIMPLEMENTED, `unknown method for ${request.path}`);
    const context = gatewayContext(request.headers);
    // Timers cannot measure less than 1 ms, so a shorter timeout counts as expired.
    if (context.timeoutMs < 1) throw OUT_OF_TIME;
    return await route(request, context);
  } catch (reason) {
    return wholeResponse(request, gatewayErrorContent(reason));
  }
}

function routeOf(method: Method, descriptor: DescMethod, options: ServiceOptions): Route {
  const type: MessageType = {
    descriptor: descriptor.input,
    maxRequestSize: options.maxRequestSize,
    ...jsonLimits(options),
    checkCaller: async (metadata, request) => await options.central.checkCaller?.(method.path, metadata, request),
  };
  return method.kind === "unary"
    ? unaryRoute(method, descriptor, type)
    : streamRoute(method, descriptor, type, options.stopSignal);
}

function unaryRoute(method: UnaryMethod, { output }: DescMethod, type: MessageType): Route {
  const format = jsonFormat(output);
  return async (request, context) => {
    const room = new RequestRoom(request, type.sizeMax);
    const response = await readMessage(request, context.metadata, room, type).then((message) =>
      call(request, method, message, room, context)
    );
    return respond(request, method.path, response, format);
  };
}

function streamRoute(method: StreamMethod, { output }: DescMethod, type: MessageType, stopSignal: AbortSignal): Route {
  const format = lineFormat(output);
  return async (request, context) => {
    const options = { path: method.path, format, stopSignal };
    if (method.kind === "server_streaming") {
      const message = await readMessage(request, context.metadata, new RequestRoom(request, type.sizeMax), type);
      return new StreamResponse(options, (stream) => void stream.call(method, message, context));
    }
    return new StreamResponse(options, (stream) => {
      const call = stream.call(method, undefined, context);
      const reservation = new Reservation(request.budget);
      stream.keep(reservation);
      void forwardMessages(request, call, reservation, type);
    });
  };
}
