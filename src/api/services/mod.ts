/**
 * etcd's and Keelson's services. Each has one file with its table of methods; longer handlers are in files beside it.
 *
 * They know nothing of transports or interceptors.
 *
 * Read: cluster, kv (validation, kv_writes, range_stream), watch, lease (lease_keep_alive, lease_lists), maintenance
 * (snapshot), auth, namespaces. Then those that call other services: local_services, local_client, lease_queue, lock,
 * election, browser_lease, browser_watch (browser_watch_stream, prefixed_body, watch_changes; for Observe: positions,
 * observe_call, observe_state, observe_changes); health, reflection.
 *
 * Requests on which etcd panics are refused. These are MemberUpdate with invalid URLs, removing the only voter, and a
 * transaction that deletes all keys from some key on and then puts one of them with `ignore_value` or `ignore_lease`.
 * That fails with `key not found`, even in the branch that would not run.
 */

export { authService, keelsonAuthService } from "./auth.ts";
export { browserLeaseService } from "./browser_lease.ts";
export { browserWatchService } from "./browser_watch.ts";
export { clusterService } from "./cluster.ts";
export { electionService } from "./election.ts";
export { checkMember, healthService } from "./health.ts";
export { kvService } from "./kv.ts";
export { leaseService } from "./lease.ts";
export { type DerivedHost, LocalServices } from "./local_services.ts";
export { lockService } from "./lock.ts";
export { maintenanceService } from "./maintenance.ts";
export { namespacesService } from "./namespaces.ts";
export { SELF_CONTAINED_METADATA } from "./observe_call.ts";
export { positionAt } from "./positions.ts";
export { reflectionAlphaService, reflectionService } from "./reflection.ts";
export { watchService } from "./watch.ts";
