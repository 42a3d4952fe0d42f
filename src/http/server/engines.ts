/** Connects the HTTP/1.1 or HTTP/2 server to the app that serves its requests. */

import type { Clock } from "../../io/clock.ts";
import type { Budget } from "../../transport/admission/mod.ts";
import { CLIENT_RULES, Http1Server } from "../../transport/http1/mod.ts";
import type { OnExchange } from "../../transport/rpc/http2/mod.ts";
import { type HttpApp, type HttpRequest, requestOfHttp1, requestOfHttp2, serveRequest } from "../exchange/mod.ts";

export type AppOf = (request: HttpRequest) => HttpApp;

export function createHttp1Server(appOf: AppOf, budget: Budget, clock: Clock): Http1Server {
  return new Http1Server({
    clock,
    budget,
    rules: CLIENT_RULES,
    handler: (exchange, share) => serve(appOf, requestOfHttp1(exchange, share!, clock)),
  });
}

/** Returns the handler for HTTP/2 requests other than native gRPC. */
export function http2Handler(appOf: AppOf, clock: Clock): OnExchange {
  return (exchange, share) => serve(appOf, requestOfHttp2(exchange, share, clock));
}

function serve(appOf: AppOf, request: HttpRequest): void {
  void serveRequest(appOf(request), request);
}
