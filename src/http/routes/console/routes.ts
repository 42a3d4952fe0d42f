import { Hono } from "hono";
import { copyOfText } from "../../../base/bytes.ts";
import { accepts, withoutParameters } from "../../../base/text/header_values.ts";
import { type Method, ownError, type RpcError } from "../../../transport/rpc/call/mod.ts";
import {
  type HttpApp,
  type HttpEnvironment,
  type HttpRequest,
  notFound,
  redirect,
  textError,
} from "../../exchange/mod.ts";
import type { Central } from "../central/mod.ts";
import { connectErrorResponse, connectRoutes, serveOnce } from "../connect/mod.ts";
import type { ServiceOptions } from "../service_options.ts";
import { CONSOLE_FIELDS, type ConsoleFiles, StaticFiles } from "./files.ts";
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

interface ConsoleRouteOptions extends ConsoleOptions, ServiceOptions {
  readonly central: Central;
  /** The error for a host that is not certain to name this server. */
  readonly checkHost: (host: string) => RpcError | undefined;
}

const CONSOLE_PATH = "/console/";
const API_PATH = "/console/api/";

/** Connect's content types, which a page of another origin cannot send without being asked for its origin first. */
const CONNECT_TYPE = /^application\/(?:connect\+)?(?:proto|json)$/;
/** By which a request could say on its own who asks. */
const CREDENTIALS = ["cookie", "authorization", "token"];

/** Everything below /console/. See mod.ts for its rules. */
export function consoleRoutes(options: ConsoleRouteOptions): HttpApp {
  const { isOn, checkHost } = options;
  const files = new StaticFiles(options.files), sessions = new Sessions(options);
  const paths = new Set(options.methods.map(({ path }) => API_PATH + path.slice(1)));
  const routes = new Hono<HttpEnvironment>();
  // Only for a browser: programs that probe the root get etcd's 404.
  routes.get("/", async ({ env }, next) => {
    const wantsPage = accepts(env.headers.get("accept"), "text/html") && isOn();
    return wantsPage ? new Response(null, { status: 302, headers: { location: CONSOLE_PATH } }) : await next();
  });
  routes.all("/console", ({ req }) => redirect(req.method, CONSOLE_PATH));
  routes.use(`${CONSOLE_PATH}*`, async ({ env: request }, next) => {
    request.responseFields = CONSOLE_FIELDS;
    if (!isOn()) return textError(404, "keelson: the console is off here (--console)");
    const unknownHost = checkHost(request.host);
    if (unknownHost !== undefined) return textError(421, unknownHost.message);
    if (request.path.startsWith(API_PATH) && !isFromOwnPage(request)) {
      return connectErrorResponse(request, FOREIGN_PAGE);
    }
    return await next();
  });
  routes.all(`${API_PATH}session`, ({ env }) => sessions.respond(env));
  routes.use(`${API_PATH}*`, async ({ env: request }, next) => {
    const { method, path, headers } = request, token = sessions.tokenOf(request);
    if (!paths.has(path)) return notFound();
    if (method !== "POST" || !CONNECT_TYPE.test(withoutParameters(headers.get("content-type")))) {
      return connectErrorResponse(request, NO_CONNECT);
    }
    // The session's token takes the place of the request's own credentials.
    for (const name of CREDENTIALS) headers.delete(name);
    if (token !== undefined) headers.set("token", copyOfText(token));
    return await next();
  }, serveOnce(options.central));
  routes.route(API_PATH, connectRoutes(options));
  routes.all(`${CONSOLE_PATH}*`, ({ req: { path, raw }, env }) => {
    const name = path.slice(CONSOLE_PATH.length);
    // "/console/keys?key=a", as people write it: the page keeps its place behind the #.
    if (!/^[a-z]+$/.test(name)) return files.respond(name, raw);
    return redirect(raw.method, `${CONSOLE_PATH}#/${name}${env.target.slice(env.sentPath.length)}`);
  });
  return routes;
}

const FOREIGN_PAGE = ownError("CONSOLE_FOREIGN_ORIGIN");
const NO_CONNECT = ownError("INVALID_REQUEST", { detail: "only Connect's POST requests are served here" });

/** Where the connection is not encrypted, a proxy in front of this server may be what browsers speak TLS to. */
function isFromOwnPage({ headers, host, isSecure }: HttpRequest): boolean {
  const own = headers.get("origin")?.toLowerCase();
  return own === `https://${host.toLowerCase()}` || !isSecure && own === `http://${host.toLowerCase()}`;
}
