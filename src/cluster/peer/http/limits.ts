/** Limits shared by several files of this folder. */

/** Unused connections to one address that a client keeps, and for how long; others are closed. */
export const PEER_HTTP_IDLE_CONNECTIONS_MAX = 4;
export const PEER_HTTP_IDLE_CONNECTION_MS = 60_000;
