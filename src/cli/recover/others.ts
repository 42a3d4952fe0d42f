/** Whether the other members still run, as far as their peer ports tell. */

import type { ListenAddress, Network } from "../../io/net.ts";
import { type ClusterMember, parseUrls } from "../../cluster/membership/mod.ts";

/** Milliseconds in which a member has to take a connection, or `recover` counts it as lost. */
const CONNECT_MS_MAX = 3000;

/**
 * The members of whose peer URLs one takes connections. No request is sent: it would need the certificates of a member, and
 * a refused one would be taken for none.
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
