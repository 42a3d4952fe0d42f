import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { deepStrictEqual } from "node:assert/strict";
import { executeOrThrow } from "../../processes/execute.ts";
import type { Case } from "../context.ts";
import { ALERT_RULES, evaluateMixin, MIXIN_NEEDS, PROMTOOL } from "../prometheus.ts";

const MIXIN_RULES = `((import 'config.libsonnet') + (import 'alerts/alerts.libsonnet') + { _config+:: {
  etcd_selector: 'job=~".*(etcd|keelson).*"', etcd_instance_labels: 'instance, pod, node, zone',
} }).prometheusAlerts.groups[0].rules`;
/** Longer than any rule waits. */
const MINUTES = 26;

/** The labels of member `n` of a cluster, as each way of discovering targets sets them. */
const DISCOVERIES: readonly ((cluster: string, n: number) => string)[] = [
  (cluster, n) => `job="etcd-${cluster}",instance="${cluster}${n}"`,
  (cluster, n) => `job="keelson",namespace="${cluster}",service="s",instance="${cluster}${n}",pod="p${n}",node="n${n}"`,
  (cluster, n) => `job="kube-etcd",cluster="${cluster}",instance="${cluster}${n}",pod="p${n}",zone="z${n}"`,
];

/**
 * The series of three members, by metric and labels. A number is constant, and a string is in promtool's notation, one
 * value a minute. Undefined: the member has no such series.
 */
type Values = Readonly<Record<string, readonly (number | string | undefined)[]>>;

interface Situation {
  readonly values: Values;
  /** The alerts that fire, as "name severity". */
  readonly firing: readonly string[];
  /** The alerts of etcd's mixin that fire, if they differ. */
  readonly mixin?: readonly string[];
}

const perSecond = (rate: number): string => `0+${rate * 60}x${MINUTES}`;

/** Every observation of the first member is between the two bounds. */
function histogram(name: string, lower: number, upper: number, labels = ""): Values {
  const bucket = (bound: number | string): string => `${name}_bucket{le="${bound}",${labels}}`;
  return { [bucket(lower)]: [0], [bucket(upper)]: [perSecond(1)], [bucket("+Inf")]: [perSecond(1)] };
}

/** What the first `upCount` members know of their peers. The others are no scrape targets. */
function peers(upCount: number): Values {
  const values: Record<string, (number | undefined)[]> = { up: Array(upCount).fill(1) };
  for (let local = 0; local < upCount; local++) {
    for (const remote of [0, 1, 2]) {
      const labels = `{Local="${local}",Remote="${remote}",}`;
      values[`etcd_network_known_peers${labels}`] = [...Array(local), 1];
      if (remote !== local) values[`etcd_network_active_peers${labels}`] = [...Array(local), Number(remote < upCount)];
    }
  }
  return values;
}

const failing = (percent: number, code = "Unavailable"): Values => ({
  'grpc_server_handled_total{grpc_code="OK",}': [perSecond(100 - percent)],
  [`grpc_server_handled_total{grpc_code="${code}",}`]: [perSecond(percent)],
});

const [COMMITTED, APPLIED] = ["etcd_server_proposals_committed_total", "etcd_server_proposals_applied_total"];
const [SIZE, IN_USE] = ["etcd_mvcc_db_total_size_in_bytes", "etcd_mvcc_db_total_size_in_use_in_bytes"];
const STAGGERED = [4000, 2000, 0].map((start) => `${start}+6000x${MINUTES}`);
const RESTORED = Array(3).fill(`50000+0x${MINUTES - 4} 5+0x3`);
const ELECTIONS = { etcd_server_leader_changes_seen_total: [perSecond(1 / 60), perSecond(1 / 60)] };
const QUOTA = { etcd_server_quota_backend_bytes: [1e9] };
const KEELSON = { keelson_build_info: [1] };
const FSYNC = "etcd_disk_wal_fsync_duration_seconds";
const DOWN = "etcdMembersDown warning";
const NO_QUORUM = "etcdInsufficientMembers critical";
const FILLING = "etcdDatabaseQuotaFilling warning";
const FULL = "etcdDatabaseQuotaLowSpace critical";
const FAILED = "etcdHighNumberOfFailedGRPCRequests";
const NOT_SERVING = "KeelsonNotServing critical";
const reporting = (code: string, severity: string, members: Values[string]): Values => ({
  [`keelson_condition{code="${code}",severity="${severity}",}`]: members,
});
/** A value that changes between `a` and `b` every minute. */
const alternating = (a: number, b: number | "stale"): string => `${a} ${b} `.repeat(MINUTES / 2) + a;
const FRAGMENTED = "etcdDatabaseHighFragmentationRatio warning";

/** Each situation is evaluated beside a healthy cluster with other values. */
const HEALTHY: Values = { ...peers(3), [COMMITTED]: [90_000, 90_000, 90_000], [APPLIED]: [90_000, 90_000, 90_000] };
const SITUATIONS: readonly Situation[] = [
  { values: { keelson_autopilot_waiting: [1, 0, 0] }, firing: ["KeelsonAutopilotWaiting warning"], mixin: [] },
  { values: { keelson_autopilot_waiting: [1, 0, 0], keelson_autopilot_spare: [1, 0, 0] }, firing: [] },
  {
    values: { keelson_autopilot_waiting: [1, 0, 0], keelson_autopilot_conflict: [1, 0, 0] },
    firing: ["KeelsonHistoryConflict critical"],
    mixin: [],
  },
  { values: { keelson_forked_peers: [1, 0, 0] }, firing: ["KeelsonHistoryConflict critical"], mixin: [] },
  { values: { ...peers(3), [COMMITTED]: [5, 5, 5], [APPLIED]: [5, 5, 5] }, firing: [] },
  // A removed peer keeps its series.
  { values: { ...peers(3), 'etcd_network_active_peers{Local="0",Remote="9",}': [0] }, firing: [] },
  // Prometheus scrapes only one member of a healthy cluster.
  { values: { ...Object.fromEntries(Object.entries(peers(3)).map(([name, [first]]) => [name, [first]])) }, firing: [] },
  { values: { up: [1, 1, 0] }, firing: [DOWN] },
  { values: { up: [1, 0, 0] }, firing: [DOWN, NO_QUORUM] },
  // The stopped members are learners: one beside a single voter, and one beside a stopped voter of three.
  { values: { up: [1, 0], etcd_server_has_leader: [1] }, firing: [DOWN], mixin: [DOWN, NO_QUORUM] },
  { values: { up: [1, 1, 0, 0], etcd_server_has_leader: [1, 1] }, firing: [DOWN], mixin: [DOWN, NO_QUORUM] },
  // The member that remains is a learner, which still reports its last leader.
  {
    values: { up: [1, 0, 0, 0], etcd_server_has_leader: [1], etcd_server_is_learner: [1] },
    firing: [DOWN, NO_QUORUM],
  },
  // In the mixin's rule, the sum of 0 for `up` hides the failures.
  {
    values: { up: [1, 1], 'etcd_network_peer_sent_failures_total{To="2",}': [perSecond(1)] },
    firing: [DOWN],
    mixin: [],
  },
  { values: peers(2), firing: [DOWN], mixin: [] },
  {
    values: { ...peers(1), etcd_server_has_leader: [0] },
    firing: [DOWN, NO_QUORUM],
    mixin: ["etcdNoLeader critical"],
  },
  { values: { up: ["1 1 stale"] }, firing: ["KeelsonNoTargets critical"], mixin: [] },
  { values: { etcd_server_has_leader: [1, 1, 0] }, firing: ["etcdNoLeader critical"] },
  {
    values: ELECTIONS,
    firing: ["etcdHighNumberOfLeaderChanges warning"],
  },
  // A rolling restart explains these leader changes. One member that keeps restarting would not.
  {
    values: { ...ELECTIONS, process_start_time_seconds: [600, 700] },
    firing: [],
    mixin: ["etcdHighNumberOfLeaderChanges warning"],
  },
  {
    values: { ...ELECTIONS, process_start_time_seconds: [-9000, perSecond(1)] },
    firing: ["etcdHighNumberOfLeaderChanges warning"],
  },
  // Two leaders crash in turn.
  {
    values: { ...ELECTIONS, process_start_time_seconds: [perSecond(1), perSecond(1)] },
    firing: ["etcdHighNumberOfLeaderChanges warning"],
  },
  {
    values: { up: [1, 1, 1], ...reporting("OPENING", "warning", [1, 1, 1]), keelson_autopilot_waiting: [1, 1, 1] },
    firing: [NOT_SERVING, "KeelsonAutopilotWaiting warning"],
    mixin: [],
  },
  // All members crash again and again before they have a leader.
  {
    values: { up: Array(3).fill(alternating(1, 0)), etcd_server_has_leader: Array(3).fill(alternating(0, "stale")) },
    firing: [NOT_SERVING],
    mixin: [],
  },
  // Each of these has one cause: the alarm fails requests, a quorum of full disks refuses puts everywhere, and no
  // backup runs without a leader.
  {
    values: { ...failing(50), ...reporting("ALARM_CORRUPT", "problem", [1, 1, 1]) },
    firing: ["KeelsonProblem critical", `${FAILED} warning`],
    mixin: [`${FAILED} warning`, `${FAILED} critical`],
  },
  {
    values: {
      keelson_disk_full: [1, 1, 0],
      keelson_puts_refused: [1, 1, 1],
      ...reporting("NO_QUORUM_SPACE", "problem", [undefined, undefined, 1]),
    },
    firing: ["KeelsonDiskFull critical"],
    mixin: [],
  },
  {
    values: {
      etcd_server_has_leader: [0, 0, 0],
      keelson_backup_lag_seconds: [900],
      keelson_backup_restorable_timestamp_seconds: [0],
    },
    firing: ["etcdNoLeader critical"],
  },
  { values: { ...reporting("DISK_LAGGING", "problem", [1]), ...reporting("LEARNER", "fine", [1]) }, firing: [] },
  // A problem that fails no request must not hide those that fail.
  {
    values: { ...failing(50), ...reporting("LOGINS_DISABLED", "problem", [1, 1, 1]) },
    firing: ["KeelsonProblem critical", `${FAILED} warning`, `${FAILED} critical`],
    mixin: [`${FAILED} warning`, `${FAILED} critical`],
  },
  // A tenant is at its limit, or is read-only. On etcd these codes stay critical.
  ...["ResourceExhausted", "FailedPrecondition"].flatMap((code) => [
    { values: failing(50, code), firing: [`${FAILED} warning`], mixin: [`${FAILED} warning`, `${FAILED} critical`] },
    {
      values: { ...failing(50, code), etcd_server_go_version: [1] },
      firing: [`${FAILED} warning`, `${FAILED} critical`],
    },
  ]),
  {
    values: { [COMMITTED]: [5000, 5000, 5], [APPLIED]: [5000, 5000, 5] },
    firing: ["etcdFollowerBehind warning"],
    mixin: [],
  },
  // 100 writes a second, with each member scraped 20 s after the previous one.
  { values: { [COMMITTED]: STAGGERED, [APPLIED]: STAGGERED }, firing: [] },
  {
    values: { [COMMITTED]: STAGGERED.with(2, perSecond(50)), [APPLIED]: STAGGERED.with(2, perSecond(50)) },
    firing: ["etcdFollowerBehind warning"],
    mixin: [],
  },
  // A restore has lowered the index.
  { values: { [COMMITTED]: RESTORED, [APPLIED]: RESTORED }, firing: [] },
  { values: failing(2), firing: ["etcdHighNumberOfFailedGRPCRequests warning"] },
  {
    values: failing(6),
    firing: ["etcdHighNumberOfFailedGRPCRequests warning", "etcdHighNumberOfFailedGRPCRequests critical"],
  },
  {
    values: histogram("grpc_server_handling_seconds", 0.15, 0.16, 'grpc_type="unary",'),
    firing: ["etcdGRPCRequestsSlow critical"],
  },
  {
    values: histogram("etcd_network_peer_round_trip_time_seconds", 0.15, 0.16),
    firing: ["etcdMemberCommunicationSlow warning"],
  },
  {
    values: { etcd_server_proposals_failed_total: [perSecond(10)] },
    firing: ["etcdHighNumberOfFailedProposals warning"],
  },
  {
    values: histogram(FSYNC, 0.5, 0.6),
    firing: ["etcdSlowFsync info", "etcdHighFsyncDurations warning"],
    mixin: ["etcdHighFsyncDurations warning"],
  },
  {
    values: histogram(FSYNC, 1, 1.1),
    firing: ["etcdSlowFsync info", "etcdHighFsyncDurations warning", "etcdHighFsyncDurations critical"],
    mixin: ["etcdHighFsyncDurations warning", "etcdHighFsyncDurations critical"],
  },
  {
    values: histogram("etcd_disk_backend_commit_duration_seconds", 0.25, 0.26),
    firing: ["etcdHighCommitDurations warning"],
  },
  {
    values: { ...QUOTA, [SIZE]: [96e7], [IN_USE]: [2e8] },
    firing: [FILLING, FULL, FRAGMENTED],
    mixin: [FULL, FRAGMENTED],
  },
  { values: { ...QUOTA, [SIZE]: [perSecond(1e5)], [IN_USE]: [1] }, firing: ["etcdExcessiveDatabaseGrowth warning"] },
  // A negative quota means no quota.
  {
    values: { etcd_server_quota_backend_bytes: [-1], [SIZE]: [perSecond(1e5)], [IN_USE]: [1] },
    firing: [],
    mixin: ["etcdExcessiveDatabaseGrowth warning"],
  },
  ...[0, 1].map((isOn) => ({
    values: {
      ...QUOTA,
      ...KEELSON,
      keelson_quota_auto_compaction: [isOn],
      [SIZE]: [perSecond(1e5)],
      [IN_USE]: [perSecond(1e5)],
    },
    firing: isOn ? [] : ["etcdExcessiveDatabaseGrowth warning"],
    mixin: ["etcdExcessiveDatabaseGrowth warning"],
  })),
  // Dead space in Keelson's file does not count against the quota.
  { values: { ...QUOTA, ...KEELSON, [SIZE]: [96e7], [IN_USE]: [2e8] }, firing: [], mixin: [FULL, FRAGMENTED] },
  { values: { ...QUOTA, ...KEELSON, [SIZE]: [96e7], [IN_USE]: [96e7] }, firing: [FILLING, FULL], mixin: [FULL] },
  { values: { keelson_backup_restorable_timestamp_seconds: [0, 60 * MINUTES - 70, 0] }, firing: [] },
  {
    values: { keelson_backup_restorable_timestamp_seconds: [0, 0, 0] },
    firing: ["KeelsonBackupNotRestorable critical"],
    mixin: [],
  },
  {
    values: { keelson_namespace_quota_ratio: [0.95, 0.5, 0] },
    firing: ["KeelsonNamespaceQuotaFilling warning"],
    mixin: [],
  },
  {
    values: { keelson_unevictable_bytes: [80, 70, 70], keelson_unevictable_limit_bytes: [100, 100, 100] },
    firing: ["KeelsonMemoryFilling warning"],
    mixin: [],
  },
  {
    values: { keelson_disk_capacity_bytes: [200, 300, 300], keelson_disk_needed_bytes: [230, 230, 230] },
    firing: ["KeelsonDiskSpaceLow warning"],
    mixin: [],
  },
  {
    values: { keelson_disk_full: [1, 0, 0], keelson_puts_refused: [1, 0, 0] },
    firing: ["KeelsonDiskFull critical"],
    mixin: [],
  },
  { values: { keelson_puts_refused: [1, 0, 0] }, firing: ["KeelsonPutsRefused critical"], mixin: [] },
  {
    values: { keelson_namespaces_history_full: [1, 0, 0] },
    firing: ["KeelsonNamespaceHistoryFull warning"],
    mixin: [],
  },
  { values: { keelson_namespaces_ignored: [1, 0, 0] }, firing: ["KeelsonNamespaceIgnored warning"], mixin: [] },
];

interface Rule {
  readonly alert: string;
  readonly labels: Record<string, string>;
}

export const alerts: Case = {
  name: "alerts",
  about: "promtool fires the right alerts of deploy/alerts.yml and of etcd's mixin, with static and Kubernetes labels",
  needs: [PROMTOOL, ...MIXIN_NEEDS],
  async run(context) {
    await executeOrThrow(PROMTOOL.path, ["check", "rules", ALERT_RULES]);
    const mixinRules: Rule[] = await evaluateMixin(context, MIXIN_RULES);
    const shared = new Set(
      SITUATIONS.flatMap(({ firing, mixin = firing }) => mixin.filter((it) => firing.includes(it))),
    );
    const unmatched = mixinRules.map(({ alert, labels }) => `${alert} ${labels.severity}`).filter((it) =>
      !shared.has(it)
    );
    deepStrictEqual(unmatched, [], "rules of the mixin that no situation fires together with ours");

    const write = (name: string, content: object): string => {
      writeFileSync(join(context.directory, name), JSON.stringify(content));
      return join(context.directory, name);
    };
    const rules = mixinRules.map((rule) => ({ ...rule, labels: { ...rule.labels, source: "mixin" } }));
    const files = [ALERT_RULES, write("mixin.json", { groups: [{ name: "mixin", rules }] })];
    // promtool's time grows with the number of tests, so each has its situation under every way of discovery.
    const jobs = DISCOVERIES.map((labels) => /job="[^"]+"/.exec(labels("a", 0))![0]);
    const tests = SITUATIONS.map(({ values, firing, mixin = firing }) => ({
      name: JSON.stringify(values),
      interval: "1m",
      input_series: DISCOVERIES.flatMap((labels) => [
        ...seriesOf(values, (n) => labels("a", n)),
        ...seriesOf(HEALTHY, (n) => labels("b", n)),
      ]),
      promql_expr_test: [expectFiring("", firing, jobs), expectFiring("mixin", mixin, jobs)],
    }));
    const nothing = { name: "no target", promql_expr_test: [expectFiring("", ["KeelsonNoTargets critical"], [""])] };
    const path = write("tests.json", { rule_files: files, tests: [...tests, { ...nothing, interval: "1m" }] });
    await executeOrThrow(PROMTOOL.path, ["test", "rules", path], { timeoutMs: 600_000 });
    const count = readFileSync(ALERT_RULES, "utf8").match(/- alert:/g)!.length;
    return `${count} rules, ${mixinRules.length} of the mixin, ${tests.length} situations`;
  },
};

function seriesOf(values: Values, labelsOf: (member: number) => string): object[] {
  return Object.entries(values).flatMap(([metric, members]) =>
    members.flatMap((value, n) => {
      const series = `${metric.includes("{") ? metric.slice(0, -1) : `${metric}{`}${labelsOf(n)}}`;
      return value === undefined ? [] : { series, values: typeof value === "number" ? `${value}+0x${MINUTES}` : value };
    })
  );
}

/** Each alert fires for each of `jobs`, which are labels. */
function expectFiring(source: string, firing: readonly string[], jobs: readonly string[]): object {
  return {
    expr: `group by (alertname, severity, job) (ALERTS{alertstate="firing",source="${source}"})`,
    eval_time: `${MINUTES}m`,
    exp_samples: firing.map((alert) => alert.split(" ")).flatMap(([name, severity]) =>
      jobs.map((job) => ({ labels: `{alertname="${name}",severity="${severity}",${job}}`, value: 1 }))
    ),
  };
}
