import { readFileSync } from "node:fs";
import { Client } from "../../client/mod.ts";
import { GrpcTransport, type TlsOptions } from "../../client/grpc/mod.ts";
import { systemCas, verifyServer } from "../../transport/tls/mod.ts";
import type { RegistrySettings } from "../mod.ts";

/** Creates a client of the discovery service. If a TLS file cannot be read, throws an Error that names it. */
export function registryClient(settings: RegistrySettings): Client {
  const { endpoints, keepaliveMs: intervalMs, keepaliveTimeoutMs: timeoutMs, dialTimeoutMs, user, password } = settings;
  const tls = settings.hasTls ? tlsOf(settings) : undefined;
  const transports = endpoints.map((endpoint) =>
    new GrpcTransport(endpoint, { tls, pings: { intervalMs, timeoutMs } })
  );
  return new Client(transports, { connectTimeoutMs: dialTimeoutMs, ...user === "" ? {} : { user, password } });
}

function tlsOf({ certificateFile, keyFile, caFile, skipsVerification }: RegistrySettings): TlsOptions {
  if ((certificateFile === "") !== (keyFile === "")) {
    throw new Error(`KeyFile and CertFile must both be present[key: ${keyFile}, cert: ${certificateFile}]`);
  }
  const textOf = (path: string) => path === "" ? undefined : readFileSync(path, "utf8");
  const ca = textOf(caFile) ?? systemCas().join("\n");
  return {
    ca,
    verify: (certificates, host) => verifyServer(ca, certificates, host),
    cert: textOf(certificateFile),
    key: textOf(keyFile),
    skipsVerification,
  };
}
