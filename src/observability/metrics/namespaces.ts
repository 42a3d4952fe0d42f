/** Usage and limits of namespaces. The labels avoid `namespace`, which Prometheus sets for targets in Kubernetes. */

import type { NamespaceReport, TenantReport } from "../../member/mod.ts";
import { counter, gauge, type Metric, type Sample } from "../prometheus/mod.ts";

const LIMIT_LABELS = [["bytes", "bytes"], ["keys", "keys"], ["requestsPerSecond", "requests"]] as const;

/** `namesTenants`: false where tenants can read the page, and must not learn of each other. */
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
      "keelson_namespace_quota_ratio",
      "Used part of a namespace's byte or key limit, whichever is larger. Without labels: the highest of all.",
      namesTenants ? samples(({ quotaRatio }) => quotaRatio) : highestRatio,
    ),
    gauge("keelson_namespace_bytes", "Bytes of a namespace's live keys and values.", samples((t) => t.usage.liveSize)),
    gauge("keelson_namespace_keys", "Live keys of a namespace.", samples(({ usage }) => usage.keyCount)),
    gauge(
      "keelson_namespace_history_bytes",
      "Bytes of a namespace's old revisions that have not been compacted.",
      samples(({ usage }) => usage.historySize),
    ),
    gauge(
      "keelson_namespace_limit",
      "A namespace's limit on bytes, keys or requests per second; 0 means none.",
      LIMIT_LABELS.flatMap(([field, limit]) => samples(({ limits }) => limits[field], { limit })),
    ),
    counter(
      "keelson_namespace_requests_total",
      "Number of key-value requests that this member admitted for a namespace.",
      samples(({ requestCount }) => requestCount),
    ),
    counter(
      "keelson_namespace_refusals_total",
      "Number of requests that this member rejected for a namespace's limit.",
      LIMIT_LABELS.flatMap(([field, limit]) => samples(({ refusals }) => refusals[field], { limit })),
    ),
  ];
}
