/** Usage and limits of namespaces. The labels avoid `namespace`, which Prometheus sets for targets in Kubernetes. */

import { NAMESPACE_LIMITS } from "../../base/namespace_limits.ts";
import type { NamespaceReport, TenantReport } from "../../member/mod.ts";
import { counter, gauge, type Metric, type Sample } from "../prometheus/mod.ts";

const REFUSALS = [...NAMESPACE_LIMITS, { name: "share", label: "share" }] as const;

/**
 * `namesTenants` includes per-tenant samples. Pass false if tenants can read /metrics, to hide them from each other.
 */
export function namespaceMetrics(report: NamespaceReport, namesTenants: boolean): Metric[] {
  const tenants = namesTenants ? report.tenants : [];
  const samples = (valueOf: (tenant: TenantReport) => number, more: Sample["labels"] = {}): Sample[] =>
    tenants.map((tenant) => ({
      labels: { ...more, name: tenant.name, prefix: tenant.prefix },
      value: valueOf(tenant),
    }));
  const highestRatio = report.tenants.slice(0, 1).map(({ quotaRatio }) => ({ labels: {}, value: quotaRatio }));
  return [
    gauge("keelson_namespaces", "Namespaces in effect.", report.namespaceCount),
    gauge(
      "keelson_namespaces_ignored",
      "Namespace definitions that are ignored because they are damaged or overlap.",
      report.ignoredCount,
    ),
    gauge(
      "keelson_namespaces_partly_enforced",
      "Namespaces whose definition has fields that this release does not know, and so does not enforce.",
      report.partlyEnforcedCount,
    ),
    gauge(
      "keelson_namespaces_history_full",
      "Tenants at their limit on history, whose puts are refused until a compaction.",
      report.historyFullCount,
    ),
    gauge(
      "keelson_namespaces_committed_ratio",
      "Sum of all namespaces' limits on bytes and history, as a part of the cluster's quota.",
      report.committedRatio,
    ),
    gauge(
      "keelson_namespace_quota_ratio",
      "Used part of a namespace's byte or key limit, whichever is larger. Without labels: the highest of all.",
      namesTenants ? samples(({ quotaRatio }) => quotaRatio) : highestRatio,
    ),
    gauge("keelson_namespace_bytes", "Bytes of a namespace's live keys and values.", samples((t) => t.tenant.liveSize)),
    gauge("keelson_namespace_keys", "Live keys of a namespace.", samples(({ tenant }) => tenant.keyCount)),
    gauge(
      "keelson_namespace_history_bytes",
      "Bytes of a namespace's old revisions that have not been compacted.",
      samples(({ tenant }) => tenant.historySize),
    ),
    gauge(
      "keelson_namespace_stored_bytes",
      "Bytes of the cluster's quota that a namespace uses, with its history and leases.",
      samples(({ tenant }) => tenant.storedSize),
    ),
    gauge(
      "keelson_namespace_leases",
      "A namespace's leases that were granted through this member.",
      samples(({ tenant }) => tenant.leaseCount),
    ),
    gauge(
      "keelson_namespace_watchers",
      "A namespace's watchers on this member.",
      samples(({ tenant }) => tenant.watcherCount),
    ),
    gauge(
      "keelson_namespace_limit",
      "A namespace's limits; 0 means none.",
      NAMESPACE_LIMITS.flatMap(({ name, label }) => samples(({ tenant }) => tenant.limits[name], { limit: label })),
    ),
    counter(
      "keelson_namespace_requests_total",
      "Number of key-value requests that this member admitted for a namespace.",
      samples(({ tenant }) => tenant.requestCount),
    ),
    counter(
      "keelson_namespace_refusals_total",
      "Number of requests that this member rejected for a namespace's limit.",
      REFUSALS.flatMap(({ name, label }) => samples(({ tenant }) => tenant.refusals[name], { limit: label })),
    ),
  ];
}
