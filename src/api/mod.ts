/**
 * etcd's services, one file each, as lists of Methods with protobuf bytes in and out: validation, errors with etcd's
 * texts, response headers. Every transport (native gRPC, Connect, gRPC-Web, the JSON gateway) calls these same methods.
 *
 * It knows nothing of transports, and holds no state of its own beyond open streams. What it asks about keys, leases and
 * watches, it asks the member's facade.
 *
 * Invariants
 * 1. A request gets its response exactly once; what it still holds of the store is released when its call ends early.
 * 2. No request can trip an assertion: numbers of clients are clamped where they are compared, and exact where they are
 *    echoed or used as keys.
 * 3. What is not built yet returns UNIMPLEMENTED and says so; nothing is pretended.
 *
 * Read: errors, statistics, header, request, validation, service, access_checks, metadata_checks, kv, watch, lease, maintenance, cluster,
 * auth; local_client, lease_queue, lock,
 * election; health, reflection, descriptors; browser_watch, browser_lease; client_limits, audit/ (read_only), slow_calls; inspect/;
 * services.
 */
export { serviceDescriptors } from "./descriptors.ts";
export { serviceMethods, services, withBuiltOnServices } from "./assemble.ts";
export { allErrors, ApiError } from "./errors.ts";
export { ApiMetrics } from "./api_metrics.ts";
export { ClusterEvents, type ConsoleSetting } from "./inspect/mod.ts";
export { AUDIT_NAME_SIZE_MAX, withoutChanges } from "./interceptors/mod.ts";
export { decode, decodeStreamed } from "./request.ts";
export { AUTHENTICATE } from "./service.ts";
