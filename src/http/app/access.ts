/**
 * Checks the origin and host of a request: `--cors` and `--host-whitelist`.
 *
 * Any web page can make a browser send requests, even to a server that only the browser's machine can reach. CORS only
 * hides the response, which is too late for a write. So two headers are checked before a request is served:
 *
 * - `Origin`, which a browser adds to every request that could write, and which other programs do not send.
 * - `Host`, because a page can point its own DNS name at 127.0.0.1, so that its requests look same-origin (DNS
 *   rebinding, CVE-2018-5702). By default only browsers get this check: health checks, sidecars and local reverse
 *   proxies call over loopback by any name.
 */

import { isIP } from "node:net";
import { isLoopbackHost } from "../../base/addresses.ts";
import { utf8 } from "../../base/bytes.ts";
import { rememberLast } from "../../base/memo.ts";
import { goQuoted } from "../../base/text/go_syntax.ts";
import { ORIGIN_LENGTH_MAX, parseOrigin } from "../../base/text/header_values.ts";
import { hostOfPeer, type HttpField } from "../../io/net.ts";
import { ownError, type RpcError } from "../../transport/rpc/call/mod.ts";
import type { HttpRequest } from "../exchange/mod.ts";

/** The entry of `--cors` or `--host-whitelist` that stands for this server's own origins or names. */
const OWN = "own";
const ALL = "*";
/** The entry of `--cors` that allows every page served from loopback, on any port. */
const LOCALHOST = "localhost";
const LOCAL_ORIGIN = /^https?:\/\/(?:(?:[\w-]+\.)*localhost|127(?:\.\d{1,3}){3}|\[::1\])(?::\d+)?$/i;

export interface AccessOptions {
  /**
   * The origins that are allowed besides the server's own. "*" allows all, and a host of "*.NAME" allows its
   * subdomains.
   */
  readonly cors: readonly string[];
  /**
   * The allowed Host headers of cleartext requests. "*" allows all. "own" restricts only browsers that connect over
   * loopback: they may use IP addresses, "localhost" and `ownHosts`, while other clients may use any name.
   */
  readonly hostWhitelist: readonly string[];
  /** This server's advertised host names, and the machine's host name. */
  readonly ownHosts: readonly string[];
}

/** The properties of a request that decide whether it is served. */
type RequestOrigin = Pick<HttpRequest, "host" | "peer" | "isSecure" | "isBrowser">;

export class AccessControl {
  /** The entries of `--cors` that contain "*" but are not valid wildcard patterns, and so match no origin. */
  readonly unusablePatterns: readonly string[];
  /** The origins that `--cors` lists explicitly. */
  readonly #origins: ReadonlySet<string>;
  readonly #allowsAllOrigins: boolean;
  readonly #patterns: readonly RegExp[];
  /** The hosts that `--host-whitelist` lists explicitly, in lower case. */
  readonly #hosts: ReadonlySet<string>;
  readonly #allowsAllHosts: boolean;
  readonly #hasOwnHosts: boolean;
  readonly #ownHosts: ReadonlySet<string>;

  constructor({ cors, hostWhitelist, ownHosts }: AccessOptions) {
    const named = cors.filter((entry) => entry !== OWN && entry !== LOCALHOST && !entry.includes(ALL));
    this.#origins = new Set(named.flatMap((entry) => parseOrigin(entry) ?? []));
    this.#allowsAllOrigins = cors.includes(ALL);
    this.#patterns = cors.flatMap((entry) => entry === LOCALHOST ? LOCAL_ORIGIN : subdomainPattern(entry) ?? []);
    this.unusablePatterns = cors.filter((entry) => entry !== ALL && entry.includes(ALL) && !subdomainPattern(entry));
    const hosts = hostWhitelist.map((name) => name.trim());
    this.#hosts = new Set(hosts.filter((name) => name !== OWN && name !== ALL).map((name) => name.toLowerCase()));
    this.#allowsAllHosts = hosts.includes(ALL);
    this.#hasOwnHosts = hosts.length === 0 || hosts.includes(OWN);
    this.#ownHosts = new Set(["localhost", ...ownHosts.map((name) => name.toLowerCase())]);
  }

  /** Whether a request's Host header passes the check against DNS rebinding. */
  allowsHost({ host, peer, isSecure, isBrowser }: RequestOrigin): boolean {
    if (isSecure || this.#allowsAllHosts || this.#isListedHost(host)) return true;
    if (!this.#hasOwnHosts) return false;
    return !isBrowser || host === "" || this.#isOwnHost(host) || !isLoopbackHost(hostOfPeer(peer) ?? "");
  }

  /** etcd's error text for an unknown host. The flag value that it suggests keeps "own" if that is in effect. */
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

  /** Whether requests from `origin` are allowed. A request without an Origin header always is. */
  allowsOrigin(origin: string | undefined, { host, isSecure }: Pick<RequestOrigin, "host" | "isSecure">): boolean {
    if (origin === undefined || this.#allowsAllOrigins || this.#isNamed(origin)) return true;
    if (this.#patterns.some((pattern) => pattern.test(origin))) return true;
    // Behind a proxy that terminates TLS, the browser's scheme is unknown. Only the https:// origin is accepted,
    // because an attacker on the visitor's network could forge an http:// page and use it to call the https:// site.
    if (this.#isListedHost(host) && origin.toLowerCase() === parseOrigin(`https://${host}`)) return true;
    // A same-origin request is allowed only under one of this server's own names, whatever the client's address.
    return origin.toLowerCase() === `${isSecure ? "https" : "http"}://${host.toLowerCase()}` && this.#isOwnHost(host);
  }

  /** The headers that let a page at `origin`, which is allowed, read a response. */
  originFields(origin: string | undefined): HttpField[] {
    // Credentials let a page use its visitor's cookies and certificates, so only an explicitly listed origin gets them.
    const isNamed = origin !== undefined && this.#isNamed(origin);
    if (!isNamed && this.#allowsAllOrigins) return [["access-control-allow-origin", ALL]];
    if (origin === undefined) return [];
    const fields: HttpField[] = [["access-control-allow-origin", origin], ["vary", "origin"]];
    if (isNamed) fields.push(["access-control-allow-credentials", "true"]);
    return fields;
  }

  /** Returns an error unless the host is this server's own or is listed explicitly. "*" in the list is not enough. */
  checkHost(host: string): RpcError | undefined {
    if (this.#isOwnHost(host) || this.#isListedHost(host)) return undefined;
    return ownError("UNKNOWN_HOST", { detail: JSON.stringify(host.slice(0, 255)) });
  }

  /** Whether `--cors` lists this origin. The exact match comes first, since browsers send the canonical form. */
  #isNamed(origin: string): boolean {
    return this.#origins.has(origin) ||
      this.#origins.size > 0 && this.#origins.has(parseOrigin(origin.replace(/\/$/, "")) ?? "");
  }

  readonly #isListedHost = rememberLast((host: string): boolean => this.#hosts.has(hostNameOf(host).toLowerCase()));

  readonly #isOwnHost = rememberLast((host: string): boolean => {
    const name = hostNameOf(host).replace(/^\[(.*)\]$/, "$1").toLowerCase();
    return isIP(name) !== 0 || this.#ownHosts.has(name);
  });
}

export function foreignOriginText(origin: string): string {
  const name = goQuoted(utf8(origin.slice(0, ORIGIN_LENGTH_MAX)));
  const advice = parseOrigin(origin) === undefined || origin.includes(ALL)
    ? "serve the page from an origin of the form SCHEME://HOST, and list that in --cors"
    : `to allow them, start the server with --cors ${name}`;
  return `cross-origin requests from ${name} are not allowed; ${advice}`;
}

/**
 * Converts an entry such as "https://*.example.com" to a pattern for subdomains at any depth. Undefined for other
 * entries.
 */
function subdomainPattern(entry: string): RegExp | undefined {
  const origin = /^[^*]+:\/\/\*\.[^*]+$/.test(entry) ? parseOrigin(entry.replace(ALL, "a")) : undefined;
  const [scheme, suffix] = origin?.split("://a").map((text) => text.replace(/\W/g, "\\$&")) ?? [];
  return suffix === undefined ? undefined : new RegExp(`^${scheme}://[\\w-]+(?:\\.[\\w-]+)*${suffix}$`, "i");
}

/** Removes the port, if there is one. */
function hostNameOf(hostHeader: string): string {
  const match = /^(?:\[([^\]]*)\]|([^:[\]]*)):[^:]*$/.exec(hostHeader);
  return match === null ? hostHeader : match[1] ?? match[2];
}
