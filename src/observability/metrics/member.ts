/** etcd's metrics of a member's role in the cluster, and of its requests. */

import { goName } from "../../base/text/go_syntax.ts";
import { ETCD_VERSION } from "../../base/version.ts";
import { type Member, type OperationTimes, READ_ONLY_TXN, shortVersion } from "../../member/mod.ts";
import { idText } from "../../cluster/membership/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import { counter, gauge, histogram, type HistogramSample, type Labels, type Metric } from "../prometheus/mod.ts";

/** etcd's label value for each operation, such as "DeleteRange" for DELETE_RANGE. */
const OPERATION_NAMES: ReadonlyMap<number, string> = new Map([
  ...Object.entries(RaftOperation).map(([name, operation]) => [operation, goName(name)] as const),
  [READ_ONLY_TXN, "ReadonlyTxn"],
]);

export function memberMetrics(member: Member): Metric[] {
  const { statistics } = member;
  const { leader, commitIndex, appliedIndex } = member.raftStatus;
  const { clusterVersion } = member.versions;
  const one = (labels: Labels) => [{ labels, value: 1 }];
  return [
    gauge(
      "etcd_server_has_leader",
      "Whether or not a leader exists. 1 is existence, 0 is not.",
      leader === 0n ? 0 : 1,
    ),
    gauge(
      "etcd_server_is_leader",
      "Whether or not this member is a leader. 1 if is, 0 otherwise.",
      leader === member.id ? 1 : 0,
    ),
    gauge(
      "etcd_server_is_learner",
      "Whether or not this member is a learner. 1 if is, 0 otherwise.",
      member.isLearner ? 1 : 0,
    ),
    gauge(
      "etcd_server_id",
      "Server or member ID in hexadecimal format. 1 for 'server_id' label with current ID.",
      one({ server_id: idText(member.id) }),
    ),
    gauge(
      "etcd_server_version",
      "Which version is running. 1 for 'server_version' label with current version.",
      one({ server_version: ETCD_VERSION }),
    ),
    gauge(
      "etcd_cluster_version",
      "Which version is running. 1 for 'cluster_version' label with current cluster version",
      clusterVersion === "" ? [] : one({ cluster_version: shortVersion(clusterVersion) }),
    ),
    counter(
      "etcd_server_leader_changes_seen_total",
      "The number of leader changes seen.",
      statistics.leaderChangeCount,
    ),
    counter(
      "etcd_server_heartbeat_send_failures_total",
      "The total number of leader heartbeat send failures (likely overloaded from slow disk).",
      statistics.lateHeartbeatCount,
    ),
    gauge(
      "etcd_server_proposals_committed_total",
      "The total number of consensus proposals committed.",
      commitIndex,
    ),
    gauge(
      "etcd_server_proposals_applied_total",
      "The total number of consensus proposals applied.",
      appliedIndex,
    ),
    gauge(
      "etcd_server_proposals_pending",
      "The current number of pending proposals to commit.",
      member.pendingProposalCount,
    ),
    counter(
      "etcd_server_proposals_failed_total",
      "The total number of failed proposals seen.",
      statistics.failedProposalCount,
    ),
    gauge(
      "etcd_server_snapshot_apply_in_progress_total",
      "1 if the server is applying the incoming snapshot. 0 if none.",
      member.impairments.has("INSTALLING_SNAPSHOT") ? 1 : 0,
    ),
    counter(
      "etcd_server_learner_promote_successes",
      "The total number of successful learner promotions while this member is leader.",
      statistics.promotionCount,
    ),
    counter(
      "etcd_server_learner_promote_failures",
      "The total number of failed learner promotions (likely learner not ready) while this member is leader.",
      [...statistics.failedPromotions].map(([Reason, value]) => ({ labels: { Reason }, value })),
    ),
    ...requestMetrics(member),
  ];
}

function requestMetrics({ statistics }: Member): Metric[] {
  return [
    counter(
      "etcd_server_slow_apply_total",
      "The total number of slow apply requests (likely overloaded from slow disk).",
      statistics.slowApplyCount,
    ),
    counter(
      "etcd_server_slow_read_indexes_total",
      "The total number of pending read indexes not in sync with leader's or timed out read index requests.",
      statistics.slowReadIndexCount,
    ),
    counter(
      "etcd_server_read_indexes_failed_total",
      "The total number of failed read indexes seen.",
      statistics.failedReadIndexCount,
    ),
    histogram(
      "etcd_server_request_duration_seconds",
      "Response latency distribution in seconds for each type.",
      times(statistics.requestSeconds, (type, success) => ({ success, type })),
    ),
    histogram(
      "etcd_server_apply_duration_seconds",
      "The latency distributions of v2 apply called by backend.",
      times(statistics.applySeconds, (op, success) => ({ op, success, version: "v3" })),
    ),
    histogram(
      "etcd_server_range_duration_seconds",
      "The latency distributions of txn.Range",
      [
        { labels: { success: "true" }, histogram: statistics.rangeSeconds },
        { labels: { success: "false" }, histogram: statistics.failedRangeSeconds },
      ].filter(({ histogram: { count } }) => count > 0),
    ),
  ];
}

function times(times: OperationTimes, labels: (operation: string, success: string) => Labels): HistogramSample[] {
  return [...times.entries()].map(({ operation, hasSucceeded, seconds }) => ({
    labels: labels(OPERATION_NAMES.get(operation) ?? "unknown", String(hasSucceeded)),
    histogram: seconds,
  }));
}
