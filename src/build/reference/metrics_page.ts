import { conditionOf } from "../../base/conditions/condition.ts";
import type { Clock } from "../../io/clock.ts";
import { gateStage } from "../../config/mod.ts";
import {
  allMetrics,
  auditMetrics,
  CertificateWatch,
  conditionMetrics,
  logMetrics,
  namespaceMetrics,
  ProcessMetrics,
} from "../../observability/mod.ts";
import { autoFrontMetric, autopilotMetrics, frontMetrics, stageMetric, usersFileMetrics } from "../../server/mod.ts";
import { backupMetrics } from "../../server/backup/mod.ts";
import type { Metric } from "../../observability/prometheus/mod.ts";
import { anything } from "./anything.ts";
import { cell, code, table } from "./markdown.ts";

/** Descriptions of the metrics that keep etcd's name and help text, but measure something else in Keelson. */
const DIFFERENCES: Readonly<Record<string, string>> = {
  etcd_disk_wal_fsync_duration_seconds:
    "also counts the wait for a thread and for the CPU, before and after the fsync.",
  etcd_disk_wal_write_duration_seconds: "equals the fsync duration, since one operation does both.",
  etcd_disk_backend_commit_duration_seconds: "a checkpoint's sync, which no request waits for.",
  etcd_mvcc_db_total_size_in_use_in_bytes: "the bytes that count against the quota.",
  etcd_mvcc_db_open_read_transactions: "long reads that pin old revisions.",
  etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds: "each compaction's longest step.",
};

export function metricsPage(): string {
  const metrics = everyMetric().sort((a, b) => a.name < b.name ? -1 : 1);
  const tableOf = (isOurs: boolean) =>
    table(
      ["metric", "type", "labels", "meaning"],
      metrics.filter(({ name }) => name.startsWith("keelson_") === isOurs)
        .map((metric) => [code(metric.name), metric.type, labelsOf(metric).map(code).join(", "), meaningOf(metric)]),
    );
  return `# Metrics

What \`/metrics\` serves. [Monitoring](../monitoring.md) says how to scrape it, and
[alerts.yml](../../deploy/alerts.yml) has alerting rules. A metric without a sample is left out until there is one.

## Keelson's own

${tableOf(true)}
## etcd's

The \`grpc_server_*\` metrics also count Connect, gRPC-Web and the JSON gateway.

${tableOf(false)}`;
}

function everyMetric(): Metric[] {
  const certificates = new CertificateWatch({ clock: anything<Clock>(), expiries: anything(), log: anything() });
  return [
    ...allMetrics({
      member: anything(),
      peers: anything(),
      budget: anything(),
      api: anything(),
      operations: anything(),
      methods: [{ path: "/service/method", kind: "unary", handle: anything(), metrics: anything() }],
      process: new ProcessMetrics(),
      config: anything(),
      featureGates: new Map([["StopGRPCServiceOnDefrag", true]]),
      gateStage,
    }),
    ...namespaceMetrics(anything(), true),
    ...certificates.metrics(),
    ...logMetrics({ droppedCount: 0 }),
    ...backupMetrics(anything(), 0, false),
    ...autopilotMetrics([], 0),
    ...conditionMetrics([conditionOf("STARTING")]),
    ...usersFileMetrics(false),
    ...auditMetrics(anything()),
    autoFrontMetric(0),
    ...frontMetrics([{ connectionCount: 0, relay: undefined, statistics: undefined }]),
    stageMetric([{ name: "log", cpuSeconds: 0 }]),
  ];
}

function meaningOf({ name, help }: Metric): string {
  return name in DIFFERENCES ? `**Differs from etcd:** ${DIFFERENCES[name]}` : cell(help);
}

function labelsOf({ value }: Metric): string[] {
  return Array.isArray(value) ? [...new Set(value.flatMap(({ labels }) => Object.keys(labels)))].sort() : [];
}
