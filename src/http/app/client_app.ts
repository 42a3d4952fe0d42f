/** All routes of the client port. A request passes them from top to bottom. */

import type { DescService } from "@bufbuild/protobuf";
import type { Logger } from "../../io/log.ts";
import type { Method } from "../../transport/rpc/call/mod.ts";
import { createApp, GATEWAY_PATH, type HttpApp, KEYS_PATH } from "../exchange/mod.ts";
import {
  type Central,
  connectRoutes,
  type ConsoleOptions,
  consoleRoutes,
  gatewayRoutes,
  gatewayWebSocket,
  type KeysOptions,
  keysRoutes,
  serveOnce,
  type ServiceOptions,
  tunnel,
} from "../routes/mod.ts";
import type { AccessControl, AccessOptions } from "./access.ts";
import type { Availability } from "./availability.ts";
import { checkOrigin } from "./cors.ts";
import { checkTarget } from "./targets.ts";

/** The settings are plain data, so they can be sent to a front thread. */
export interface ClientAppSettings extends AccessOptions, Pick<ServiceOptions, "maxRequestSize" | "txnOperationsMax"> {
  /** `--enable-grpc-gateway` */
  readonly hasGateway: boolean;
  /** `--http-keys`. Default: off. */
  readonly keys?: KeysOptions;
  /** The paths of the unary methods that bypass the Connect library's router. See `ConnectOptions.directPaths`. */
  readonly directPaths?: ReadonlySet<string>;
}

export interface ClientAppParts {
  readonly central: Central;
  readonly log: Logger;
  readonly methods: readonly Method[];
  /** The descriptors of the services to which `methods` belong. */
  readonly descriptors: readonly DescService[];
  /** The web console at /console/. Default: none. */
  readonly console?: ConsoleOptions;
  /** Additional pages by path. They may also replace /health and /metrics. Default: none. */
  readonly pages?: Readonly<Record<string, Page>>;
}

/** The handler of an additional page. It gets the request's HTTP method. */
export type Page = (method: string) => Promise<Response>;

interface ClientAppOptions extends ClientAppSettings, ClientAppParts, Pick<ServiceOptions, "stopSignal"> {
  readonly access: AccessControl;
  readonly availability: Availability;
}

export function createClientApp(given: ClientAppOptions): HttpApp {
  const { access, availability, central, console, log } = given;
  const options = { ...given, checkHost: (host: string) => access.checkHost(host) };
  const rpcPaths = new Set(options.methods.map(({ path }) => path));
  const app = createApp();

  app.get("*", tunnel(app));
  // The console precedes the CORS middleware, because it has its own checks and allows no other origin.
  if (console !== undefined) app.use("/console/*", checkTarget).route("/", consoleRoutes({ ...options, ...console }));
  app.use(checkOrigin(access, rpcPaths, log));
  app.use(checkTarget);

  app.use(KEYS_PATH, availability.guard).route("/", keysRoutes(options));
  const once = serveOnce(central);
  for (const { typeName } of options.descriptors) app.use(`/${typeName}/*`, availability.guard, once);
  app.route("/", connectRoutes(options));
  if (options.hasGateway) app.get(`${GATEWAY_PATH}/*`, gatewayWebSocket(app)).route("/", gatewayRoutes(options));
  for (const [path, page] of Object.entries(options.pages ?? {})) app.all(path, ({ req }) => page(req.method));
  return app.route("/", central.pages);
}
