import { until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import type { Case } from "../context.ts";
import type { Server } from "../process.ts";
import { programPath } from "../tools.ts";

/** Compares all metrics with those of a live etcd after the same requests: names, types, labels, buckets and values. */
export const metrics: Case = {
  name: "metrics",
  about: "every metric of etcd's: names, types, labels, buckets, and values after the same requests",
  async run(context) {
    const servers = await context.startBoth(["--metrics=extensive", "--snapshot-count=20"]);
    await Promise.all(servers.map(sendRequests));
    let unlike: string[] = [];
    // The ends of streams, and etcd's commits, are counted a little later. A scrape changes no count.
    const [etcd, subject] = await until(
      async () => {
        const [etcd, subject] = await Promise.all(servers.map(scrape));
        unlike = [...differences(etcd, subject), ...wrongValues(etcd, subject), ...wrongCounts(etcd, subject)];
        return unlike.length === 0 && [etcd, subject];
      },
      () => `metrics as in etcd:\n${unlike.join("\n")}`,
      { timeoutMs: 10_000, pollMs: 200 },
    );
    const own = [...subject.keys()].filter((name) => isOwn(name, subject)).length;
    return `${subject.size - own} of etcd's ${etcd.size}, all but what only Go has, and ${own} of our own`;
  },
};

/** Only a Go program has these metrics. */
const ONLY_GO = /^(go_|etcd_server_go_version$)/;

const base64 = (text: string) => Buffer.from(text).toString("base64");
const PUT = { request_put: { key: base64("small"), value: base64("1") } };
const DELETE = { request_delete_range: { key: base64("nothing") } };
const RANGE = { request_range: { key: base64("big/0") } };

async function post(server: Server, path: string, request: unknown): Promise<void> {
  await (await fetch(server.url + path, { method: "POST", body: JSON.stringify(request) })).text();
}

async function sendRequests(server: Server): Promise<void> {
  const watch = await fetch(`${server.url}/v3/watch`, {
    method: "POST",
    body: JSON.stringify({ create_request: { key: "AA==", range_end: "AA==" } }),
  });
  const events = watch.body!.getReader();
  await events.read();
  for (let i = 0; i < 40; i++) {
    await post(server, "/v3/kv/put", { key: base64(`k${i % 7}`), value: base64(`${i}`) });
    await events.read();
  }
  for (let i = 0; i < 10; i++) await post(server, "/v3/kv/range", { key: base64("k1") });
  await post(server, "/v3/kv/txn", { success: [PUT, RANGE] });
  await post(server, "/v3/kv/txn", { success: [PUT] });
  await post(server, "/v3/kv/txn", { success: [RANGE, DELETE] });
  await post(server, "/v3/kv/txn", { success: [RANGE] });
  await post(server, "/v3/kv/deleterange", { key: base64("k1"), range_end: base64("k4") });
  await post(server, "/v3/lease/grant", { TTL: 600, ID: 5 });
  await post(server, "/v3/lease/keepalive", { ID: 5 });
  await post(server, "/v3/kv/put", { key: base64("leased"), lease: 5 });
  await post(server, "/v3/lease/revoke", { ID: 5 });
  await post(server, "/v3/kv/compaction", { revision: 20, physical: true });
  await post(server, "/v3/kv/range", { key: base64("k1"), revision: 5 });
  await post(server, "/v3/maintenance/hashkv", {});
  await post(server, "/v3/maintenance/snapshot", {});
  await post(server, "/v3/maintenance/defragment", {});
  await executeOrThrow(programPath("etcdctl"), ["--endpoints", server.endpoint, "put", "native", "1"]);
  for (const path of ["/health", "/readyz", "/livez", "/metrics"]) await (await fetch(server.url + path)).text();
  await events.cancel();
}

interface Family {
  readonly type: string;
  readonly help: string;
  /** The names of the labels, except "le". */
  readonly labels: Set<string>;
  readonly buckets: Set<string>;
  /** The values by series, whose labels are sorted by name. */
  readonly values: Map<string, number>;
}

type Page = ReadonlyMap<string, Family>;

async function scrape({ url }: Server): Promise<Page> {
  const text = await (await fetch(`${url}/metrics`)).text();
  const page = new Map<string, Family>();
  let family: Family | undefined;
  let help = "";
  for (const line of text.split("\n")) {
    const [, kind, name, rest] = /^# (HELP|TYPE) (\S+) (.*)$/.exec(line) ?? [];
    if (kind === "HELP") help = rest!;
    if (kind === "TYPE") {
      family = { type: rest!, help, labels: new Set(), buckets: new Set(), values: new Map() };
      page.set(name!, family);
    }
    const [, sample, labels = "", value] = /^([a-z]\w*)(?:\{(.*)\})? (\S+)$/i.exec(line) ?? [];
    if (sample === undefined || family === undefined) continue;
    const pairs = [...labels.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)].map(([pair, label, text]) => ({
      pair,
      label,
      text,
    }));
    for (const { label, text } of pairs) {
      if (label === "le") family.buckets.add(text!);
      else family.labels.add(label!);
    }
    family.values.set(`${sample}{${pairs.map(({ pair }) => pair).sort().join(",")}}`, Number(value));
  }
  return page;
}

function isOwn(name: string, page: Page): boolean {
  return name.startsWith("keelson_") || page.get(name)!.help.startsWith("Not in etcd.");
}

function differences(etcd: Page, subject: Page): string[] {
  const unlike: string[] = [];
  for (const [name, expected] of etcd) {
    if (ONLY_GO.test(name)) continue;
    const actual = subject.get(name);
    if (actual === undefined) {
      unlike.push(`${name} is missing`);
      continue;
    }
    const describe = ({ type, help, labels, buckets }: Family) =>
      [type, help, [...labels].sort(), [...buckets]].map(String).join(" | ");
    if (describe(expected) !== describe(actual)) {
      unlike.push(`${name}\n  etcd:    ${describe(expected)}\n  subject: ${describe(actual)}`);
    }
    // A query that selects labels must find each series that it finds in etcd.
    for (const series of expected.values.keys()) {
      if (!actual.values.has(series)) unlike.push(`${series} is missing`);
    }
  }
  for (const name of subject.keys()) {
    if (!etcd.has(name) && !isOwn(name, subject)) unlike.push(`${name} is not known to etcd`);
  }
  return unlike;
}

/** The two servers measure these series slightly differently. The values may differ by at most the given factor. */
const NEAR: Readonly<Record<string, number>> = {
  "etcd_network_client_grpc_received_bytes_total{}": 1.1,
  // The sent bytes include a database file.
  "etcd_network_client_grpc_sent_bytes_total{}": 3,
  "etcd_server_proposals_committed_total{}": 1.2,
  "etcd_server_proposals_applied_total{}": 1.2,
  "etcd_disk_wal_write_bytes_total{}": 4,
  "etcd_disk_wal_fsync_duration_seconds_count{}": 2,
  "etcd_mvcc_range_total{}": 1.5,
  "process_start_time_seconds{}": 1.001,
  "process_max_fds{}": 1,
  "process_open_fds{}": 5,
  "process_virtual_memory_max_bytes{}": 1,
  "process_resident_memory_bytes{}": 8,
  "process_cpu_seconds_total{}": 30,
};

function wrongValues(etcd: Page, subject: Page): string[] {
  return Object.entries(NEAR).flatMap(([series, factor]) => {
    const [expected, actual] = [valueOf(etcd, series), valueOf(subject, series)];
    const isNear = actual <= expected * factor && actual >= expected / factor;
    return isNear ? [] : [`${series} is ${actual}, and ${expected} in etcd`];
  });
}

function valueOf(page: Page, series: string): number {
  const name = series.slice(0, series.indexOf("{"));
  const family = page.get(name) ?? page.get(name.replace(/_(count|sum|bucket)$/, ""));
  return family?.values.get(series) ?? NaN;
}

/** These series must be equal after the same requests. */
const EQUAL: readonly string[] = [
  "etcd_mvcc_put_total",
  "etcd_mvcc_delete_total",
  "etcd_mvcc_txn_total",
  "etcd_debugging_mvcc_total_put_size_in_bytes",
  "etcd_debugging_mvcc_keys_total",
  "etcd_debugging_mvcc_current_revision",
  "etcd_debugging_mvcc_compact_revision",
  "etcd_debugging_mvcc_db_compaction_keys_total",
  "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count",
  "etcd_debugging_mvcc_events_total",
  "etcd_debugging_mvcc_pending_events_total",
  "etcd_debugging_lease_granted_total",
  "etcd_debugging_lease_revoked_total",
  "etcd_debugging_lease_renewed_total",
  "etcd_debugging_lease_ttl_total_sum",
  "etcd_server_quota_backend_bytes",
  "etcd_server_has_leader",
  "etcd_server_is_leader",
  "etcd_server_health_success",
  "etcd_mvcc_hash_rev_duration_seconds_count",
  "etcd_disk_backend_defrag_duration_seconds_count",
  "etcd_disk_backend_snapshot_duration_seconds_count",
];

/** All series of these families must be equal. */
const EQUAL_FAMILIES: readonly string[] = [
  ...["grpc_server_started_total", "grpc_server_handled_total"],
  ...["etcd_server_client_requests_total", "etcd_server_healthchecks_total", "etcd_server_healthcheck"],
];

/** The checks of /readyz that etcd does not have. */
const OWN_CHECKS = /name="(capacity|disk|disk_speed|quarantine|snapshot|startup)"/;

function wrongCounts(etcd: Page, subject: Page): string[] {
  const expected = countsOf(etcd);
  const actual = countsOf(subject);
  return [
    ...expected.filter((line) => !actual.includes(line)).map((line) => `etcd:    ${line}`),
    ...actual.filter((line) => !expected.includes(line)).map((line) => `subject: ${line}`),
  ];
}

function countsOf(page: Page): string[] {
  const lines = EQUAL.map((name) => `${name} ${valueOf(page, `${name}{}`)}`);
  // etcd also counts the end of a stream as received, and an error as sent.
  const put = '{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"}';
  for (const name of ["grpc_server_msg_received_total", "grpc_server_msg_sent_total"]) {
    lines.push(`${name}${put} ${valueOf(page, name + put)}`);
  }
  for (const name of EQUAL_FAMILIES) {
    for (const [series, value] of page.get(name)!.values) {
      if (value !== 0 && !OWN_CHECKS.test(series)) lines.push(`${series} ${value}`);
    }
  }
  for (const name of ["etcd_server_request_duration_seconds", "etcd_server_apply_duration_seconds"]) {
    for (const [series, value] of page.get(name)!.values) {
      if (
        series.includes("_count{") && /"(Put|Txn|ReadonlyTxn|DeleteRange|LeaseGrant|Compaction)"/.test(series)
      ) {
        lines.push(`${series} ${value}`);
      }
    }
  }
  return lines.sort();
}
