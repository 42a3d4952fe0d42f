import { EtcdError } from "../error.ts";

/** Certificates and keys are PEM text, not paths. */
export interface TlsOptions {
  /** The CA bundle that verifies the server's certificate. Default: the runtime's. */
  readonly ca?: string;
  /** A client certificate, for mTLS. It needs `key`. */
  readonly cert?: string;
  readonly key?: string;
  /** The name that the server's certificate must hold, if not the endpoint's. */
  readonly serverName?: string;
  /** Accepts any certificate: for tests only. */
  readonly skipsVerification?: boolean;
  /**
   * @internal Verifies a chain (DER, the leaf first) that the runtime has refused for `host`, or that has a SHA-1
   * signature, and throws to refuse it. Used on Bun only.
   */
  verify?(certificates: readonly Uint8Array[], host: string): void | Promise<void>;
}

const DEFAULT_PORT = 2379;

/** A parsed endpoint. */
export interface Target {
  readonly host: string;
  readonly port: number;
  /** The path, if the endpoint is a Unix socket. */
  readonly path?: string;
  /** The value of HTTP/2's `:authority` header. */
  readonly authority: string;
  /** Undefined for a connection without TLS. */
  readonly tls: TlsOptions | undefined;
}

const UNIX = /^(unixs?):(?:\/\/)?(.+)$/s;
/** As in Go's client, a URL's user, path and query are ignored. */
const HTTP = /^(https?):\/\/(?:[^/?#]*@)?([^/?#]*)/i;
const HOST_AND_PORT = /^(?:\[([^\]]+)\]|([^:/[\]\s]*))(?::(\d+))?\/?$/;

/**
 * Takes what etcd's client takes: "host:port", ":port", http:// and https:// URLs, and "unix:path" or "unixs:path" with
 * or without "//". Unless the scheme is http, https or unixs, TLS is used if there are settings for it. Throws an
 * EtcdError.
 */
export function targetOf(endpoint: string, tls: TlsOptions | undefined): Target {
  const [, name, address = endpoint] = UNIX.exec(endpoint) ?? HTTP.exec(endpoint) ?? [];
  const scheme = name?.toLowerCase();
  const secured = scheme === "http" ? undefined : scheme === "https" || scheme === "unixs" ? tls ?? {} : tls;
  if (scheme?.startsWith("unix")) {
    // "@" stands for Linux's abstract namespace.
    return { host: "", port: 0, path: address.replace(/^@/, "\0"), authority: "localhost", tls: secured };
  }
  const match = address === "" ? null : HOST_AND_PORT.exec(address);
  if (match === null || Number(match[3] ?? 0) > 65_535) {
    throw new EtcdError(
      "INVALID_ARGUMENT",
      `${JSON.stringify(endpoint)} is not an endpoint: use host:port, or a URL like http://host:port or unix:///path`,
    );
  }
  // A URL escapes the "%" before an IPv6 zone.
  const host = match[1]?.replace("%25", "%") ?? (match[2] || "localhost");
  // The default port is the scheme's for a URL, and 2379 for a bare host.
  const port = Number(match[3] ?? (scheme === undefined ? DEFAULT_PORT : scheme === "https" ? 443 : 80));
  return { host, port, authority: `${match[1] === undefined ? host : `[${host}]`}:${port}`, tls: secured };
}
