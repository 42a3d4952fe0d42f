/** Limits shared by several files of this folder. */

/** Milliseconds for a TLS handshake (etcd's value); then the connection is closed. */
export const TLS_HANDSHAKE_TIMEOUT_MS = 10_000;
/**
 * Milliseconds without traffic after which the system asks the other end whether it is still there. A machine that has
 * lost its power closes no connection, so its peers would wait for their whole timeouts. This is a third of etcd's
 * value, because a leader sends a member nothing else while it believes a snapshot to be on its way there.
 */
export const TCP_KEEP_ALIVE_MS = 10_000;
