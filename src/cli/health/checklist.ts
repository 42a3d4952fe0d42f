/** Checks a cluster for what docs/production.md sets up. */

import { type Condition, condition, type ConditionCode, conditionOf, find } from "../../base/conditions/condition.ts";
import { keyText } from "../../base/text/key_text.ts";
import { nameOf } from "../../cluster/membership/mod.ts";
import type { Finding } from "../../cluster/membership/mod.ts";
import { backupText, type Survey } from "../overview/mod.ts";
import { metricOf, samplesOf, STAGE_SECONDS, sumOf } from "./measure.ts";
import { keelsonsOf } from "./overview.ts";
import { type RetainedHistory, SHORT_HISTORY_MS } from "./retained_history.ts";

/** From this load on, calls begin to queue for the main thread. */
const BUSY_PERCENT = 70;
/** A main thread lacks a core if it waits for one this long. A shorter wait counts if the thread has no idle time. */
const STARVED_PERCENT = 25;
const STARVED_BUSY_PERCENT = 10;
/** A key is hot if its old revisions take this share of a short history, and at least this many bytes. */
const HOT_KEY_PERCENT = 50;
const HOT_KEY_SIZE_MIN = 256 * 1024;
/**
 * A member that stores less than this share of its quota, and less than this size, has no reason to compact for space.
 * Its history is then short by an operator's choice.
 */
const CROWDED_QUOTA_RATIO = 1 / 4;
const CROWDED_SIZE = 64 * 1024 * 1024;
const RETENTION = "keelson_retention_auto_compaction";
const FRONT_SECONDS = "keelson_front_cpu_seconds_total";
const WAIT_SECONDS = "keelson_main_thread_wait_seconds_total";
const MAIN_THREAD_SECONDS = "keelson_main_thread_cpu_seconds_total";

/** A page of metrics, and the local time at which it was read. */
export interface Sample {
  readonly page: string;
  readonly atMs: number;
}

/** What a member reports about its archiver. */
const ARCHIVER_CODES: readonly ConditionCode[] = [
  "BACKUP_LATE",
  "BACKUP_LACKS_SPACE",
  "BACKUP_UPKEEP_FAILING",
  "BACKUP_NOT_OWNED",
  "BACKUP_VANISHED",
];

/** Returns no condition if `findings` has one about the backup, which is then the verdict. */
export function backupCondition(survey: Survey, findings: readonly Finding[]): Condition | undefined {
  const { backup, members } = survey;
  if (findings.some(({ about }) => about === "backup") || find(findings, ...ARCHIVER_CODES)) return undefined;
  if (backup === "none") return conditionOf("BACKUP_ABSENT");
  const isStored = members.some(({ measured }) =>
    measured?.backup?.isRestorable && measured.backup.isFailing === false
  );
  if (!isStored || !backup?.restorable_ms) return conditionOf("BACKUP_UNCHECKED");
  return condition("BACKUP_RESTORABLE", { summary: backupText(survey) });
}

/** `pages` has each member's metrics, or "" if they could not be read. Nothing is claimed without any, or for etcd alone. */
export function compactionCondition(
  survey: Survey,
  pages: readonly string[],
  history: RetainedHistory,
): Condition | undefined {
  const { members } = survey;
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
  if (isExplained || pages.every((page) => page === "") || keelsonsOf(survey).length === 0) return undefined;
  return clientCompactionCondition(history);
}

/** `compaction` is the result of `compactionCondition`. Where only clients compact, they have chosen the history's length. */
export function hotKeyCondition(
  { historyAgeMs = Infinity }: Survey,
  pages: readonly string[],
  compaction: Condition | undefined,
  { shortHistory }: RetainedHistory,
): Condition | undefined {
  if (compaction?.code !== "COMPACTED_BY_MEMBERS" || historyAgeMs >= SHORT_HISTORY_MS) return undefined;
  if (!pages.some(isCrowded)) return undefined;
  const ageMs = Math.ceil(historyAgeMs / 1000) * 1000;
  if (shortHistory === undefined) return condition("HISTORY_UNCHECKED", { ageMs });
  const largest = shortHistory.key;
  if (largest === undefined || largest.history_size < HOT_KEY_SIZE_MIN) return undefined;
  const percent = Number(100n * largest.history_size / shortHistory.total!.history_size);
  if (percent < HOT_KEY_PERCENT) return undefined;
  return condition("HISTORY_CUT_SHORT", { ageMs, key: keyText(largest.name), percent });
}

function isCrowded(page: string): boolean {
  const quota = metricOf(page, "etcd_server_quota_backend_bytes");
  const used = metricOf(page, "keelson_quota_used_bytes");
  return used >= CROWDED_SIZE || (quota > 0 && used >= quota * CROWDED_QUOTA_RATIO);
}

/** A short history alone does not pass, since one manual compaction leaves it too. */
function clientCompactionCondition(
  { compactRevision, agedRevision, compactorRevision = 0 }: RetainedHistory,
): Condition {
  if (compactRevision === 0) return conditionOf("COMPACTION_ABSENT");
  if (compactRevision === undefined || agedRevision === undefined) return conditionOf("COMPACTION_UNCONFIRMED");
  if (agedRevision >= compactRevision) return conditionOf("COMPACTION_OVERDUE");
  // Kubernetes' compactor writes its key, and then compacts to an earlier revision.
  return conditionOf(compactorRevision > compactRevision ? "COMPACTED_BY_KUBERNETES" : "COMPACTION_UNCONFIRMED");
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
  const other = busiestOtherThread(first, second);
  const otherPercent = percentOf(other.seconds, second.atMs - first.atMs);
  if (otherPercent >= BUSY_PERCENT && otherPercent > percent) {
    return condition("OTHER_THREAD_FULL", { ...facts, thread: other.name, otherPercent });
  }
  if (percent < BUSY_PERCENT) return condition("MAIN_THREAD_FREE", facts);
  const growthOf = (name: string): number => sumOf(second.page, name) - sumOf(first.page, name);
  const isRelayed = growthOf("keelson_front_calls_total") > growthOf("grpc_server_started_total") / 2;
  if (!isRelayed) return condition("MAIN_THREAD_SHARED", facts);
  return condition(samplesOf(second.page, STAGE_SECONDS).size > 0 ? "MAIN_THREAD_FULL" : "MAIN_THREAD_UNAIDED", facts);
}

/** Returns the front thread or stage that has taken the most CPU time between two samples. */
function busiestOtherThread(first: Sample, second: Sample): { name: string; seconds: number } {
  let busiest = { name: "", seconds: 0 };
  for (const metric of [FRONT_SECONDS, STAGE_SECONDS]) {
    const before = samplesOf(first.page, metric);
    for (const [labels, total] of samplesOf(second.page, metric)) {
      // A thread that has just started has reported no time yet.
      const seconds = total - (before.get(labels) || total);
      if (seconds > busiest.seconds) busiest = { name: labels.replace("=", " ").replaceAll('"', ""), seconds };
    }
  }
  return busiest;
}
