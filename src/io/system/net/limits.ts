/** Limits shared by several files of this folder. */

/** Milliseconds for a TLS handshake (etcd's value); then the connection is closed. */
export const TLS_HANDSHAKE_TIMEOUT_MS = 10_000;

/**
 * Connections that may wait to be accepted. The kernel lowers this to `net.core.somaxconn`, which is what etcd asks
 * for.
 */
export const LISTEN_BACKLOG = 65_535;

/** TCP keepalive. A machine that has lost its power closes no connection, so the kernel probes the silent ones. */
export interface KeepAlive {
  /** The silence before the first probe. */
  readonly idleMs: number;
  readonly intervalMs: number;
  /** After this many probes without a response, the connection is dropped. */
  readonly probeCount: number;
}

/**
 * etcd's values, 165 s in all. They are long because a client that sends no pings would never learn that its watch was
 * dropped during an outage.
 */
export const KEEP_ALIVE: KeepAlive = { idleMs: 30_000, intervalMs: 15_000, probeCount: 9 };
/**
 * Peer connections time out sooner. Peers reconnect by themselves, and a leader sends a member nothing else while it
 * believes that a snapshot is still in transit.
 */
export const SHORT_KEEP_ALIVE: KeepAlive = { idleMs: 10_000, intervalMs: 1000, probeCount: 10 };
