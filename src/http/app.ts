/** The HTTP side of the client port as one fetch function: access control, then Hono's routes. */

import { Hono } from "hono";
import type { DescService } from "@bufbuild/protobuf";
import type { MemoryBudget } from "../transport/admission/mod.ts";
import type { Clock } from "../io/clock.ts";
import type { Logger } from "../io/log.ts";
import { Code, type Method, RpcError } from "../transport/rpc/call/mod.ts";
import { connectErrorResponse, connectRoutes } from "./connect/mod.ts";
import { AccessControl, type AccessOptions, foreignOriginText, type RequestOrigin } from "./access.ts";
import { redirect, redirectToClean, textError } from "./responses.ts";
import type { Availability } from "./availability.ts";
import type { Central } from "./central.ts";
import { type ConsoleOptions, consoleRoutes } from "./console/mod.ts";
import { createGateway } from "./gateway/mod.ts";
import { createKeysHandler, isKeysTarget, KEYS_PATH, type KeysOptions } from "./keys/mod.ts";
import { respondOnce } from "./seen_requests.ts";

/** Path and query of an HTTP request; a longer one is rejected with 414. */
const HTTP_PATH_SIZE_MAX = 16 * 1024;

/** Facts about a request that a fetch Request cannot hold. */
export interface RequestInfo extends RequestOrigin {
  readonly httpVersion: "1.1" | "2";
  /** Path and query as the client sent them; a fetch Request normalizes both. */
  readonly rawPath: string;
  /** Memory held for the request counts here: the share of its connection. */
  readonly budget: MemoryBudget;
}

export interface HttpAppOptions extends AccessOptions {
  readonly central: Central;
  readonly clock: Clock;
  readonly log: Logger;
  readonly methods: readonly Method[];
  /** Descriptors of the services the methods belong to. */
  readonly descriptors: readonly DescService[];
  /** Largest request message: `--max-request-bytes` and half a MiB. */
  readonly maxRequestSize: number;
  /** `--max-txn-ops`, which the limits for JSON follow. */
  readonly txnOperationsMax?: number;
  /** `--enable-grpc-gateway` */
  readonly hasGateway: boolean;
  /** `--http-keys`. Default: off. */
  readonly keys?: KeysOptions;
  /** The page for people at /console/. Default: there is none. */
  readonly console?: ConsoleOptions;
  /** Further pages, and others in the place of /health and /metrics, by path. Default: none. */
  readonly pages?: Readonly<Record<string, Page>>;
  readonly availability: Availability;
  /** Aborted with an RpcError when the server stops; open streams end with that error. */
  readonly stopSignal: AbortSignal;
}

/** Responds to a request to a path of its own. */
export type Page = (method: string) => Promise<Response>;

export interface HttpApp {
  /** For responses that a transport makes itself. Without it, no page of another origin can read them. */
  readonly access?: AccessControl;
  /** Whether `fetch` would serve a request of this caller, and of the page at `origin`, rather than refuse it. */
  admits(caller: RequestOrigin, origin: string | null): boolean;
  fetch(request: Request, info: RequestInfo): Promise<Response>;
}

/** What Hono hands to each route. */
type Environment = { Bindings: RequestInfo };

export function createHttpApp(options: HttpAppOptions): HttpApp {
  const access = new AccessControl(options);
  const rpcPaths = new Set(options.methods.map(({ path }) => path));
  const gateway = options.hasGateway ? createGateway({ ...options, services: options.descriptors }) : undefined;
  const { central, console, log } = options;

  const keys = createKeysHandler({ ...options, access });

  // Routes are chosen by the path as it was sent, which a proxy's rules have seen. The URL has its dot segments resolved.
  const app = new Hono<Environment>({ getPath: (_request, given) => routeOf(given!.env!.rawPath) });

  if (console !== undefined) {
    // Only for a browser: programs that probe the root get etcd's 404.
    app.get("/", (context, next) => {
      const wantsPage = context.req.header("accept")?.includes("text/html") === true && console.isOn();
      return wantsPage ? new Response(null, { status: 302, headers: { location: "/console/" } }) : next();
    });
    app.all("/console", (context) => redirect(context.req.method, "/console/"));
    // Before the rules for others: it has its own, which are stricter, and shares nothing with other origins.
    app.route("/", consoleRoutes({ ...options, ...console, access }));
  }

  app.use(async (context, next) => {
    const { host, rawPath } = context.env;
    const origin = context.req.header("origin") ?? null;
    if (!access.allowsHost(context.env)) {
      log.warn("rejecting HTTP request to prevent DNS rebinding attacks", { host });
      context.res = textError(421, access.misdirectedText(host));
      return;
    }
    if (!access.allowsOrigin(origin, context.env)) {
      log.warn("rejecting cross-origin HTTP request", { origin, host });
      context.res = textError(403, foreignOriginText(origin!));
      return;
    }
    const { path, method } = context.req;
    const kind = path === KEYS_PATH ? "keys" : rpcPaths.has(path) ? "rpc" : "etcd";
    if (method === "OPTIONS") {
      context.res = new Response(null, { status: 200, headers: { "content-length": "0" } });
    } else if (rawPath.length > HTTP_PATH_SIZE_MAX) {
      context.res = textError(414, "414 URI Too Long");
    } else {
      const moved = kind === "keys" ? undefined : redirectToClean(method, rawPath);
      if (moved !== undefined) context.res = moved;
      else await (kind === "etcd" ? next() : options.availability.guard(context, next));
    }
    access.addHeaders(context.res.headers, context.req.raw.headers, kind);
  });

  app.all(KEYS_PATH, (context) => keys(context.req.raw, context.env));
  for (const [path, page] of Object.entries(options.pages ?? {})) {
    app.all(path, (context) => page(context.req.method));
  }
  if (gateway !== undefined) {
    app.all("/v3", (context) => redirect(context.req.method, "/v3/"));
    app.all("/v3/*", (context) => gateway.handle(context.req.path, context.req.raw, context.env));
  }
  const services = connectRoutes(
    { ...options, services: options.descriptors },
    (request, info, handle) =>
      respondOnce(request, (key) => central.claimRequest(key, info), () => handle(request, info)),
  );
  app.route("/", services);
  app.all("*", (context) => central.page(context.req.path, context.req.raw, context.env));
  app.onError((error) => {
    // A front could not ask the core thread: the client has left, or holds too much already.
    if (error instanceof RpcError && error.code !== Code.UNKNOWN) return connectErrorResponse(error);
    log.error("failed to respond to an HTTP request", { error });
    return textError(500, "Internal Server Error");
  });

  return {
    access,
    admits: (caller, origin) => access.allowsHost(caller) && access.allowsOrigin(origin, caller),
    fetch: async (request, info) => await app.fetch(request, info),
  };
}

/** The decoded path, with etcd's old name of the gateway replaced. A key is any bytes, so all keys have one route. */
function routeOf(rawPath: string): string {
  if (isKeysTarget(rawPath)) return KEYS_PATH;
  const pathname = rawPath.startsWith("/") ? rawPath.split("?", 1)[0] : "/";
  let path = pathname;
  try {
    path = decodeURIComponent(pathname);
  } catch {
    // The path cannot be decoded. No route matches it as it is.
  }
  return path.startsWith("/v3beta/") ? `/v3/${path.slice("/v3beta/".length)}` : path;
}
