/**
 * etcd's gRPC proxy. It serves a member's API by calling the cluster behind it, and reduces that cluster's load: equal
 * watches share one upstream watch, and serializable ranges are cached.
 *
 * It knows nothing of flags, sockets or host names. It is given transports to the members, and returns `Method`s for
 * the protocol handlers.
 *
 * Invariants
 * 1. No client sees data that it may not read: results are shared only among calls that carry the same token, and
 *    nothing is served from memory for more than seconds after the cluster last allowed it.
 * 2. A watch delivers every event once and in order, as a member does, whatever becomes of members and connections.
 * 3. All that the proxy keeps for a client counts in the memory budget of its connection: requests, responses,
 *    watchers, keep-alives. Responses and events wait for space in it, and never pause a stream that other clients
 *    share.
 * 4. With a namespace no key outside of it can be named, read or watched, by any service. Leases are not namespaced:
 *    revoking one deletes all its keys.
 * 5. Every new watcher on the shared stream starts at the member's current revision, so no client's start
 *    revision stops the progress responses of others.
 * 6. A client is sent nothing between the fragments of one response.
 *
 * With several endpoints, each is checked with a linearizable read twice a second, and calls go in turn to those that
 * pass. A client's running watch stream moves only after 15 silent seconds, because a move ends a watch whose last
 * revision has been compacted.
 *
 * Read in this order: limits, routes, upstream_member, upstream, passed_on, admitted_call, forward, namespace,
 * range_cache, written_keys, leasing, kv, watch_message, feed_stream, watch_group, watch, lease, cluster, health, claims,
 * message_log, proxy.
 *
 * Differences from etcd:
 * - A slow watcher catches up; etcd's proxy closes it after 50 ms.
 * - With key leasing, each write is executed once; etcd's proxy executes some twice, so versions advance by two and
 *   `del` reports 0.
 */

export { forwardClaim } from "./claims.ts";
export { GrpcProxy, type ProxyAddress } from "./proxy.ts";
export { PROXY_SYNC_TIMEOUT_MS, PROXY_WINDOW_SIZE } from "./limits.ts";
export { asRpcError } from "./passed_on.ts";
export { Upstream } from "./upstream.ts";
