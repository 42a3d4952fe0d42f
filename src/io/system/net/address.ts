import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { isWildcardHost } from "../../../base/addresses.ts";
import type { ByteStream, ListenAddress } from "../../net.ts";
import { systemClock } from "../clock.ts";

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

/** What a socket for both kinds puts before an address of IPv4. */
const MAPPED = "::ffff:";

/**
 * As `ByteStream.remoteAddress`; "@" where there is no address, as of a Unix socket. An address of IPv4 looks the same on every
 * socket, as in Go: logs name it, and members' certificates are compared with it.
 */
export function formatAddress(address: string | undefined, port: number | undefined): string {
  if (address === undefined || address === "" || port === undefined) return "@";
  const isMapped = address.startsWith(MAPPED) && address.includes(".");
  if (isMapped) return `${address.slice(MAPPED.length)}:${port}`;
  return address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;
}

/** As `Network.resolve`. */
export async function resolveAll(host: string): Promise<readonly string[]> {
  const found = await lookup(host, { order: "ipv4first", all: true });
  return [...new Set(found.map(({ address }) => address))];
}

/**
 * The name that a client asks a TLS server for, and that its certificate must hold. Undefined where it is an address: none
 * may be asked for (RFC 6066, section 3), and the certificate must hold the one that is connected to.
 */
export function tlsServerName(to: ListenAddress, serverName?: string): string | undefined {
  const name = serverName ?? ("path" in to ? "localhost" : to.host);
  return isIP(name) === 0 ? name : undefined;
}

/** The other end of a socket, with an address instead of a name. */
export type DialTarget =
  | { readonly address: string; readonly port: number; readonly from?: string }
  | { readonly path: string };

/** What `Bun.connect` is told of a target. It understands `localAddress`, though its published types do not have it. */
export function hostOptions({ address, port, from }: Exclude<DialTarget, { readonly path: string }>) {
  return { hostname: address, port, ...(from !== undefined && { localAddress: from }) };
}

/** Opens one stream. Rejects with the system's `code`, and drops what is there later, once `signal` is aborted. */
export type Dial = (to: DialTarget, signal: AbortSignal) => Promise<ByteStream>;

/** `Network.connect` on top of it: the host's addresses one after the other, each with its share of the time that is left. */
export async function connectTo(to: ListenAddress, timeoutMs: number, dial: Dial): Promise<ByteStream> {
  const endMs = performance.now() + timeoutMs;
  if ("path" in to) return await within(timeoutMs, to.path, (signal) => dial(to, signal));
  const text = formatAddress(to.host, to.port);
  const addresses = await within(timeoutMs, text, () => resolveAll(to.host));
  let firstError: unknown;
  for (let i = 0; i < addresses.length; i++) {
    const shareMs = (endMs - performance.now()) / (addresses.length - i);
    const target = { address: addresses[i], port: to.port, from: to.from };
    try {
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
