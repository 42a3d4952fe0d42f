/**
 * etcd's and Keelson's services, one file each, as lists of Methods.
 *
 * They know nothing of transports or interceptors.
 *
 * Read: validation, long_requests, kv, watch, lease, maintenance (snapshot), cluster, auth, namespaces; local_client, lease_queue,
 * lock, election; health, reflection, browser_watch (watch_changes), browser_lease.
 *
 * MoveLeader without a deadline times out; etcd waits forever.
 *
 * Requests on which etcd panics are refused. These are MemberUpdate with invalid URLs, removing the only voter, and a
 * transaction that deletes all keys from some key on and then puts one of them with `ignore_value` or `ignore_lease`.
 * That fails with `key not found`, even in the branch that would not run.
 */

export { authService } from "./auth.ts";
export { browserLeaseService } from "./browser_lease.ts";
export { browserWatchService } from "./browser_watch.ts";
export { clusterService } from "./cluster.ts";
export { electionService } from "./election.ts";
export { healthService } from "./health.ts";
export { kvService } from "./kv.ts";
export { leaseService } from "./lease.ts";
export { LocalServices } from "./local_client.ts";
export { lockService } from "./lock.ts";
export { maintenanceService } from "./maintenance.ts";
export { namespacesService } from "./namespaces.ts";
export { reflectionService } from "./reflection.ts";
export { watchService } from "./watch.ts";
export { updatedLimits } from "./namespaces.ts";
