/** Limits shared by several files of this folder. */

/**
 * The maximum number of concurrent requests to one path of a peer; others wait. etcd renews one lease per request, so
 * with a round trip of 100 ms this allows 320 renewals a second.
 */
export const PEER_REQUESTS_MAX = 32;
/** How many idle connections to one address the client keeps, and for how long. */
export const PEER_HTTP_IDLE_CONNECTIONS_MAX = 2 * PEER_REQUESTS_MAX;
export const PEER_HTTP_IDLE_CONNECTION_MS = 60_000;
