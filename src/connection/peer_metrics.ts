/** Reads a member's peer connections from its metrics. etcd and every release of Keelson have these series. */

import type { Page } from "./member_page.ts";

export interface PeerView {
  /** The ID of the member that responded. Behind a proxy or a load balancer, this may be any member. */
  readonly id: bigint;
  /** The number of members that it knows, including itself. */
  readonly memberCount: number;
  readonly connections: { readonly connectedIds: readonly bigint[]; readonly uptimeMs: number | undefined };
}

/**
 * Extracts a member's ID, cluster size, connected peers and uptime from its metrics page. Returns undefined if the page
 * lists no known peers.
 */
export function peerViewOf({ text, dateMs }: Page): PeerView | undefined {
  const pairsOf = (name: string): bigint[][] => {
    const pattern = new RegExp(`^etcd_network_${name}\\{Local="([0-9a-f]+)",Remote="([0-9a-f]+)"\\} [1-9]`, "gm");
    return [...text.matchAll(pattern)].map((match) => match.slice(1).map((id) => BigInt(`0x${id}`)));
  };
  const known = pairsOf("known_peers");
  if (known.length === 0) return undefined;
  const startSeconds = /^process_start_time_seconds (\S+)$/m.exec(text)?.[1];
  const uptimeMs = dateMs === undefined || startSeconds === undefined
    ? undefined
    : dateMs - Number(startSeconds) * 1000;
  const connectedIds = pairsOf("active_peers").map(([, remote]) => remote);
  return { id: known[0][0], memberCount: known.length, connections: { connectedIds, uptimeMs } };
}
