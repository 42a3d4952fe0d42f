/** Keelson's own metrics, which etcd does not have. */

import process from "node:process";
import { type Condition } from "../../base/conditions/condition.ts";
import type { Budget } from "../../transport/admission/mod.ts";
import { KEELSON_VERSION } from "../../base/version.ts";
import { Level, type Member, neededCapacity } from "../../member/mod.ts";
import { counter, gauge, histogram, type Metric } from "../prometheus/mod.ts";

export function ownMetrics(member: Member, budget: Budget): Metric[] {
  const { statistics, space, facade: { usage } } = member;
  const { disk, sizes: { file }, refusal } = member.capacity;
  const codes = member.conditions.map(({ code }) => code);
  return [
    gauge("keelson_build_info", "Always 1. The labels give the versions of Keelson and its runtime.", [{
      labels: { runtime: runtimeName(), version: KEELSON_VERSION },
      value: 1,
    }]),
    histogram(
      "keelson_loop_turn_seconds",
      "Duration of the iterations of the member's main loop, during which nothing else runs.",
      member.turnSeconds,
    ),
    gauge(
      "keelson_loop_turn_longest_seconds",
      "Longest iteration of the member's main loop since it started.",
      member.turnLongestMs / 1000,
    ),
    gauge("keelson_leases", "Leases granted and not revoked.", usage.leaseCount),
    gauge(
      "keelson_auth_tokens",
      "Simple tokens that this member knows. A token that a change of users has revoked counts until its TTL expires.",
      usage.tokenCount,
    ),
    gauge(
      "keelson_watch_lag_revisions",
      "Revisions by which the slowest watcher lags.",
      usage.watchLag,
    ),
    gauge(
      "keelson_watch_queued_bytes",
      "Bytes of watch responses that clients have not read yet.",
      usage.queuedWatchSize,
    ),
    gauge("keelson_slab_allocated_bytes", "Memory of the slabs that hold revisions.", usage.slabAllocated),
    gauge("keelson_slab_live_bytes", "Bytes of revisions in memory that can be read.", usage.slabLive),
    gauge("keelson_shelved_bytes", "Bytes of values that only the database file has.", usage.evicted),
    gauge(
      "keelson_quota_used_bytes",
      "Bytes that count against the quota: live keys, their history and leases.",
      usage.quotaUsed,
    ),
    gauge("keelson_tombstone_bytes", "Bytes of tombstones, which the quota does not count.", usage.tombstoneSize),
    gauge(
      "keelson_quota_warning_ratio",
      "Highest quota warning threshold that usage currently exceeds: 0, 0.8 or 0.9.",
      space.warningRatio,
    ),
    gauge(
      "keelson_quota_prefix_bytes",
      "Bytes used by the largest key prefixes at the last quota warning.",
      space.largestPrefixes.map(({ prefix, size }) => ({ labels: { prefix }, value: size })),
    ),
    gauge(
      "keelson_disk_capacity_bytes",
      "Space that the database can take on its disk: the free space and its own files.",
      file.capacity,
    ),
    gauge(
      "keelson_disk_needed_bytes",
      "Capacity with which the database can always be rewritten.",
      Math.ceil(neededCapacity(file)),
    ),
    gauge("keelson_disk_full", "1 while the disk has only its reserve left.", disk >= Level.FULL ? 1 : 0),
    gauge("keelson_puts_refused", "1 while puts are refused for lack of disk space or memory.", refusal ? 1 : 0),
    gauge(
      "keelson_disk_stalled_seconds",
      "Time for which the current WAL write has been stalled; 0 if it is not.",
      member.disk.stalledMs / 1000,
    ),
    counter(
      "keelson_disk_stalls_total",
      "Number of stalled WAL writes.",
      statistics.diskStallCount,
    ),
    counter(
      "keelson_disk_stall_leader_transfers_total",
      "Number of leadership transfers caused by a stalled disk.",
      statistics.diskHandOverCount,
    ),
    counter(
      "keelson_proposals_repeated_total",
      "Number of times that this member proposed a write again, after a failover, a lost message or a change of users.",
      statistics.repeatedProposalCount,
    ),
    gauge(
      "keelson_forked_peers",
      "Number of reachable peers whose logs have forked from this member's.",
      codes.filter((code) => code === "FORKED").length,
    ),
    gauge(
      "keelson_quarantine",
      "1 while this member is in quarantine because its data differs from its peers' or is damaged; 2 if it will not repair itself.",
      member.quarantineAdvice !== undefined ? 2 : member.impairments.has("QUARANTINED") ? 1 : 0,
    ),
    counter(
      "keelson_quarantines_total",
      "Number of times this member entered quarantine.",
      statistics.quarantineCount,
    ),
    counter(
      "keelson_data_rebuilds_total",
      "Number of times this member rebuilt its data from a peer's.",
      statistics.rebuildCount,
    ),
    gauge(
      "keelson_data_damaged",
      "1 while this member knows of damage in its database file, or is in quarantine.",
      codes.includes("DAMAGED") ? 1 : 0,
    ),
    counter(
      "keelson_damaged_files_total",
      "Number of database files in which damage was found, whether or not they have been healed.",
      statistics.damagedFileCount,
    ),
    counter(
      "keelson_scrub_bytes_total",
      "Bytes of the database file that the scrub has read.",
      statistics.scrubbedSize,
    ),
    counter("keelson_scrub_passes_total", "Number of complete passes of the scrub.", statistics.scrubPassCount),
    ...budgetMetrics(budget),
  ];
}

function budgetMetrics(budget: Budget): Metric[] {
  return [
    gauge(
      "keelson_buffered_bytes",
      "Bytes held for clients: requests not yet complete and responses not yet sent.",
      budget.used,
    ),
    gauge("keelson_buffered_peak_bytes", "Peak of the bytes buffered for clients.", budget.peak),
    gauge("keelson_buffered_limit_bytes", "Limit on the bytes buffered for clients.", budget.limit),
    counter(
      "keelson_client_refusals_total",
      "Number of requests and connections rejected by a limit.",
      Object.entries(budget.refusals).map(([limit, value]) => ({ labels: { limit }, value })),
    ),
    gauge("keelson_buffer_waiting_calls", "Client calls that wait for buffer space.", budget.waitingCount),
    gauge("keelson_client_connections", "Open client connections.", budget.connections.used),
    gauge("keelson_client_calls", "Open client calls.", budget.calls.used),
    gauge(
      "keelson_client_buffered_bytes",
      "Bytes buffered per client address, for at most ten clients with more than 1 MiB.",
      budget.largestClients().map(({ address, size }) => ({ labels: { client: address }, value: size })),
    ),
  ];
}

/** Returns the runtime and its version, such as "bun 1.4.5". */
function runtimeName(): string {
  const { bun, deno, node } = process.versions as Readonly<Record<string, string | undefined>>;
  return bun !== undefined ? `bun ${bun}` : deno !== undefined ? `deno ${deno}` : `node ${node}`;
}

export function conditionMetrics(conditions: readonly Condition[]): Metric[] {
  const distinct = new Map(conditions.map(({ code, severity }) => [code, { labels: { code, severity }, value: 1 }]));
  return [gauge("keelson_condition", "1 for each condition that this member has now.", [...distinct.values()])];
}
