/** etcd's metrics of the data: keys, leases, watchers, compactions, and the space that they take. */

import type { Member } from "../../member/mod.ts";
import { idText } from "../../cluster/membership/mod.ts";
import { counter, gauge, histogram, type Metric } from "../prometheus/mod.ts";

export function storeMetrics(member: Member): Metric[] {
  const { statistics, facade: { alarms, usage } } = member;
  const { operations } = usage;
  return [
    counter("etcd_mvcc_range_total", "Total number of ranges seen by this member.", operations.ranges),
    counter("etcd_mvcc_put_total", "Total number of puts seen by this member.", operations.puts),
    counter("etcd_mvcc_delete_total", "Total number of deletes seen by this member.", operations.deletes),
    counter("etcd_mvcc_txn_total", "Total number of txns seen by this member.", operations.txns),
    gauge(
      "etcd_debugging_mvcc_total_put_size_in_bytes",
      "The total size of put kv pairs seen by this member.",
      operations.putSize,
    ),
    gauge("etcd_debugging_mvcc_keys_total", "Total number of keys.", usage.keyCount),
    gauge("etcd_debugging_mvcc_current_revision", "The current revision of store.", usage.revision),
    gauge(
      "etcd_debugging_mvcc_compact_revision",
      "The revision of the last compaction in store.",
      usage.compactRevision,
    ),
    gauge("etcd_debugging_mvcc_watch_stream_total", "Total number of watch streams.", usage.watchStreamCount),
    gauge("etcd_debugging_mvcc_watcher_total", "Total number of watchers.", usage.watcherCount),
    gauge(
      "etcd_debugging_mvcc_slow_watcher_total",
      "Total number of unsynced slow watchers.",
      usage.slowWatcherCount,
    ),
    counter(
      "etcd_debugging_mvcc_events_total",
      "Total number of events sent by this member.",
      usage.sentEventCount,
    ),
    gauge(
      "etcd_debugging_mvcc_pending_events_total",
      "Total number of pending events to be sent.",
      usage.queuedEventCount,
    ),
    gauge(
      "etcd_mvcc_db_open_read_transactions",
      "The number of currently open read transactions",
      usage.pinCount,
    ),
    gauge("etcd_debugging_auth_revision", "The current revision of auth store.", usage.authRevision),
    histogram(
      "etcd_mvcc_hash_duration_seconds",
      "The latency distribution of storage hash operation.",
      statistics.hashSeconds,
    ),
    histogram(
      "etcd_mvcc_hash_rev_duration_seconds",
      "The latency distribution of storage hash by revision operation.",
      statistics.hashKvSeconds,
    ),
    gauge(
      "etcd_debugging_server_alarms",
      "Alarms for every member in cluster. 1 for 'server_id' label with current ID. " +
        "2 for 'alarm_type' label with type of this alarm",
      alarms.map(({ memberId, name }) => ({
        labels: { alarm_type: name, server_id: idText(memberId) },
        value: 1,
      })),
    ),
    gauge(
      "etcd_server_quota_backend_bytes",
      "Current backend storage quota size in bytes.",
      usage.quotaLimit,
    ),
    ...leaseMetrics(member),
    ...compactionMetrics(member),
    ...FORMER_STORE,
  ];
}

function leaseMetrics({ statistics }: Member): Metric[] {
  return [
    counter(
      "etcd_debugging_lease_granted_total",
      "The total number of granted leases.",
      statistics.leasesGrantedCount,
    ),
    counter(
      "etcd_debugging_lease_revoked_total",
      "The total number of revoked leases.",
      statistics.leasesRevokedCount,
    ),
    counter(
      "etcd_debugging_lease_renewed_total",
      "The number of renewed leases seen by the leader.",
      statistics.leasesRenewedCount,
    ),
    counter(
      "keelson_lease_renewals_failed_total",
      "Lease renewals of this member's clients that got no response from a leader in time.",
      statistics.failedRenewalCount,
    ),
    counter(
      "keelson_lease_renewals_late_total",
      "Lease renewals of this member's clients that took longer than a third of the TTL.",
      statistics.lateRenewalCount,
    ),
    histogram("etcd_debugging_lease_ttl_total", "Bucketed histogram of lease TTLs.", statistics.leaseTtls),
    counter(
      "etcd_debugging_server_lease_expired_total",
      "The total number of expired leases.",
      statistics.leasesExpiredCount,
    ),
  ];
}

function compactionMetrics({ statistics }: Member): Metric[] {
  return [
    histogram(
      "etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds",
      "Bucketed histogram of index compaction pause duration.",
      statistics.compactionLongestPauseMs,
    ),
    histogram(
      "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
      "Bucketed histogram of db compaction pause duration.",
      statistics.compactionPauseMs,
    ),
    histogram(
      "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
      "Bucketed histogram of db compaction total duration.",
      statistics.compactionTotalMs,
    ),
    gauge(
      "etcd_debugging_mvcc_db_compaction_last",
      "The unix time of the last db compaction. Resets to 0 on start.",
      Math.floor(statistics.lastCompactionMs / 1000),
    ),
    counter(
      "etcd_debugging_mvcc_db_compaction_keys_total",
      "Total number of db keys compacted.",
      statistics.compactedCount,
    ),
  ];
}

/**
 * An etcd member exports metrics of its unused v2 store, and of its proxy, which is another process. They are all 0.
 */
const FORMER_STORE: readonly Metric[] = [
  counter(
    "etcd_debugging_store_reads_total",
    "Total number of reads action by (get/getRecursive), local to this member.",
    [{ labels: { action: "getRecursive" }, value: 0 }],
  ),
  counter(
    "etcd_debugging_store_writes_total",
    "Total number of writes (e.g. set/compareAndDelete) seen by this member.",
    ["create", "set"].map((action) => ({ labels: { action }, value: 0 })),
  ),
  counter("etcd_debugging_store_expires_total", "Total number of expired keys.", 0),
  counter(
    "etcd_debugging_store_watch_requests_total",
    "Total number of incoming watch requests (new or reestablished).",
    0,
  ),
  gauge("etcd_debugging_store_watchers", "Count of currently active watchers.", 0),
  gauge("etcd_grpc_proxy_watchers_coalescing_total", "Total number of current watchers coalescing", 0),
  counter("etcd_grpc_proxy_events_coalescing_total", "Total number of events coalescing", 0),
  gauge("etcd_grpc_proxy_cache_keys_total", "Total number of keys/ranges cached", 0),
  gauge("etcd_grpc_proxy_cache_hits_total", "Total number of cache hits", 0),
  gauge("etcd_grpc_proxy_cache_misses_total", "Total number of cache misses", 0),
];
