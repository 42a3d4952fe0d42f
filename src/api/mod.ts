/**
 * etcd's and Keelson's services, each an implementation of its generated descriptor. `implement` turns them into
 * `Method`s, which every transport calls: native gRPC, Connect, gRPC-Web and the JSON gateway.
 *
 * It knows nothing of transports, and holds no state beyond open calls. It reaches keys, leases and watches only
 * through the member's facade.
 *
 * Invariants
 * 1. A request gets exactly one response. If its call ends early, the MVCC records that it holds are released.
 * 2. No request can trip an assertion: a client's numbers are clamped where they are compared, and exact where they are
 *    echoed or used as keys.
 * 3. A write that need not wait is proposed before its handler first yields, so a connection's writes keep their order.
 * 4. Everything about a method is declared in its service. No interceptor knows a method by name.
 *
 * Read: services/cluster, as an example; declaration, implementation, implement (request, surplus_fields, response,
 * pending_response, message_streams), service, host, errors, frequent_heartbeats, renewed_tokens, foreign_watchers,
 * api_metrics, audited_keys; writes/, services/, inspect/, idempotency, revocation; catalog, interceptors/,
 * assemble.
 */
export { ApiMetrics } from "./api_metrics.ts";
export { services, withBuiltOnServices } from "./assemble.ts";
export { declaredMethods, DIRECT_PATHS, serviceDescriptors } from "./catalog.ts";
export { allErrors, ApiError } from "./errors.ts";
export { implement } from "./implement.ts";
export { ClusterEvents, type ConsoleSetting } from "./inspect/mod.ts";
export { AUDIT_NAME_SIZE_MAX, auditOwnChanges, withoutChanges } from "./interceptors/mod.ts";
export { type Renewal, RenewedTokens } from "./renewed_tokens.ts";
export { decode, decodeStreamed } from "./request.ts";
export { fail } from "./response.ts";
export { calledBy } from "./service.ts";
export { positionAt, SELF_CONTAINED_METADATA } from "./services/mod.ts";
