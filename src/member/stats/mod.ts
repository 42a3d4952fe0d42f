/**
 * A member's report of its own state, and its metrics of the last hour and day, so that charts need no Prometheus.
 *
 * 1. A sample costs a few dozen additions every 5 seconds, and uses only counters that exist anyway.
 * 2. Memory is bounded from the start, and does not grow.
 *
 * Read: limits, readings, series, member_metrics, raft_details.
 */
export { MemberMetrics } from "./member_metrics.ts";
export { raftDetails } from "./raft_details.ts";
