/** Limits shared by several files of this folder. */

/** Leases that one second revokes (etcd's rate). When more expire together, a new primary spreads them over later seconds. */
export const LEASE_REVOKES_PER_SECOND = 1000;
/** Expired leases taken in one round; the rest waits for the next round, half a second later. */
export const LEASE_EXPIRED_MAX = LEASE_REVOKES_PER_SECOND / 2;
