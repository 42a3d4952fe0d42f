/** Whether the other members still run, as far as their peer ports tell. */

import type { ListenAddress, Network } from "../../io/net.ts";
import { type ClusterMember, parseUrls } from "../../cluster/membership/mod.ts";

/** `recover` counts a member as lost if it accepts no connection within this time. */
const CONNECT_MS_MAX = 3000;

/**
 * Returns the members that accept a connection on any of their peer URLs. No request is sent, because it would need a
 * member's certificate, and a rejected request would make a running member look dead.
 */
export async function reachableOf(
  members: readonly ClusterMember[],
  network: Pick<Network, "connect">,
): Promise<ClusterMember[]> {
  const results = await Promise.all(members.map(async ({ peerUrls }) => {
    const attempts = parseUrls(peerUrls).map(async ({ host, port, path }) => {
      const address: ListenAddress = path === "" ? { host, port: Number(port) } : { path };
      (await network.connect(address, CONNECT_MS_MAX)).destroy();
    });
    return await Promise.any(attempts).then(() => true, () => false);
  }));
  return members.filter((_, position) => results[position]);
}
