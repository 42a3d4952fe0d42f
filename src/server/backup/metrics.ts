import type { ArchiverMetrics } from "../../backup/mod.ts";
import { counter, gauge, type Metric } from "../../observability/prometheus/mod.ts";

export function backupMetrics(statistics: ArchiverMetrics, failureCount: number, isFailing: boolean): Metric[] {
  return [
    gauge(
      "keelson_backup_restorable_timestamp_seconds",
      "Newest moment that the backup can restore; 0 if there is none, or if another member stores the backup.",
      statistics.restorableMs / 1000,
    ),
    gauge(
      "keelson_backup_lag_seconds",
      "Age of the oldest applied entry that is not in the backup, or of the newest restorable time if that stands still; 0 if another member stores it.",
      statistics.lagMs / 1000,
    ),
    gauge("keelson_backup_lag_bytes", "Bytes of WAL that were read but are not in the backup yet.", statistics.lagSize),
    gauge("keelson_backup_failing", "1 if the last attempt to store the backup has failed.", Number(isFailing)),
    counter("keelson_backup_failures_total", "Failed attempts to store the backup; each is retried.", failureCount),
    gauge(
      "keelson_backup_base_timestamp_seconds",
      "When the newest base (a copy of the whole database) was taken.",
      statistics.baseMs / 1000,
    ),
    gauge(
      "keelson_backup_verified_timestamp_seconds",
      "Time of the newest base that `backup verify` has checked.",
      statistics.verifiedMs / 1000,
    ),
  ];
}
