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
import { connectErrorResponse, connectRoutes, serveOnce } from "../connect/mod.ts";
import type { ServiceOptions } from "../service_options.ts";
import { CONSOLE_FIELDS, type ConsoleFiles, StaticFiles } from "./files.ts";
import { Sessions } from "./session.ts";

export interface ConsoleOptions {
  /** Whether the console is enabled. It is evaluated for each request. */
  readonly isOn: () => boolean;
  /** The methods that the console may call. */
  readonly methods: readonly Method[];
  /** Loads the console's files. It is called at the first request. */
  readonly files: () => Promise<ConsoleFiles>;
  /** The name of the session cookie, which differs for each cluster. */
  readonly cookie: string;
}

interface ConsoleRouteOptions extends ConsoleOptions, ServiceOptions {
  /** Returns an error unless `host` is known to be a name of this server. */
  readonly checkHost: (host: string) => RpcError | undefined;
}

const CONSOLE_PATH = "/console/";
const API_PATH = "/console/api/";

/** Connect's content types. A page of another origin cannot send them without a CORS preflight. */
const CONNECT_TYPE = /^application\/(?:connect\+)?(?:proto|json)$/;
/** The headers in which a request could carry its own credentials. */
const CREDENTIALS = ["cookie", "authorization", "token"];

/** Everything below /console/. See mod.ts for its rules. */
export function consoleRoutes(options: ConsoleRouteOptions): HttpApp {
  const { isOn, checkHost } = options;
  const files = new StaticFiles(options.files);
  const sessions = new Sessions(options);
  const paths = new Set(options.methods.map(({ path }) => API_PATH + path.slice(1)));
  const routes = new Hono<HttpEnvironment>();
  // Only browsers are redirected to the console. Programs that probe the root get etcd's 404.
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
    const { method, path, headers } = request;
    const token = sessions.tokenOf(request);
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
    // A typed URL such as "/console/keys?key=a" is redirected, because the console keeps its route in the fragment.
    if (!/^[a-z]+$/.test(name)) return files.respond(name, raw);
    return redirect(raw.method, `${CONSOLE_PATH}#/${name}${env.target.slice(env.sentPath.length)}`);
  });
  return routes;
}

const FOREIGN_PAGE = ownError("CONSOLE_FOREIGN_ORIGIN");
const NO_CONNECT = ownError("INVALID_REQUEST", { detail: "only Connect's POST requests are served here" });

/** Whether Origin matches Host. A cleartext request may have an https origin, since a proxy may have terminated TLS. */
function isFromOwnPage({ headers, host, isSecure }: HttpRequest): boolean {
  const own = headers.get("origin")?.toLowerCase();
  return own === `https://${host.toLowerCase()}` || !isSecure && own === `http://${host.toLowerCase()}`;
}
