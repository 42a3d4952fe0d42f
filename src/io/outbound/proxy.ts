/** HTTPS_PROXY, HTTP_PROXY and NO_PROXY, interpreted as Go's net/http does. */

import { BlockList, isIP } from "node:net";

export type Environment = Readonly<Record<string, string | undefined>>;

/** As in Go, requests to this machine never use a proxy. */
const ALWAYS_DIRECT = ["localhost", "127.0.0.0/8", "::1"];

/** The URL of the proxy for a request, or undefined for a direct connection. Throws if the variable is invalid. */
export function proxyFor(url: URL, environment: Environment): string | undefined {
  const variable = (name: string) => (environment[name] || environment[name.toLowerCase()] || "").trim();
  const name = url.protocol === "https:" ? "HTTPS_PROXY" : "HTTP_PROXY";
  const value = variable(name);
  if (value === "") return undefined;
  const exceptions = [...ALWAYS_DIRECT, ...variable("NO_PROXY").toLowerCase().split(",")];
  if (exceptions.some((exception) => matches(exception.trim(), url))) return undefined;
  const proxy = URL.parse(value.includes("://") ? value : `http://${value}`);
  // The value may contain a password, so the error does not quote it.
  if (proxy === null || !/^https?:$/.test(proxy.protocol)) throw new Error(`${name} is not an http:// or https:// URL`);
  return proxy.href;
}

/**
 * Returns whether `url` matches an entry of NO_PROXY. The entry is `*`, a CIDR range, or an IP address or domain with
 * an optional port.
 */
function matches(exception: string, url: URL): boolean {
  if (exception === "*") return true;
  const host = url.hostname.replace(/^\[|\]$/g, "");
  const range = /^(.+)\/(\d+)$/.exec(exception);
  if (range !== null) return isInRange(host, range[1]!, Number(range[2]));
  const [, name = exception, port] = /^\[(.+)\](?::(\d+))?$/.exec(exception) ?? /^([^:]+):(\d+)$/.exec(exception) ?? [];
  if (port !== undefined && port !== (url.port || (url.protocol === "https:" ? "443" : "80"))) return false;
  if (isIP(name) !== 0) return isInRange(host, name, isIP(name) === 4 ? 32 : 128);
  // A leading dot selects subdomains only.
  const domain = name.replace(/^\*\./, ".");
  return domain !== "" && (host === domain || host.endsWith(domain.startsWith(".") ? domain : `.${domain}`));
}

function isInRange(host: string, address: string, bitCount: number): boolean {
  const version = isIP(address);
  if (version === 0 || version !== isIP(host) || bitCount > (version === 4 ? 32 : 128)) return false;
  const family = version === 4 ? "ipv4" : "ipv6";
  const range = new BlockList();
  range.addSubnet(address, bitCount, family);
  return range.check(host, family);
}
