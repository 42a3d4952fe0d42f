/**
 * Space management: the member's capacity, compaction, the NOSPACE alarm, and warnings before the quota is reached.
 *
 * It knows nothing of files or of the peer protocol: sizes and reports are handed to it. Its thresholds are those of
 * capacity_model.ts.
 *
 * Invariants
 * 1. Compacted rows never count against the quota, whether or not the compaction has removed them yet
 *    (`Quota.measure`).
 * 2. No write that only frees space waits for capacity, or is refused for it. Only a full backlog of the WAL
 *    holds back writes of every kind.
 * 3. A shortage of disk space or memory raises no alarm. It is reported in `Capacity.view`, which all status reports
 *    use.
 * 4. A compaction drops the oldest history first, and only if that brings a resource within its limit.
 *
 * Read: capacity_model, capacity (backlog, growth, peer_capacity, capacity_view), reclaimer (history_survey); the rest stands alone.
 */

export type { Capacity } from "./capacity.ts";
export * from "./capacity_model.ts";
export { capacityConditions, type CapacityView } from "./capacity_view.ts";
export { CompactionQueue } from "./compaction_queue.ts";
export { HistorySurvey } from "./history_survey.ts";
export { logQuota } from "./quota_log.ts";
export { SpaceAlarm } from "./space_alarm.ts";
export { SpaceMonitor } from "./space_monitor.ts";
export { assembleSpace, type SpaceSubsystem } from "./assemble.ts";
