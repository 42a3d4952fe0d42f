/**
 * What the leader does for leases: it renews them, revokes those that expire, and checkpoints their remaining TTLs.
 * Other members forward renewals to it.
 *
 * It knows nothing of callers and permissions.
 */

export { LeaseDuties } from "./lease_duties.ts";
