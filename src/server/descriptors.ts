/** File descriptors: how many of them clients and peers may use. */

import { ConfigError } from "../config/mod.ts";

/**
 * The minimum number of file descriptors that clients may not use (etcd's value). A new connection that would need one
 * of them is closed.
 */
const DESCRIPTORS_RESERVED_MIN = 150;
/**
 * The fraction of the descriptor limit that clients may not use, if it exceeds DESCRIPTORS_RESERVED_MIN. A fixed
 * number is not enough, because every WAL segment stays open.
 */
const DESCRIPTORS_RESERVED_FRACTION = 1 / 8;
/**
 * Peer connections are limited to this number, and to this fraction of all descriptors. Further ones are closed at
 * once. One peer uses about ten.
 */
const PEER_CONNECTIONS_MAX = 256;
const PEER_DESCRIPTORS_FRACTION = 1 / 16;
/** File descriptors that a front thread takes for its event loop, and for the files that it reads. */
const FRONT_DESCRIPTORS = 8;

/**
 * Returns how many client connections leave enough descriptors for the member's own files. Throws a ConfigError with
 * etcd's text if the limit is too low for any.
 */
export function connectionsFor(limit: number, frontCount = 0): number {
  const reservedMin = DESCRIPTORS_RESERVED_MIN + frontCount * FRONT_DESCRIPTORS;
  if (limit <= reservedMin) {
    throw new ConfigError(
      `file descriptor limit of etcd process is too low; please set higher (limit ${limit}, recommended-limit more than ` +
        `${reservedMin}: \`ulimit -n\`)`,
    );
  }
  if (limit === Infinity) return Infinity;
  return limit - Math.max(reservedMin, Math.floor(limit * DESCRIPTORS_RESERVED_FRACTION));
}

/** Returns how many front threads fit into the descriptors that clients may not use anyway. */
export function frontCountWithin(limit: number): number {
  return Math.max(
    0,
    Math.floor((limit * DESCRIPTORS_RESERVED_FRACTION - DESCRIPTORS_RESERVED_MIN) / FRONT_DESCRIPTORS),
  );
}

/** Returns the maximum number of peer connections. They come out of the descriptors that clients may not use. */
export function peerConnectionsFor(limit: number): number {
  return Math.min(PEER_CONNECTIONS_MAX, Math.floor(limit * PEER_DESCRIPTORS_FRACTION));
}
