/**
 * The page of /metrics: every metric of etcd 3.7.1 under its name, type, labels and buckets, and our own as
 * `keelson_*`. docs/monitoring.md says which of etcd's mean something else here.
 *
 * 1. Counters are plain numbers in the modules that count. The page reads them all in one event-loop iteration, and
 *    costs nothing between scrapes.
 * 2. The number of label values is limited, so no client can create series without end.
 * 3. An event that has never happened has no sample if etcd would have none.
 *
 * Read: page (writing it in steps), member, store, disk, assumed, peers, calls, process, own, values, namespaces.
 *
 * These are always 0: `etcd_debugging_disk_backend_commit_{rebalance,spill}_duration_seconds` and
 * `etcd_debugging_snap_save_marshalling_duration_seconds`. So are `etcd_debugging_store_*` and `etcd_grpc_proxy_*`, as
 * in etcd.
 */
import type { ApiMetrics } from "../../api/mod.ts";
import type { Budget } from "../../transport/admission/mod.ts";
import type { OperationsMetrics } from "../../http/mod.ts";
import type { Method } from "../../transport/rpc/call/mod.ts";
import type { Member } from "../../member/mod.ts";
import type { PeerStatistics } from "../../cluster/peer/mod.ts";
import { assumedMetrics } from "./assumed.ts";
import { apiMetrics, callMetrics, operationsMetrics } from "./calls.ts";
import { diskMetrics } from "./disk.ts";
import { memberMetrics } from "./member.ts";
import { ownMetrics } from "./own.ts";
import { valueMetrics } from "./values.ts";
import { peerMetrics } from "./peers.ts";
import type { ProcessMetrics } from "./process.ts";
import { storeMetrics } from "./store.ts";
import { gauge, type Metric } from "../prometheus/mod.ts";

export { namespaceMetrics } from "./namespaces.ts";
export { conditionMetrics } from "./own.ts";
export { MetricsPage } from "./page.ts";
export { ProcessMetrics } from "./process.ts";

/** The objects from which the metrics are read. */
export interface MetricsSources {
  readonly member: Member;
  readonly peers: PeerStatistics;
  readonly budget: Budget;
  readonly methods: readonly Method[];
  readonly api: ApiMetrics;
  readonly operations: OperationsMetrics;
  readonly process: ProcessMetrics;
  readonly config: { readonly quotaAutoCompaction: boolean; readonly autoCompactionRetention?: object };
  readonly featureGates: ReadonlyMap<string, boolean>;
  /** The stage of a feature gate: "ALPHA", "BETA" or "". */
  readonly gateStage: (name: string) => string;
}

export function allMetrics(sources: MetricsSources): Metric[] {
  const { member, peers, budget, methods } = sources;
  return [
    ...memberMetrics(member),
    featureMetric(sources),
    ...storeMetrics(member),
    ...diskMetrics(member),
    ...assumedMetrics(member),
    ...peerMetrics({ memberId: member.id, members: member.members, statistics: peers }),
    ...callMetrics(methods),
    ...apiMetrics(sources.api),
    ...operationsMetrics(sources.operations),
    ...sources.process.read(),
    ...ownMetrics(member, budget),
    gauge(
      "keelson_quota_auto_compaction",
      "1 if the history is compacted before it fills the quota (--quota-auto-compaction).",
      Number(sources.config.quotaAutoCompaction),
    ),
    gauge(
      "keelson_retention_auto_compaction",
      "1 if the history is compacted after a retention (--auto-compaction-retention).",
      Number(sources.config.autoCompactionRetention !== undefined),
    ),
    ...valueMetrics(member),
  ];
}

function featureMetric({ featureGates: gates, gateStage }: MetricsSources): Metric {
  return gauge(
    "etcd_server_feature_enabled",
    "Whether or not a feature is enabled. 1 is enabled, 0 is not.",
    [...gates].map(([name, isEnabled]) => ({ labels: { name, stage: gateStage(name) }, value: isEnabled ? 1 : 0 })),
  );
}
