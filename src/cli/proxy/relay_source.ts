/**
 * Keeps the gateway from lending its loopback address to a client on another machine. While authentication is disabled,
 * a member lets callers on loopback manage users.
 */

import { isIPv6 } from "node:net";
import { isLoopbackHost, isWildcardHost, RELAYED_HOST } from "../../base/addresses.ts";
import { interfaceAddresses } from "../../config/mod.ts";
import { NoRelaySourceError } from "../../server/proxy/tcp/mod.ts";

/** Chooses the local address from which to dial `address` for a remote client. Throws a NoRelaySourceError. */
export function relaySource(address: string, interfaces = interfaceAddresses): string | undefined {
  // A connection to a wildcard address goes over loopback too.
  if (!isLoopbackHost(address) && !isWildcardHost(address)) return undefined;
  const family = isIPv6(address) ? "IPv6" : "IPv4";
  // IPv6 has only one loopback address, and so has IPv4 on macOS.
  if (family === "IPv4" && process.platform !== "darwin") return RELAYED_HOST;
  const own = Object.values(interfaces()).flatMap((each) => each ?? [])
    .find((one) => one.family === family && !one.scopeid && !isLoopbackHost(one.address));
  if (own !== undefined) return own.address;
  throw new NoRelaySourceError(
    `the member at ${address} would take this client for a local one, since this machine has no other ${family} ` +
      "address: give --endpoints another address of the member",
  );
}
