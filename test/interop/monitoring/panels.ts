/**
 * The true value of every panel of the dashboard. It is computed here from the series of a cluster's members, which
 * are selected by their addresses, so it depends neither on the dashboard's variables nor on its queries.
 */
import { deepStrictEqual } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { PROJECT_DIRECTORY } from "../../runner/mod.ts";
import { JOB, type Monitor, NAMESPACE, type Site } from "./monitor.ts";

/** The window of rates, in minutes of the rules. */
const WINDOW_MINUTES = 5;
/** It allows only for rounding. */
const TOLERANCE = 1e-6;

type Labels = Record<string, string>;
/** The values that a panel draws, by their legends. */
export type Drawn = Record<string, number>;

interface Series {
  readonly labels: Labels;
  readonly value: number;
}

interface Panel {
  readonly title: string;
  readonly targets: readonly { readonly expr: string; readonly legendFormat: string }[];
}

const fill = (legend: string, labels: Labels): string =>
  legend.replace(/\{\{(\w+)\}\}/g, (_, name) => labels[name] ?? "");
const sum = (values: number[]): number => values.reduce((a, b) => a + b, 0);
const positive = (drawn: Drawn): Drawn => Object.fromEntries(Object.entries(drawn).filter(([, value]) => value > 0));

/** Throws unless each panel draws exactly the true series for this site. Returns what they draw, by their titles. */
export async function checkPanels(monitor: Monitor, site: Site): Promise<Record<string, Drawn>> {
  // A scrape that is still running would add a sample with an earlier time.
  const time = new Date(Date.now() - monitor.minuteMs);
  const window = `${WINDOW_MINUTES * monitor.minuteMs}ms`;
  const variables: Labels = {
    cluster: JOB,
    cluster_label: "",
    namespace: NAMESPACE,
    service: site.service,
    __rate_interval: window,
  };
  const { panels } = JSON.parse(readFileSync(join(PROJECT_DIRECTORY, "deploy/dashboard.json"), "utf8")) as {
    panels: Panel[];
  };
  const truths = await truthsOf(monitor, site, time, window);
  const shown: Record<string, Drawn> = {};
  const wrong: string[] = [];
  for (const { title, targets } of panels) {
    const drawn: Drawn = shown[title] = {};
    const truth = truths[title];
    if (truth === undefined) throw new Error(`the true value of the panel "${title}" is not known`);
    for (const { expr, legendFormat } of targets) {
      for (const { metric, value } of await monitor.ask(expr.replace(/\$(\w+)/g, (_, name) => variables[name]), time)) {
        if (value[1] !== "NaN") drawn[fill(legendFormat, metric)] = Number(value[1]);
      }
    }
    for (const legend of new Set([...Object.keys(drawn), ...Object.keys(truth)])) {
      const isTrue = Math.abs(drawn[legend] - truth[legend]) <= TOLERANCE * truth[legend];
      if (!isTrue) wrong.push(`${site.service}, ${title}, ${legend}: ${drawn[legend]} instead of ${truth[legend]}`);
    }
  }
  deepStrictEqual(wrong, []);
  return shown;
}

async function truthsOf(monitor: Monitor, site: Site, time: Date, window: string): Promise<Record<string, Drawn>> {
  const read = async (name: string, form = "$"): Promise<Series[]> => {
    const query = form.replace("$", `${name}{instance=~"${site.targets.join("|")}"}`);
    return (await monitor.ask(query, time)).map(({ metric, value }) => ({ labels: metric, value: Number(value[1]) }));
  };
  const RATE = `rate($[${window}])`;
  const by = (series: Series[], legend: string, value: (group: Series[]) => number): Drawn =>
    Object.fromEntries(
      [...Map.groupBy(series, ({ labels }) => fill(legend, labels))]
        .map(([name, group]) => [name, value(group)]).filter(([, value]) => !Number.isNaN(value)),
    );
  const total = (group: Series[]): number => sum(group.map(({ value }) => value));
  const gauge = async (name: string, legend: string) => by(await read(name), legend, total);
  const rate = async (name: string, legend: string) => by(await read(name, RATE), legend, total);
  const lasts = async (name: string) => (await read(name)).map(({ value }) => value);
  const quantile = async (name: string, legend: string, part = 0.99) =>
    by(await read(`${name}_bucket`, RATE), legend, (buckets) => quantileOf(buckets, part));
  const all = async (...parts: Promise<Drawn>[]): Promise<Drawn> => Object.assign({}, ...await Promise.all(parts));
  const lagLegend = ({ To, instance }: Labels): string => To ? `${To}, as its leader sees it` : instance;
  const [heard, applied] = [
    await read("etcd_server_leader_commits_index"),
    await read("etcd_server_apply_commits_index"),
  ];
  const restorable = Math.max(0, ...await lasts("keelson_backup_restorable_timestamp_seconds"));
  const quota = Math.min(...await lasts("etcd_server_quota_backend_bytes"));
  const failed = (await read("grpc_server_handled_total", RATE)).filter(({ labels }) =>
    !["OK", "Canceled"].includes(labels.grpc_code)
  );
  const conditions = (await read("keelson_condition")).filter(({ labels }) => labels.severity !== "fine");
  const changes = await read("etcd_server_leader_changes_seen_total", "increase($[1h])");
  const FSYNC = "etcd_disk_wal_fsync_duration_seconds";
  return {
    "Conditions": by(conditions, "{{instance}} {{code}}", total),
    "Leader": positive(await gauge("etcd_server_is_leader", "{{instance}}")),
    "Backup age": restorable > 0 ? { age: time.getTime() / 1000 - restorable } : {},
    "Disk space": await all(
      gauge("keelson_disk_capacity_bytes", "{{instance}} available"),
      gauge("keelson_disk_needed_bytes", "{{instance}} needed"),
    ),
    "Members with a leader": await gauge("etcd_server_has_leader", "members"),
    "Members up": await gauge("up", "members"),
    "Leader changes (1 h)": { changes: Math.max(...changes.map(({ value }) => value)) },
    "Quota used": { "of the quota": Math.max(...await lasts("keelson_quota_used_bytes")) / quota },
    "Keys": { keys: Math.max(...await lasts("etcd_debugging_mvcc_keys_total")) },
    "Watchers": await gauge("etcd_debugging_mvcc_watcher_total", "watchers"),
    "RPC rate": positive(await rate("grpc_server_started_total", "{{grpc_method}}")),
    "Failed RPCs": positive(by(failed, "{{grpc_method}} {{grpc_code}}", total)),
    "Request latency (p99)": await quantile("etcd_server_request_duration_seconds", "{{type}}"),
    "WAL fsync latency": await all(quantile(FSYNC, "{{instance}} p99"), quantile(FSYNC, "{{instance}} p50", 0.5)),
    "Event-loop iteration time (p99)": await quantile("keelson_loop_turn_seconds", "{{instance}}"),
    "CPU": await rate("process_cpu_seconds_total", "{{instance}}"),
    "Apply lag (entries)": Object.fromEntries(heard.map(({ labels, value }) => [
      lagLegend(labels),
      value - applied.find((one) => lagLegend(one.labels) === lagLegend(labels))!.value,
    ])),
    "Proposals": await all(
      rate("etcd_server_proposals_applied_total", "{{instance}} applied"),
      rate("etcd_server_proposals_failed_total", "{{instance}} failed"),
      gauge("etcd_server_proposals_pending", "{{instance}} pending"),
    ),
    "Peer round-trip time (p99)": await quantile("etcd_network_peer_round_trip_time_seconds", "{{instance}} to {{To}}"),
    "Database size and quota": {
      ...await all(
        gauge("keelson_quota_used_bytes", "{{instance}} used"),
        gauge("etcd_mvcc_db_total_size_in_bytes", "{{instance}} database file"),
      ),
      quota,
    },
    "Memory": await all(
      gauge("process_resident_memory_bytes", "{{instance}} resident"),
      gauge("keelson_slab_allocated_bytes", "{{instance}} revisions"),
      gauge("keelson_buffered_bytes", "{{instance}} client buffers"),
    ),
    "File descriptors": {
      ...await gauge("process_open_fds", "{{instance}} open"),
      limit: Math.min(...await lasts("process_max_fds")),
    },
    "Watch events": await all(
      rate("etcd_debugging_mvcc_events_total", "{{instance}} sent"),
      gauge("etcd_debugging_mvcc_pending_events_total", "{{instance}} pending"),
    ),
    "Slow watchers": await all(
      gauge("etcd_debugging_mvcc_slow_watcher_total", "{{instance}} watchers"),
      gauge("keelson_watch_lag_revisions", "{{instance}} revisions"),
    ),
    "Leases": await gauge("keelson_leases", "{{instance}}"),
    "Client traffic": await all(
      rate("etcd_network_client_grpc_received_bytes_total", "{{instance}} in"),
      rate("etcd_network_client_grpc_sent_bytes_total", "{{instance}} out"),
    ),
    "Peer traffic": await all(
      rate("etcd_network_peer_received_bytes_total", "{{instance}} in"),
      rate("etcd_network_peer_sent_bytes_total", "{{instance}} out"),
    ),
    "Disk stalls": by(await read("keelson_disk_stalls_total", `increase($[${window}])`), "{{instance}}", total),
  };
}

/** Interpolates within the bucket that holds the quantile. Returns NaN if nothing was observed. */
function quantileOf(series: Series[], part: number): number {
  const buckets = [...Map.groupBy(series, ({ labels }) => Number(labels.le.replace("Inf", "Infinity")))]
    .map(([bound, group]) => ({ bound, rate: sum(group.map(({ value }) => value)) })).sort((a, b) => a.bound - b.bound);
  const rank = part * buckets.at(-1)!.rate;
  const index = buckets.findIndex(({ rate }) => rate >= rank);
  if (!(rank > 0)) return NaN;
  const upper = buckets[index];
  const lower = buckets[index - 1] ?? { bound: 0, rate: 0 };
  if (upper.bound === Infinity) return lower.bound;
  return lower.bound + (upper.bound - lower.bound) * (rank - lower.rate) / (upper.rate - lower.rate);
}
