/** Checks a cluster against the production checklist of docs/clustering.md, by its members' metrics. */

import { type Condition, condition, conditionOf, find } from "../../base/conditions/condition.ts";
import { nameOf } from "../../cluster/membership/mod.ts";
import { backupText, type Survey } from "../overview/mod.ts";
import { metricOf, sumOf } from "./measure.ts";

/** A compaction that is older than this does not show that something compacts regularly. */
const COMPACTION_AGE_MS_MAX = 3_600_000;
/** From this load on, calls begin to queue for the main thread. */
const BUSY_PERCENT = 70;
/** A main thread lacks a core if it waits for one this long. A shorter wait counts if the thread has no idle time. */
const STARVED_PERCENT = 25;
const STARVED_BUSY_PERCENT = 10;
const RETENTION = "keelson_retention_auto_compaction";
const WAIT_SECONDS = "keelson_main_thread_wait_seconds_total";
const MAIN_THREAD_SECONDS = "keelson_main_thread_cpu_seconds_total";

/** A page of metrics, and the local time at which it was read. */
export interface Sample {
  readonly page: string;
  readonly atMs: number;
}

/** Returns no condition if the backup has a finding of its own, or if it is not known whether there is one. */
export function backupCondition(survey: Survey): Condition | undefined {
  const { backup } = survey;
  if (backup === "none") return conditionOf("BACKUP_ABSENT");
  return backup?.restorable_ms ? condition("BACKUP_RESTORABLE", { summary: backupText(survey) }) : undefined;
}

/** `pages` has each member's metrics, or "" if they could not be read. Nothing is claimed without any. */
export function compactionCondition({ members }: Survey, pages: readonly string[]): Condition | undefined {
  const withSetting = (metric: string, value: number) => members.filter((_, i) => metricOf(pages[i], metric) === value);
  const byQuota = withSetting("keelson_quota_auto_compaction", 1);
  if (byQuota.length > 0) return condition("COMPACTED_BY_MEMBERS", { members: byQuota.map(nameOf) });
  // Only the leader applies its retention, and any voter may become the leader.
  const retaining = withSetting(RETENTION, 1);
  const lacking = withSetting(RETENTION, 0).filter(({ isLearner }) => !isLearner);
  if (retaining.length > 0 && lacking.length > 0) {
    return condition("RETENTION_PARTIAL", { members: lacking.map(nameOf) });
  }
  if (retaining.some(({ id, response }) => response?.leader === id)) {
    return condition("COMPACTED_BY_MEMBERS", { members: retaining.map(nameOf) });
  }
  const isExplained = members.some(({ conditions }) => find(conditions, "COMPACTION_DENIED"));
  if (isExplained || pages.every((page) => page === "")) return undefined;
  const lastSeconds = Math.max(...pages.map((page) => metricOf(page, "etcd_debugging_mvcc_db_compaction_last") || 0));
  const ageMs = 1000 * Math.max(0, Math.round(Date.now() / 1000 - lastSeconds));
  return ageMs > COMPACTION_AGE_MS_MAX ? conditionOf("COMPACTION_ABSENT") : condition("COMPACTED_BY_OTHERS", { ageMs });
}

/** Compares two samples of one member. Returns no condition for etcd, or if the member has restarted between them. */
export function mainThreadCondition(first: Sample, second: Sample): Condition | undefined {
  const totalSeconds = metricOf(second.page, MAIN_THREAD_SECONDS);
  const seconds = totalSeconds - metricOf(first.page, MAIN_THREAD_SECONDS);
  if (!(seconds >= 0)) return undefined;
  const uptimeMs = second.atMs - 1000 * metricOf(second.page, "process_start_time_seconds");
  const percentOf = (seconds: number, ms: number): number => Math.min(100, Math.round(1e5 * seconds / Math.max(1, ms)));
  const percent = percentOf(seconds, second.atMs - first.atMs);
  const facts = { percent, averagePercent: percentOf(totalSeconds, uptimeMs) };
  const waitSeconds = metricOf(second.page, WAIT_SECONDS) - metricOf(first.page, WAIT_SECONDS);
  const waitPercent = percentOf(waitSeconds || 0, second.atMs - first.atMs);
  if (waitPercent >= (percent + waitPercent < BUSY_PERCENT ? STARVED_PERCENT : STARVED_BUSY_PERCENT)) {
    return condition("MAIN_THREAD_STARVED", { ...facts, waitPercent });
  }
  if (percent < BUSY_PERCENT) return condition("MAIN_THREAD_FREE", facts);
  const growthOf = (name: string): number => sumOf(second.page, name) - sumOf(first.page, name);
  const isRelayed = growthOf("keelson_front_calls_total") > growthOf("grpc_server_started_total") / 2;
  return condition(isRelayed ? "MAIN_THREAD_FULL" : "MAIN_THREAD_SHARED", facts);
}
