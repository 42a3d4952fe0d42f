/**
 * How a member is doing: what it says of itself, and some dozen statistics of the last hour and day, so that charts need no
 * Prometheus.
 *
 * 1. Reading costs some dozen additions every 5 seconds; nothing is counted here that is not counted anyway.
 * 2. Memory is bounded from the start, and does not grow.
 *
 * Read: process, readings, series, statistics.
 */
export { MemberMetrics } from "./member_metrics.ts";
export { raftDetails } from "./raft_details.ts";
