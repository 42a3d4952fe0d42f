/**
 * Who may call from where: `--cors` and `--host-whitelist`.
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
import { isLoopbackHost } from "../../base/addresses.ts";
import { utf8 } from "../../base/bytes.ts";
import { rememberLast } from "../../base/memo.ts";
import { ORIGIN_LENGTH_MAX, parseOrigin } from "../../base/text/header_values.ts";
import { hostOfPeer, type HttpField } from "../../io/net.ts";
import { ownError, type RpcError } from "../../transport/rpc/call/mod.ts";
import type { HttpRequest } from "../exchange/mod.ts";
import { goQuoted } from "../routes/mod.ts";

/** In both lists: only what follows from this server's own names. */
const OWN = "own";
const ALL = "*";
/** In the list of origins: every page that is served from loopback, on any port. */
const LOCALHOST = "localhost";
const LOCAL_ORIGIN = /^https?:\/\/(?:(?:[\w-]+\.)*localhost|127(?:\.\d{1,3}){3}|\[::1\])(?::\d+)?$/i;

export interface AccessOptions {
  /** Origins whose pages may call beside the server's own; with "*": all. A host may begin with "*.", for its subdomains. */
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
type RequestOrigin = Pick<HttpRequest, "host" | "peer" | "isSecure" | "isBrowser">;

export class AccessControl {
  /** Entries of `--cors` with a "*" that matches no origin. */
  readonly unusablePatterns: readonly string[];
  /** Those that `--cors` names one by one. */
  readonly #origins: ReadonlySet<string>;
  readonly #allowsAllOrigins: boolean;
  readonly #patterns: readonly RegExp[];
  /** Those that `--host-whitelist` names one by one, in lower case. */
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
    if (!this.#hasOwnHosts) return false;
    return !isBrowser || host === "" || this.#isOwnHost(host) || !isLoopbackHost(hostOfPeer(peer) ?? "");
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

  /** Whether a page at `origin` may call; undefined if no page sends the request. */
  allowsOrigin(origin: string | undefined, { host, isSecure }: Pick<RequestOrigin, "host" | "isSecure">): boolean {
    if (origin === undefined || this.#allowsAllOrigins || this.#isNamed(origin)) return true;
    if (this.#patterns.some((pattern) => pattern.test(origin))) return true;
    // A proxy may have ended TLS, so this connection does not tell which scheme the browser called. An http:// page is therefore
    // not accepted: anyone on the visitor's network can forge one, and it could then call the https:// site.
    if (this.#isListedHost(host) && origin.toLowerCase() === parseOrigin(`https://${host}`)) return true;
    // A page under a foreign name of this server does not count as the server's own, whatever the address.
    return origin.toLowerCase() === `${isSecure ? "https" : "http"}://${host.toLowerCase()}` && this.#isOwnHost(host);
  }

  /** The headers that let a page at `origin`, which is allowed, read a response. */
  originFields(origin: string | undefined): HttpField[] {
    // Such a page acts with its visitor's cookies and certificates, so a pattern is not enough.
    const isNamed = origin !== undefined && this.#isNamed(origin);
    if (!isNamed && this.#allowsAllOrigins) return [["access-control-allow-origin", ALL]];
    if (origin === undefined) return [];
    const fields: HttpField[] = [["access-control-allow-origin", origin], ["vary", "origin"]];
    if (isNamed) fields.push(["access-control-allow-credentials", "true"]);
    return fields;
  }

  /** The error for a Host header that does not name this server for certain: "*" in the list does not help. */
  checkHost(host: string): RpcError | undefined {
    if (this.#isOwnHost(host) || this.#isListedHost(host)) return undefined;
    return ownError("UNKNOWN_HOST", { detail: JSON.stringify(host.slice(0, 255)) });
  }

  /** A browser sends the canonical form. */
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

/** The origins that "https://*.example.com" stands for: those of its subdomains, at any depth. Undefined for any other entry. */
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
