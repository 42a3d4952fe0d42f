/** etcd's disk metrics: the WAL, the database and snapshots. */

import { exponentialBounds, Histogram } from "../../base/histogram.ts";
import type { Member } from "../../member/mod.ts";
import { gauge, histogram, type Metric } from "../prometheus/mod.ts";

/** An empty histogram for steps that only etcd has. It has etcd's buckets, so that queries over mixed clusters work. */
const NEVER = new Histogram(exponentialBounds(0.001, 2, 14));

export function diskMetrics({ statistics, databaseSizes }: Member): Metric[] {
  return [
    histogram(
      "etcd_disk_wal_fsync_duration_seconds",
      "The latency distributions of fsync called by WAL.",
      statistics.walSyncSeconds,
    ),
    histogram(
      "etcd_disk_wal_write_duration_seconds",
      "The latency distributions of write called by WAL.",
      statistics.walWriteSeconds,
    ),
    gauge("etcd_disk_wal_write_bytes_total", "Total number of bytes written in WAL.", statistics.walWrittenSize),
    gauge(
      "etcd_mvcc_db_total_size_in_bytes",
      "Total size of the underlying database physically allocated in bytes.",
      databaseSizes.total,
    ),
    gauge(
      "etcd_mvcc_db_total_size_in_use_in_bytes",
      "Total size of the underlying database logically in use in bytes.",
      databaseSizes.inUse,
    ),
    histogram(
      "etcd_disk_backend_commit_duration_seconds",
      "The latency distributions of commit called by backend.",
      statistics.databaseSyncSeconds,
    ),
    histogram(
      "etcd_debugging_disk_backend_commit_write_duration_seconds",
      "The latency distributions of commit.write called by bboltdb backend.",
      statistics.databaseWriteSeconds,
    ),
    histogram(
      "etcd_debugging_disk_backend_commit_rebalance_duration_seconds",
      "The latency distributions of commit.rebalance called by bboltdb backend.",
      NEVER,
    ),
    histogram(
      "etcd_debugging_disk_backend_commit_spill_duration_seconds",
      "The latency distributions of commit.spill called by bboltdb backend.",
      NEVER,
    ),
    histogram(
      "etcd_disk_backend_defrag_duration_seconds",
      "The latency distribution of backend defragmentation.",
      statistics.defragmentSeconds,
    ),
    gauge(
      "etcd_disk_defrag_inflight",
      "Whether or not defrag is active on the member. 1 means active, 0 means not.",
      statistics.defragmentingCount > 0 ? 1 : 0,
    ),
    histogram(
      "etcd_disk_backend_snapshot_duration_seconds",
      "The latency distribution of backend snapshots.",
      statistics.databaseReadSeconds,
    ),
    histogram(
      "etcd_snap_fsync_duration_seconds",
      "The latency distributions of fsync called by snap.",
      statistics.snapshotSyncSeconds,
    ),
    histogram(
      "etcd_debugging_snap_save_marshalling_duration_seconds",
      "The marshalling cost distributions of save called by snapshot.",
      NEVER,
    ),
    histogram(
      "etcd_debugging_snap_save_total_duration_seconds",
      "The total latency distributions of save called by snapshot.",
      statistics.snapshotSaveSeconds,
    ),
    histogram(
      "etcd_snap_db_fsync_duration_seconds",
      "The latency distributions of fsyncing .snap.db file",
      statistics.receivedSyncSeconds,
    ),
    histogram(
      "etcd_snap_db_save_total_duration_seconds",
      "The total latency distributions of v3 snapshot save",
      statistics.receivedSaveSeconds,
    ),
  ];
}
