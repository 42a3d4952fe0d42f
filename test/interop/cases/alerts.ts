import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fromDebian, PROJECT_DIRECTORY } from "../../runner/mod.ts";
import type { Case } from "../context.ts";
import { executeOrThrow } from "../process.ts";

const PROMTOOL = fromDebian("prometheus", "promtool");
const RULES = join(PROJECT_DIRECTORY, "deploy/alerts.yml");

/** The labels of member `n` of a cluster, as each way of discovering targets sets them. */
const DISCOVERIES: readonly ((cluster: string, n: number) => string)[] = [
  (cluster, n) => `job="etcd-${cluster}",instance="${cluster}${n}"`,
  (cluster, n) => `job="keelson",namespace="${cluster}",service="s",instance="${cluster}${n}",pod="p${n}",node="n${n}"`,
  (cluster, n) => `job="kube-etcd",cluster="${cluster}",instance="${cluster}${n}",pod="p${n}",zone="z${n}"`,
];

const COMMITTED = "etcd_server_proposals_committed_total";
const APPLIED = "etcd_server_proposals_applied_total";
/** The values of three members. A healthy cluster with other values stands beside each situation. */
const HEALTHY = { up: [1, 1, 1], [COMMITTED]: [90_000, 90_000, 90_000], [APPLIED]: [90_000, 90_000, 90_000] };
const SITUATIONS: readonly { values: Record<string, number[]>; firing: string[] }[] = [
  { values: { up: [1, 1, 1], [COMMITTED]: [5, 5, 5], [APPLIED]: [5, 5, 5] }, firing: [] },
  { values: { up: [1, 1, 0] }, firing: ["etcdMembersDown"] },
  { values: { up: [1, 0, 0] }, firing: ["etcdMembersDown", "etcdInsufficientMembers"] },
  { values: { [COMMITTED]: [5000, 5000, 5], [APPLIED]: [5000, 5000, 5] }, firing: ["etcdFollowerBehind"] },
  { values: { keelson_backup_restorable_timestamp_seconds: [0, 890, 0] }, firing: [] },
  { values: { keelson_backup_restorable_timestamp_seconds: [0, 0, 0] }, firing: ["KeelsonBackupNotRestorable"] },
  { values: { keelson_namespace_quota_ratio: [0.95, 0.5, 0] }, firing: ["KeelsonNamespaceQuotaFilling"] },
  {
    values: { keelson_unevictable_bytes: [80, 70, 70], keelson_unevictable_limit_bytes: [100, 100, 100] },
    firing: ["KeelsonMemoryFilling"],
  },
  { values: { keelson_namespaces_ignored: [1, 0, 0] }, firing: ["KeelsonNamespaceIgnored"] },
  { values: { etcd_server_has_leader: [1, 1, 0] }, firing: ["etcdNoLeader"] },
  {
    values: { etcd_mvcc_db_total_size_in_use_in_bytes: [90, 10, 10], etcd_server_quota_backend_bytes: [100, 100, 100] },
    firing: ["etcdDatabaseQuotaFilling"],
  },
];

export const alerts: Case = {
  name: "alerts",
  about: "promtool accepts deploy/alerts.yml, and the right alerts fire with static and Kubernetes labels",
  nightly: "installs promtool",
  needs: [PROMTOOL],
  async run(context) {
    await executeOrThrow(PROMTOOL.path, ["check", "rules", RULES]);
    const tests = DISCOVERIES.flatMap((labels) => {
      const series = (cluster: string, values: Record<string, number[]>) =>
        Object.entries(values).flatMap(([metric, numbers]) =>
          numbers.map((value, n) => ({ series: `${metric}{${labels(cluster, n)}}`, values: `${value}+0x16` }))
        );
      return SITUATIONS.map(({ values, firing }) => ({
        name: `${JSON.stringify(values)} with ${labels("a", 0)}`,
        interval: "1m",
        input_series: [...series("a", values), ...series("b", HEALTHY)],
        promql_expr_test: [{
          expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
          eval_time: "16m",
          exp_samples: firing.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
        }],
      }));
    });
    const path = join(context.directory, "tests.json");
    writeFileSync(path, JSON.stringify({ rule_files: [RULES], tests }));
    await executeOrThrow(PROMTOOL.path, ["test", "rules", path]);
    return `${readFileSync(RULES, "utf8").match(/- alert:/g)!.length} rules, ${tests.length} situations`;
  },
};
