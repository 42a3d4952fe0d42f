/**
 * Lease upkeep. The leader renews leases, revokes those that expire, and checkpoints their remaining TTLs. Other
 * members forward renewals to it.
 *
 * It knows nothing of callers and permissions.
 *
 * Invariant: a renewal is acknowledged only if a confirmed leader renewed the lease after the request arrived.
 *
 * `LeaseForwarder` sends the renewals that have arrived as one batch. Leases that the leader cannot renew at once are
 * sent one by one in etcd's protocol, as are all leases if the leader runs etcd.
 *
 * Read: lease_duties, lane, forwarder, renewal_record.
 */

export { LeaseDuties } from "./lease_duties.ts";
