/**
 * Who may call from where: `--cors`, `--host-whitelist`, and the headers that pages may send and read.
 *
 * A browser sends what any page asks it to, also to a server that only its own machine can reach. Keeping the response from
 * that page, as CORS does, comes too late for a request that writes. So a page must be known before it is served:
 *
 * - by its `Origin`, which a browser adds to every request that could write, and programs do not send;
 * - by the `Host` it calls: a page can let a name of its own stand for 127.0.0.1, and then calls its own origin, as far as
 *   the browser can tell (DNS rebinding, CVE-2018-5702). Only browsers are held to this by default: health checks, sidecars
 *   and local reverse proxies call over loopback by any name.
 */

import { isIP } from "node:net";
import { cors } from "@connectrpc/connect";
import { exposeRetryAfter, goQuoted } from "./gateway/mod.ts";
import { utf8 } from "../base/bytes.ts";
import { isLoopbackHost } from "../base/addresses.ts";
import { hostOfPeer } from "../io/net.ts";
import { ownError, type RpcError } from "../transport/rpc/call/mod.ts";

/** etcd sends these on every HTTP response. */
const ETCD_METHODS = "POST, GET, OPTIONS, PUT, DELETE";
const ETCD_HEADERS = "accept, content-type, authorization";

/**
 * Header fields that pages may send to, and read from, Connect and gRPC-Web, besides those that etcd allows everywhere.
 */
const RPC_HEADERS = [
  ...ETCD_HEADERS.split(", "),
  ...cors.allowedHeaders.map((name) => name.toLowerCase()),
  "token",
  "hasleader",
  "keelson-maintenance",
  "client-api-version",
  "idempotency-key",
].filter((name, index, names) => names.indexOf(name) === index).join(", ");
const RPC_EXPOSED_HEADERS = [...cors.exposedHeaders, "retry-after"].map((name) => name.toLowerCase()).join(", ");

/** The same for keys over plain HTTP. `EventSource` sends the last two. */
const KEYS_HEADERS = `${ETCD_HEADERS}, if-match, if-none-match, last-event-id, cache-control`;
const KEYS_EXPOSED_HEADERS = "etag, retry-after";

const PAGE_HEADERS = {
  rpc: { allowed: RPC_HEADERS, exposed: RPC_EXPOSED_HEADERS },
  keys: { allowed: KEYS_HEADERS, exposed: KEYS_EXPOSED_HEADERS },
};

/** Connect and gRPC-Web, keys over plain HTTP, or a path that etcd serves too. */
export type RouteKind = keyof typeof PAGE_HEADERS | "etcd";

/**
 * Header fields that tracing libraries add to every request of a page: those of W3C Trace Context and OpenTelemetry's other
 * propagators, Sentry, Datadog, New Relic, Elastic and Application Insights.
 */
const TRACING_HEADER = new RegExp(
  "^(?:traceparent|tracestate|baggage|b3|uber-trace-id|x-amzn-trace-id|x-cloud-trace-context|sentry-trace|newrelic|" +
    "elastic-apm-traceparent|request-id|request-context|x-request-id|(?:x-b3|uberctx|ot-tracer|ot-baggage|x-datadog)-[\\w-]+)$",
);

/** Seconds for which a browser remembers the response to its preflight request. Browsers cap it at 2 h or less. */
const PREFLIGHT_SECONDS = "7200";

/** In both lists: only what follows from this server's own names. */
const OWN = "own";
const ALL = "*";
/** In the list of origins: every page that is served from loopback, on any port. */
const LOCALHOST = "localhost";
const LOCAL_ORIGIN = /^https?:\/\/(?:(?:[\w-]+\.)*localhost|127(?:\.\d{1,3}){3}|\[::1\])(?::\d+)?$/i;

export interface AccessOptions {
  /** Origins whose pages may call beside the server's own; with "*": all. */
  readonly cors: readonly string[];
  /**
   * Host names that requests in cleartext may name; with "*": all. "own": any name, except that a browser on
   * loopback may name only addresses, "localhost" and `ownHosts`.
   */
  readonly hostWhitelist: readonly string[];
  /** Names by which this server is advertised, and the machine's own. */
  readonly ownHosts: readonly string[];
}

/** The properties of a request that decide whether it is served. */
export interface RequestOrigin {
  /** The Host header or :authority; empty where there is none, as no browser sends it. */
  readonly host: string;
  /** As `Call.peer`. */
  readonly peer: string;
  /** Whether the connection is encrypted, whatever the request says. */
  readonly isSecure: boolean;
  /** As `isFromBrowser`. */
  readonly isBrowser: boolean;
}

/**
 * Whether a browser may have sent a request with these headers. A page cannot remove Origin from a request that writes.
 * On a GET it can suppress Referer and, in some browsers, replace User-Agent, but Accept-Language stays. Node's fetch sends
 * that too, together with a lone Sec-Fetch-Mode, which no page can produce.
 */
export function isFromBrowser(header: (name: string) => unknown): boolean {
  const has = (name: string): boolean => (header(name) ?? undefined) !== undefined;
  return has("origin") || has("referer") || has("sec-fetch-site") ||
    String(header("user-agent")).startsWith("Mozilla/") || (has("accept-language") && !has("sec-fetch-mode"));
}

export class AccessControl {
  /** Those that `--cors` names one by one. */
  readonly #origins: ReadonlySet<string>;
  readonly #allowsAllOrigins: boolean;
  readonly #allowsLocalOrigins: boolean;
  /** Those that `--host-whitelist` names one by one, in lower case. */
  readonly #hosts: ReadonlySet<string>;
  readonly #allowsAllHosts: boolean;
  readonly #hasOwnHosts: boolean;
  readonly #ownHosts: ReadonlySet<string>;

  constructor({ cors, hostWhitelist, ownHosts }: AccessOptions) {
    this.#origins = new Set(cors.filter((origin) => ![OWN, ALL, LOCALHOST].includes(origin)).map(canonicalOrigin));
    this.#allowsAllOrigins = cors.includes(ALL);
    this.#allowsLocalOrigins = cors.includes(LOCALHOST);
    this.#hosts = new Set(
      hostWhitelist.filter((name) => name !== OWN && name !== ALL).map((name) => name.toLowerCase()),
    );
    this.#allowsAllHosts = hostWhitelist.includes(ALL);
    this.#hasOwnHosts = hostWhitelist.length === 0 || hostWhitelist.includes(OWN);
    this.#ownHosts = new Set(["localhost", ...ownHosts.map((name) => name.toLowerCase())]);
  }

  /** Whether the name by which `caller` found this server may be one of its names. */
  allowsHost({ host, peer, isSecure, isBrowser }: RequestOrigin): boolean {
    if (isSecure || this.#allowsAllHosts || this.#isListedHost(host)) return true;
    const mayBeRebound = isBrowser && host !== "" && isLoopbackHost(hostOfPeer(peer) ?? "");
    return this.#hasOwnHosts && (!mayBeRebound || this.#isOwnHost(host));
  }

  /** The text with which etcd refuses a host. The list it proposes allows what is allowed now, too. */
  misdirectedText(hostHeader: string): string {
    const host = goQuoted(utf8((this.#hasOwnHosts ? `${OWN},` : "") + hostNameOf(hostHeader)));
    return `
etcd received your request, but the Host header was unrecognized.

To fix this, choose one of the following options:
- Enable TLS, then any HTTPS request will be allowed.
- Add the hostname you want to use to the whitelist in settings.
  - e.g. etcd --host-whitelist ${host}

This requirement has been added to help prevent "DNS Rebinding" attacks (CVE-2018-5702).
`;
  }

  /** Whether a page at `origin` may call; null if no page sends the request. */
  allowsOrigin(origin: string | null, { host, isSecure }: Pick<RequestOrigin, "host" | "isSecure">): boolean {
    if (origin === null || this.#allowsAllOrigins || this.#origins.has(canonicalOrigin(origin))) return true;
    if (this.#allowsLocalOrigins && LOCAL_ORIGIN.test(origin)) return true;
    // A proxy may have ended TLS, so this connection does not tell which scheme the browser called. An http:// page is therefore
    // not accepted: anyone on the visitor's network can forge one, and it could then call the https:// site.
    if (this.#isListedHost(host) && origin.toLowerCase() === canonicalOrigin(`https://${host}`)) return true;
    // A page under a foreign name of this server does not count as the server's own, whatever the address.
    return origin.toLowerCase() === `${isSecure ? "https" : "http"}://${host.toLowerCase()}` && this.#isOwnHost(host);
  }

  /** Adds the CORS headers to the response to a request whose origin is allowed. */
  addHeaders(response: Headers, request: Pick<Headers, "get">, kind: RouteKind): void {
    const origin = request.get("origin");
    if (origin === null && !this.#allowsAllOrigins) return;
    // Such a page acts with its visitor's cookies and certificates, so a pattern is not enough.
    const isNamed = origin !== null && this.#origins.has(canonicalOrigin(origin));
    const isEchoed = isNamed || !this.#allowsAllOrigins;
    const tracing = (request.get("access-control-request-headers") ?? "").toLowerCase().split(/\s*,\s*/)
      .filter((name) => TRACING_HEADER.test(name));
    const allowed = kind === "etcd" ? ETCD_HEADERS : PAGE_HEADERS[kind].allowed;
    response.set("access-control-allow-methods", ETCD_METHODS);
    response.set("access-control-allow-origin", isEchoed ? origin! : ALL);
    response.set("access-control-allow-headers", [allowed, ...tracing].join(", "));
    if (isNamed) response.set("access-control-allow-credentials", "true");
    if (isEchoed) response.append("vary", "origin");
    if (kind === "etcd") return exposeRetryAfter(response);
    response.set("access-control-expose-headers", PAGE_HEADERS[kind].exposed);
    response.set("access-control-max-age", PREFLIGHT_SECONDS);
  }

  /** Whether a Host header names this server for certain: "*" in the list does not help. */
  isKnownHost(host: string): boolean {
    return this.#isOwnHost(host) || this.#isListedHost(host);
  }

  #isListedHost(host: string): boolean {
    return this.#hosts.has(hostNameOf(host).toLowerCase());
  }

  #isOwnHost(host: string): boolean {
    const name = hostNameOf(host).replace(/^\[(.*)\]$/, "$1").toLowerCase();
    return isIP(name) !== 0 || this.#ownHosts.has(name);
  }
}

export function foreignOriginText(origin: string): string {
  const name = goQuoted(utf8(origin));
  return `cross-origin requests from ${name} are not allowed; to allow them, start the server with --cors ${name}`;
}

export function unknownHost(host: string): RpcError {
  return ownError("UNKNOWN_HOST", { detail: JSON.stringify(host.slice(0, 255)) });
}

/** Removes the port if it is the scheme's default: browsers leave it out, while `--cors` may hold it. */
function canonicalOrigin(origin: string): string {
  try {
    const url = new URL(origin);
    return `${url.protocol}//${url.host}`;
  } catch {
    return origin;
  }
}

/** Removes the port, if there is one. */
function hostNameOf(hostHeader: string): string {
  const match = /^(?:\[([^\]]*)\]|([^:[\]]*)):[^:]*$/.exec(hostHeader);
  return match === null ? hostHeader : match[1] ?? match[2];
}
