/** Every condition that a member can report, as promtool judges it. A new row of the table is covered without a change. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type ConditionCode, conditionOf } from "../../../src/base/conditions/condition.ts";
import { AUTOPILOT_ROWS, MEMBER_ROWS, STATUS_ROWS } from "../../../src/base/conditions/table.ts";
import { conditionMetrics } from "../../../src/observability/mod.ts";
import { metricsText } from "../../../src/observability/prometheus/mod.ts";
import { autopilotMetrics, waitingPage } from "../../../src/server/autopilot/mod.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { Cluster, THREE } from "../cluster/cluster.ts";
import type { Case } from "../context.ts";
import { ALERT_RULES, PROMTOOL } from "../prometheus.ts";

/** The values of series, by their names and labels. */
type Series = Readonly<Record<string, number>>;

interface State {
  /** The conditions that a member always reports together with this one. */
  readonly beside?: readonly ConditionCode[];
  /** The other metrics that show this state. */
  readonly series?: Series;
}

/** A cluster whose first member is in one state. Many are evaluated together, each as a service of its own. */
interface Situation {
  readonly service: string;
  readonly pages: readonly Series[];
  /** The severity of the alert that must fire, or "" if none may. */
  readonly severity: string;
}

const NO_LEADER = { etcd_server_has_leader: 0 };
const SERVING = { etcd_server_has_leader: 1 };
const REFUSED = { keelson_puts_refused: 1 };
const DISK_LOW = { keelson_disk_capacity_bytes: 1e6, keelson_disk_needed_bytes: 2e6 };
const DISK_FULL = { ...DISK_LOW, ...REFUSED, keelson_disk_full: 1 };
const DAMAGED = { keelson_data_damaged: 1 };
const memory = (ratio: number): Series => ({
  keelson_unevictable_bytes: ratio * 1e9,
  keelson_unevictable_limit_bytes: 1e9,
});
const quota = (ratio: number): Series => ({
  etcd_mvcc_db_total_size_in_use_in_bytes: ratio * 1e9,
  etcd_server_quota_backend_bytes: 1e9,
});
const certificate = (days: number): Series => ({ 'keelson_tls_certificate_remaining_days{file="tls.crt"}': days });

/** A condition without a row here changes only the metrics that are derived from the list of conditions. */
const STATES: { readonly [Code in ConditionCode]?: readonly State[] } = {
  NO_LEADER: [{ series: NO_LEADER }],
  STARTING: [{}, { beside: ["NO_LEADER"], series: NO_LEADER }],
  QUORUM_LOST: [{ beside: ["NO_LEADER"], series: NO_LEADER }],
  BELOW_FLOOR: [{ beside: ["NO_LEADER"], series: NO_LEADER }],
  FORKED: [{ series: { keelson_forked_peers: 1 } }],
  DAMAGED: [{ series: DAMAGED }],
  QUARANTINED: [1, 2].map((value) => ({ beside: ["DAMAGED"], series: { ...DAMAGED, keelson_quarantine: value } })),
  // A member keeps a level until it has more than the space that would avoid it.
  DISK_LOW: [{ series: DISK_LOW }, {}],
  MEMORY_LOW: [{ series: memory(0.8) }, { series: memory(0.74) }],
  DISK_FULL: [{ series: DISK_FULL }],
  MEMORY_FULL: [{ series: { ...REFUSED, ...memory(1) } }],
  FALLING_BEHIND: [{ series: DISK_FULL }, { series: { ...REFUSED, ...memory(1) } }, {
    beside: ["STARTING"],
    series: DISK_FULL,
  }],
  MEMBER_FULL: [
    { beside: ["DISK_LOW"], series: { ...DISK_LOW, keelson_disk_full: 1 } },
    { beside: ["MEMORY_LOW"], series: memory(1) },
  ],
  NO_QUORUM_SPACE: [{ series: REFUSED }],
  BACKLOG_FULL: [{ series: REFUSED }],
  DISK_STALLED: [{ series: { keelson_disk_stalled_seconds: 30 } }],
  DISK_TOO_SLOW: [{}, { beside: ["DISK_STALLED"], series: { keelson_disk_stalled_seconds: 30 } }],
  DISK_LAGGING: [{}, { beside: ["DISK_TOO_SLOW"] }, {
    beside: ["DISK_STALLED"],
    series: { keelson_disk_stalled_seconds: 30 },
  }],
  INSTALLING_SNAPSHOT: [{ series: { etcd_server_snapshot_apply_in_progress_total: 1 } }],
  QUOTA_LOW: [{ series: quota(0.85) }],
  ALARM_NOSPACE: [{}, { beside: ["QUOTA_LOW"], series: quota(0.99) }],
  BACKUP_LATE: [{ series: { keelson_backup_lag_seconds: 301, keelson_backup_restorable_timestamp_seconds: 1 } }],
  CERTIFICATE_VALID: [{ series: certificate(90) }],
  CERTIFICATE_EXPIRING: [{ series: certificate(9) }],
  CERTIFICATE_EXPIRED: [{ series: certificate(-1) }],
  CA_EXPIRED: [{ series: certificate(-1) }],
  CLIENT_MEMORY_LOW: [{}, { series: { keelson_buffered_bytes: 9e8, keelson_buffered_limit_bytes: 1e9 } }],
};

/** A problem must be critical after five minutes, of which a scrape and an evaluation may take one. */
const CRITICAL_MINUTES = 4;
/** Longer than any rule waits. */
const MINUTES = 20;
/** promtool limits the samples of one query, so it gets this many clusters at a time. */
const BATCH_SIZE = 64;

export const alertsConditions: Case = {
  name: "alerts_conditions",
  about: "each condition of a member fires exactly one alert of its severity, and a problem within five minutes",
  needs: [PROMTOOL],
  async run(context) {
    const cluster = await Cluster.start(context, THREE);
    const used = new Set(readFileSync(ALERT_RULES, "utf8").match(/\w+/g));
    const isUsed = ([series]: [string, number]): boolean =>
      used.has(series.split("{")[0]) && !/_bucket|^grpc_/.test(series);
    const healthy = Object.fromEntries(
      Object.entries(seriesIn(await cluster.members[0].page("/metrics"))).filter(isUsed),
    );
    await cluster.stop();
    const codes = Object.keys({ ...STATUS_ROWS, ...MEMBER_ROWS, ...AUTOPILOT_ROWS }) as ConditionCode[];
    const situations = codes.flatMap((code) =>
      (STATES[code] ?? [{}]).flatMap((state, n) =>
        Object.entries(pagesOf(code, state, healthy)).map(([form, page]) => {
          const severities = [code, ...state.beside ?? []].map((one) => conditionOf(one).severity);
          const severity = severities.includes("problem")
            ? "critical"
            : severities.includes("warning")
            ? "warning"
            : "";
          return { service: `${code}-${n}-${form}`, pages: [page, SERVING, SERVING], severity };
        })
      )
    );
    const path = join(context.directory, "tests.json");
    const tests = [...Map.groupBy(situations, (_, n) => Math.floor(n / BATCH_SIZE)).values()].map((batch) => ({
      interval: "1m",
      input_series: batch.flatMap(inputOf),
      promql_expr_test: [
        checkOf(batch, CRITICAL_MINUTES, ["critical"]),
        checkOf(batch, MINUTES, ["critical", "warning", "info"]),
      ],
    }));
    writeFileSync(path, JSON.stringify({ rule_files: [ALERT_RULES], tests }));
    await executeOrThrow(PROMTOOL.path, ["test", "rules", path], { timeoutMs: 600_000 });
    return `${codes.length} conditions in ${situations.length} states`;
  },
};

/** Returns the series of a member in this state, for each kind of member that can be in it. */
function pagesOf(code: ConditionCode, { beside = [], series }: State, healthy: Series): Record<string, Series> {
  const conditions = [code, ...beside].map((one) => conditionOf(one));
  const plain = { ...healthy, ...series, ...seriesIn(metricsText(conditionMetrics(conditions))) };
  const piloted = { ...plain, ...seriesIn(metricsText(autopilotMetrics(conditions, 0))) };
  const waiting = seriesIn(waitingPage([conditionOf("OPENING"), ...conditions]));
  if (code === "OPENING" || code === "SPARE") return { waiting };
  return code in AUTOPILOT_ROWS ? { waiting, piloted } : { plain, piloted };
}

function seriesIn(page: string): Series {
  return Object.fromEntries([...page.matchAll(/^(\w.*) (\S+)$/gm)].map(([, series, value]) => [series, Number(value)]));
}

function inputOf({ service, pages }: Situation): object[] {
  return pages.flatMap((page, n) =>
    Object.entries({ ...page, up: 1 }).map(([series, value]) => {
      const target = `job="keelson",namespace="prod",service="${service}",instance="db${n}",pod="db-${n}"`;
      const labeled = series.includes("{") ? series.replace("{", `{${target},`) : `${series}{${target}}`;
      return { series: labeled, values: `${value}+0x${MINUTES}` };
    })
  );
}

/** Each situation of one of these severities fires exactly one alert, and no other alert of these severities fires. */
function checkOf(situations: readonly Situation[], minutes: number, severities: readonly string[]): object {
  return {
    expr: `count by (service, severity) (ALERTS{alertstate="firing",severity=~"${severities.join("|")}"})`,
    eval_time: `${minutes}m`,
    exp_samples: situations.filter(({ severity }) => severities.includes(severity))
      .map(({ service, severity }) => ({ labels: `{service="${service}",severity="${severity}"}`, value: 1 })),
  };
}
