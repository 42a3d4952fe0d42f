import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { hostAndPort, isWildcardHost } from "../../../base/addresses.ts";
import type { ByteStream, ListenAddress } from "../../net.ts";
import { systemClock } from "../clock/mod.ts";

/** Resolves a name to one address, IPv4 if there is one, as Go does. Rejects with "ENOTFOUND" and the like. */
async function resolveHost(host: string): Promise<string> {
  const { address } = await lookup(host, { order: "ipv4first" });
  return address;
}

/**
 * Calls `listen` with the address to bind for `host`. As in Go, a wildcard of either family serves both IPv4 and IPv6:
 * deployments write 0.0.0.0 in IPv6-only networks too. A machine without IPv6 serves IPv4.
 */
export async function listenOn<T>(host: string, listen: (address: string) => T | Promise<T>): Promise<T> {
  if (!isWildcardHost(host)) return await listen(await resolveHost(host));
  try {
    return await listen("::");
  } catch (error) {
    if ((error as { code?: string }).code === "EADDRINUSE") throw error;
    return await listen("0.0.0.0");
  }
}

/** The prefix of an IPv4 address on a dual-stack socket. */
const MAPPED = "::ffff:";

/**
 * Formats a `ByteStream.remoteAddress`, which is "@" for a Unix socket. As in Go, an IPv4-mapped address is shown as
 * plain IPv4, because it is logged and compared with members' certificates.
 */
export function formatAddress(address: string | undefined, port: number | undefined): string {
  if (address === undefined || address === "" || port === undefined) return "@";
  const isMapped = address.startsWith(MAPPED) && address.includes(".");
  if (isMapped) return `${address.slice(MAPPED.length)}:${port}`;
  return hostAndPort(address, port);
}

/** Resolves a host name to all its distinct IP addresses, IPv4 first. */
export async function resolveAll(host: string): Promise<readonly string[]> {
  const found = await lookup(host, { order: "ipv4first", all: true });
  return [...new Set(found.map(({ address }) => address))];
}

/**
 * Returns the SNI name, which the server's certificate must match. Returns undefined for an IP address, which SNI does
 * not allow (RFC 6066, section 3). The certificate must then match the address that is dialed.
 */
export function tlsServerName(to: ListenAddress, serverName?: string): string | undefined {
  const name = serverName ?? ("path" in to ? "localhost" : to.host);
  return isIP(name) === 0 ? name : undefined;
}

/** The other end of a socket, with an address instead of a name. */
export type DialTarget =
  | { readonly address: string; readonly port: number; readonly from?: string }
  | { readonly path: string };

/**
 * Returns a target's options for `Bun.connect`, which understands `localAddress`, though its published types do not
 * have it.
 */
export function hostOptions({ address, port, from }: Exclude<DialTarget, { readonly path: string }>) {
  return { hostname: address, port, ...(from !== undefined && { localAddress: from }) };
}

/** Opens one stream, or rejects with the system's `code`. A connection that opens after `signal` aborts is dropped. */
export type Dial = (to: DialTarget, signal: AbortSignal) => Promise<ByteStream>;

/** Implements `Network.connect`. It dials the host's addresses in turn, each with a share of the remaining time. */
export async function connectTo(to: ListenAddress, timeoutMs: number, dial: Dial): Promise<ByteStream> {
  const endMs = performance.now() + timeoutMs;
  if ("path" in to) return await within(timeoutMs, to.path, (signal) => dial(to, signal));
  const text = formatAddress(to.host, to.port);
  const addresses = await within(timeoutMs, text, () => resolveAll(to.host));
  let firstError: unknown;
  for (let i = 0; i < addresses.length; i++) {
    const shareMs = (endMs - performance.now()) / (addresses.length - i);
    try {
      const target = { address: addresses[i], port: to.port, from: to.from };
      return await within(shareMs, text, (signal) => dial(target, signal));
    } catch (error) {
      firstError ??= error;
    }
  }
  throw firstError ?? Object.assign(new Error(`${to.host} has no address`), { code: "ENOTFOUND" });
}

async function within<T>(ms: number, what: string, action: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const late = new AbortController();
  const { promise, reject } = Promise.withResolvers<never>();
  const timer = systemClock.after(ms, () => {
    reject(Object.assign(new Error(`connecting to ${what} timed out`), { code: "ETIMEDOUT" }));
    late.abort();
  });
  try {
    return await Promise.race([action(late.signal), promise]);
  } finally {
    timer.cancel();
  }
}
