/**
 * Who may call from where: `--cors`, `--host-whitelist`, and the headers of Connect and gRPC-Web for browsers.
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
import { goQuoted } from "./gateway/mod.ts";
import { utf8 } from "../base/bytes.ts";
import { isLoopbackHost } from "../base/addresses.ts";
import { hostOfPeer } from "../io/net.ts";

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
const RPC_EXPOSED_HEADERS = cors.exposedHeaders.map((name) => name.toLowerCase()).join(", ");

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
  readonly #origins: ReadonlySet<string> | undefined;
  /** Allowed host names; undefined if all are. */
  readonly #hosts: ReadonlySet<string> | undefined;
  readonly #hasOwnHosts: boolean;
  readonly #ownHosts: ReadonlySet<string>;

  constructor({ cors, hostWhitelist, ownHosts }: AccessOptions) {
    this.#origins = cors.includes(ALL) ? undefined : new Set(cors.map(canonicalOrigin));
    this.#hosts = hostWhitelist.includes(ALL) ? undefined : new Set(hostWhitelist);
    this.#hasOwnHosts = hostWhitelist.length === 0 || hostWhitelist.includes(OWN);
    this.#ownHosts = new Set(["localhost", ...ownHosts.map((name) => name.toLowerCase())]);
  }

  /** Whether the name by which `caller` found this server may be one of its names. */
  allowsHost({ host, peer, isSecure, isBrowser }: RequestOrigin): boolean {
    if (isSecure || this.#hosts === undefined || this.#hosts.has(hostNameOf(host))) return true;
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
  allowsOrigin(origin: string | null, { host, isSecure }: RequestOrigin): boolean {
    if (origin === null || this.#origins === undefined || this.#origins.has(canonicalOrigin(origin))) return true;
    if (this.#origins.has(LOCALHOST) && LOCAL_ORIGIN.test(origin)) return true;
    // A page under a foreign name of this server does not count as the server's own, whatever the address.
    return origin.toLowerCase() === `${isSecure ? "https" : "http"}://${host.toLowerCase()}` && this.#isOwnHost(host);
  }

  /** Adds the CORS headers for `origin`, which is allowed; `isRpc` for the paths of Connect and gRPC-Web. */
  addHeaders(headers: Headers, origin: string | null, isRpc: boolean): void {
    if (this.#origins !== undefined && origin === null) return;
    headers.set("access-control-allow-methods", ETCD_METHODS);
    headers.set("access-control-allow-origin", this.#origins === undefined ? "*" : origin!);
    headers.set("access-control-allow-headers", isRpc ? RPC_HEADERS : ETCD_HEADERS);
    if (!isRpc) return;
    headers.set("access-control-expose-headers", RPC_EXPOSED_HEADERS);
    headers.set("access-control-max-age", PREFLIGHT_SECONDS);
    if (this.#origins !== undefined) headers.append("vary", "origin");
  }

  /** Whether a Host header names this server for certain: "*" in the list does not help. */
  isKnownHost(host: string): boolean {
    return this.#isOwnHost(host) || this.#hosts?.has(hostNameOf(host)) === true;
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
