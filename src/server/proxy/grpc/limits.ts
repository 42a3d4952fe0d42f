/** Limits shared by several files of this folder. */

/** The bytes that a call in flight counts in its client's memory budget. This covers a small response. */
export const PROXY_CALL_COST = 2 * 1024;
/** The initial HTTP/2 window (as in grpc-go): the bytes that a member may send before the proxy has reserved memory. */
export const PROXY_WINDOW_SIZE = 65_535;
/** A response or event above this size is not copied for each client, but sent from the buffer in which it arrived. */
export const PROXY_COPIED_SIZE_MAX = 16 * 1024;
/** The bytes that a watcher counts in its client's memory budget, in addition to its key range. */
export const PROXY_WATCHER_COST = 1024;
/** The bytes that a pending keep-alive counts in its client's memory budget. */
export const PROXY_RENEWAL_COST = 512;
/** The limits of the range cache: the number of responses (etcd's value), their total size, and the size of one. */
export const PROXY_CACHED_RANGES_MAX = 2048;
export const PROXY_CACHE_SIZE_MAX = 64 * 1024 * 1024;
export const PROXY_CACHED_RANGE_SIZE_MAX = 1024 * 1024;
/** Milliseconds before a proxy that could not register itself tries again (etcd's value). */
export const PROXY_REGISTRATION_RETRY_MS = 1000;
/** Milliseconds in which the cluster must list its members (etcd's value), or revoke the proxy's own lease. */
export const PROXY_SYNC_TIMEOUT_MS = 5000;
