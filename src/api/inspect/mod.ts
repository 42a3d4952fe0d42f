/**
 * keelson.v1.Inspect: read-only views of a cluster's keys, health and activity, for the console and any other client.
 *
 * It does not filter keys by permission. The member's facade does, by the key ranges that the caller may read.
 *
 * Read: who_am_i, keys, progress, long, events, overview, request_heads, slow_calls, all_members, top,
 * last_renewals, service.
 */
export { ClusterEvents } from "./events.ts";
export { type InspectHost, type InspectOptions, inspectService } from "./service.ts";
export { SlowCalls } from "./slow_calls.ts";
export type { ConsoleSetting } from "./who_am_i.ts";
