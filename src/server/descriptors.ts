/** File descriptors: how many of them clients and peers may use. */

import { ConfigError } from "../config/mod.ts";

/**
 * File descriptors kept from clients: as many as etcd keeps, or this share of all where that is more, as every segment of
 * the log stays open. Connections that would need one of these are closed as they come.
 */
const DESCRIPTORS_RESERVED_MIN = 150;
const DESCRIPTORS_RESERVED_FRACTION = 1 / 8;
/** Connections of other members, at most, and as a share of all descriptors; more are closed as they come (a peer takes about ten). */
const PEER_CONNECTIONS_MAX = 256;
const PEER_DESCRIPTORS_FRACTION = 1 / 16;
/** File descriptors that a front takes for its event loop and its listening sockets. */
const FRONT_DESCRIPTORS = 8;

/** Connections that leave enough for the member's own files. Throws a ConfigError, in etcd's words, where none would. */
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

/** Connections that other members may have, out of those that clients do not get. */
export function peerConnectionsFor(limit: number): number {
  return Math.min(PEER_CONNECTIONS_MAX, Math.floor(limit * PEER_DESCRIPTORS_FRACTION));
}
