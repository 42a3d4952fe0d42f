/** Limits shared by several files of this folder. */

/** What a call counts in the share of its client while the cluster responds to it. This includes a small response. */
export const PROXY_CALL_COST = 2 * 1024;
/** Bytes of a response that a member may send before the proxy has space for it (as in grpc-go). */
export const PROXY_WINDOW_SIZE = 65_535;
/** A larger response, or event, is not copied for its client but read out of the one message that has come. */
export const PROXY_COPIED_SIZE_MAX = 16 * 1024;
/** What a watcher counts there, beside its range, and a keep-alive that waits for its response. */
export const PROXY_WATCHER_COST = 1024;
export const PROXY_RENEWAL_COST = 512;
/** Responses that are kept for clients that accept old ones (etcd's value), their size together, and that of one. */
export const PROXY_CACHED_RANGES_MAX = 2048;
export const PROXY_CACHE_SIZE_MAX = 64 * 1024 * 1024;
export const PROXY_CACHED_RANGE_SIZE_MAX = 1024 * 1024;
/** Milliseconds before a proxy that could not register itself tries again (etcd's value). */
export const PROXY_REGISTRATION_RETRY_MS = 1000;
/** Milliseconds in which the cluster must list its members (etcd's value), or revoke the proxy's own lease. */
export const PROXY_SYNC_TIMEOUT_MS = 5000;
