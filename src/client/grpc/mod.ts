/**
 * The client over gRPC: for Keelson and for plain etcd, in Bun, Node and Deno.
 *
 * Read in this order: target, socket, header_block, frames, stream, connection, transport.
 */

import { CLIENT_CONNECT_MS } from "../../base/limits.ts";
import type { ClientOptions } from "../caller.ts";
import { Client, CONNECT_OPTIONS, separateLogin } from "../mod.ts";
import type { TlsOptions } from "./target.ts";
import { type GrpcOptions, GrpcTransport } from "./transport.ts";

const isPem = (given: unknown): boolean => !given || String(given).includes("-----BEGIN ");

const OPTIONS = CONNECT_OPTIONS.with({
  tls: [
    "{ ca, cert, key } with PEM text, not paths, and with cert and key together",
    (given) => {
      const { ca, cert, key, ...rest } = given as TlsOptions;
      return [ca, cert, key].every(isPem) && !cert === !key && typeof given !== "string" &&
        !Object.keys(rest).some((name) =>
          /^(?:ca|cert|key)_?(?:file|path|cert)$|^servername$/i.test(name) && name !== "serverName"
        );
    },
  ],
}, { ssl: "did you mean tls?" });

/**
 * From `keelson/grpc`: a client over gRPC, for Keelson and etcd. An endpoint is "host:port", or a URL of scheme http,
 * https, unix or unixs. It connects with the first request.
 */
export function connect(endpoints: string | readonly string[], options: ClientOptions & GrpcOptions = {}): Client {
  OPTIONS.check(options);
  const [list, settings] = separateLogin(endpoints, options);
  return new Client(openTransports(list, { ...options, isCancelable: true }, true), settings);
}

/** Throws an EtcdError for an invalid endpoint. */
export function openTransports(
  endpoints: readonly string[],
  options: GrpcOptions,
  addsAdvice: boolean = false,
): GrpcTransport[] {
  // With 0, the client makes one attempt and does not retry. That attempt still has the usual timeout.
  const connectTimeoutMs = options.connectTimeoutMs || CLIENT_CONNECT_MS;
  return endpoints.map((endpoint) => new GrpcTransport(endpoint, { ...options, connectTimeoutMs }, addsAdvice));
}

export { type Target, targetOf, type TlsOptions } from "./target.ts";
export { type GrpcOptions, GrpcTransport };
