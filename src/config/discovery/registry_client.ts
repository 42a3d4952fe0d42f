import { Client } from "../../client/mod.ts";
import { GrpcTransport } from "../../client/grpc/mod.ts";
import type { Logger } from "../../io/log.ts";
import { systemCas, watchClientFiles } from "../../transport/tls/mod.ts";
import type { RegistrySettings } from "../mod.ts";

/** Creates a client of the discovery service. If a TLS file cannot be read, throws an Error that names it. */
export function registryClient(settings: RegistrySettings, log: Pick<Logger, "warn">): Client {
  const { endpoints, keepaliveMs: intervalMs, keepaliveTimeoutMs: timeoutMs, dialTimeoutMs, user, password } = settings;
  const files = settings.hasTls ? watchClientFiles(settings, log, systemCas().join("\n")) : undefined;
  const tls = files && Object.assign(files, { skipsVerification: settings.skipsVerification });
  const transports = endpoints.map((endpoint) =>
    new GrpcTransport(endpoint, { tls, pings: { intervalMs, timeoutMs } })
  );
  return new Client(transports, { connectTimeoutMs: dialTimeoutMs, ...user === "" ? {} : { user, password } });
}
