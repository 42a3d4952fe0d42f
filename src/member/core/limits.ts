/** Limits shared by several parts of a member. */

/**
 * Limits on the count, bytes and waiting time of forwarded proposals that are held during a leadership transfer.
 * Proposals beyond the limits are dropped, and their clients get a timeout, as with etcd.
 */
export const FORWARDED_HELD_MAX = 4096;
export const FORWARDED_HELD_SIZE_MAX = 64 * 1024 * 1024;
export const FORWARDED_HELD_MS_MAX = 5000;
/** The pause before a leader resends a snapshot whose transfer keeps failing. */
export const SNAPSHOT_RETRY_MS = 5000;
