/**
 * keelson.v1.Inspect: what people want to know of a cluster. The console asks it, as any other client may.
 *
 * Who may see what is decided below, in the facade: by the caller's spans of keys.
 *
 * Read: who_am_i, keys, progress, long, overview, request_heads, slow_calls, service.
 */
export { ClusterEvents } from "./events.ts";
export { type InspectHost, type InspectOptions, inspectService } from "./service.ts";
export { SlowCalls } from "./slow_calls.ts";
export type { ConsoleSetting } from "./who_am_i.ts";
