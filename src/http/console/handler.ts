import type { DescService } from "@bufbuild/protobuf";
import { Hono } from "hono";
import type { Clock } from "../../io/clock.ts";
import { type Method, ownError } from "../../transport/rpc/call/mod.ts";
import { connectErrorResponse, connectRoutes, type HandlerInfo, type HandlerRequest } from "../connect/mod.ts";
import { type AccessControl, type RequestOrigin, unknownHost } from "../access.ts";
import { notFound, redirect, textError } from "../responses.ts";
import type { Central } from "../central.ts";
import { respondOnce } from "../seen_requests.ts";
import { CONSOLE_HEADERS, type ConsoleFiles, StaticFiles } from "./files.ts";
import { Sessions } from "./session.ts";

export interface ConsoleOptions {
  /** Whether there is a console at all: asked for each request. */
  readonly isOn: () => boolean;
  /** What its page may call. */
  readonly methods: readonly Method[];
  /** Loads the page, for the first request. */
  readonly files: () => Promise<ConsoleFiles>;
  /** The name of the cookie: of each cluster another one. */
  readonly cookie: string;
}

export interface ConsoleHandlerOptions extends ConsoleOptions {
  readonly clock: Clock;
  readonly descriptors: readonly DescService[];
  readonly maxRequestSize: number;
  readonly stopSignal: AbortSignal;
  readonly access: AccessControl;
  readonly central: Central;
}

interface RequestInfo extends RequestOrigin, HandlerInfo {
  /** Path and query as the client sent them. */
  readonly rawPath: string;
}

const CONSOLE_PATH = "/console/";
const API_PATH = "/console/api/";

/** Connect's content types, which a page of another origin cannot send without being asked for its origin first. */
const CONNECT_TYPE = /^application\/(?:connect\+)?(?:proto|json)(?:;|$)/;
/** By which a request could say on its own who asks. */
const CREDENTIALS = ["cookie", "authorization", "token"];

/** Everything below /console/. See mod.ts for its rules. */
export function consoleRoutes(options: ConsoleHandlerOptions): Hono<{ Bindings: RequestInfo }> {
  const { isOn, access, central } = options;
  const files = new StaticFiles(options.files), sessions = new Sessions(options);
  const services = connectRoutes({ ...options, services: options.descriptors }, (request, info, handle) => {
    if (request.method !== "POST" || !CONNECT_TYPE.test(request.headers.get("content-type") ?? "")) {
      return connectErrorResponse(NO_CONNECT);
    }
    const claim = (key: string): Promise<boolean> => central.claimRequest(key, info);
    return respondOnce(request, claim, () => handle(withToken(request, sessions.tokenOf(request)), info));
  });

  const routes = new Hono<{ Bindings: RequestInfo }>();
  routes.use(`${CONSOLE_PATH}*`, async (context, next) => {
    const { req, env } = context;
    if (!isOn()) context.res = textError(404, "keelson: the console is off here (--console)");
    else if (!access.isKnownHost(env.host)) context.res = textError(421, unknownHost(env.host).message);
    else if (req.path.startsWith(API_PATH) && !isFromOwnPage(req.raw.headers.get("origin"), env)) {
      context.res = connectErrorResponse(FOREIGN_PAGE);
    } else await next();
    for (const [name, value] of Object.entries(CONSOLE_HEADERS)) context.res.headers.set(name, value);
  });
  routes.all(`${API_PATH}session`, ({ req, env }) => sessions.respond(req.raw, env));
  routes.route(API_PATH, services);
  routes.all(`${CONSOLE_PATH}*`, ({ req: { path, raw }, env }) => {
    if (path.startsWith(API_PATH)) return notFound();
    const name = path.slice(CONSOLE_PATH.length);
    // "/console/keys?key=a", as people write it: the page keeps its place behind the #.
    if (/^[a-z]+$/.test(name)) return redirect(raw.method, `${CONSOLE_PATH}#/${name}${env.rawPath.slice(path.length)}`);
    return files.respond(name, raw);
  });
  return routes;
}

/** The request with the session's token in place of its own credentials. */
function withToken(request: HandlerRequest, token: string | undefined): HandlerRequest {
  const headers = new Headers(request.headers);
  for (const name of CREDENTIALS) headers.delete(name);
  if (token !== undefined) headers.set("token", token);
  const { method, url, body, chunks, signal } = request;
  return { method, url, headers, body, chunks, signal };
}

const FOREIGN_PAGE = ownError("CONSOLE_FOREIGN_ORIGIN");
const NO_CONNECT = ownError("INVALID_REQUEST", { detail: "only Connect's POST requests are served here" });

/** Where the connection is not encrypted, a proxy in front of this server may be what browsers speak TLS to. */
function isFromOwnPage(origin: string | null, { host, isSecure }: RequestInfo): boolean {
  const own = origin?.toLowerCase();
  return own === `https://${host.toLowerCase()}` || !isSecure && own === `http://${host.toLowerCase()}`;
}
