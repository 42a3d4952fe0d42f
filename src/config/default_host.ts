/** The address of this machine on the interface of its default route, which is where others can reach it. */

import { readFile } from "node:fs/promises";
import { networkInterfaces } from "node:os";
import { attempt } from "../base/errors/attempt.ts";

/** Returns the IPv4 address of the default route's interface, or undefined if it cannot be determined. */
export async function findDefaultHost(): Promise<string | undefined> {
  const interfaceName = defaultRouteInterface(await readFile("/proc/net/route", "utf8").catch(() => ""));
  if (interfaceName === undefined) return undefined;
  return interfaceAddresses()[interfaceName]?.find((address) => address.family === "IPv4")?.address;
}

/** Returns no addresses if the system refuses: systemd's RestrictAddressFamilies= may forbid the netlink socket. */
export function interfaceAddresses(): ReturnType<typeof networkInterfaces> {
  return attempt(() => networkInterfaces()) ?? {};
}

/**
 * Returns the interface of the default route with the lowest metric, given the text of /proc/net/route. Its columns are
 * interface, destination, gateway, flags, two counters, metric and mask; addresses are hexadecimal.
 */
export function defaultRouteInterface(table: string): string | undefined {
  let best: { name: string; metric: number } | undefined;
  for (const line of table.split("\n").slice(1)) {
    const [name, destination, , , , , metricText, mask] = line.trim().split(/\s+/);
    if (destination !== "00000000" || mask !== "00000000") continue;
    const metric = Number(metricText);
    if (best === undefined || metric < best.metric) best = { name, metric };
  }
  return best?.name;
}
