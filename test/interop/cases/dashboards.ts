import { deepStrictEqual } from "node:assert/strict";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { delay } from "../../harness/until.ts";
import { Cluster } from "../cluster/cluster.ts";
import { gateway } from "../../processes/gateway.ts";
import { SELF_MANAGED, voters } from "../cluster/self_managed.ts";
import { Traffic } from "../cluster/traffic.ts";
import type { Case } from "../context.ts";
import { evaluateMixin, MIXIN_NEEDS, PROMETHEUS, startPrometheus } from "../prometheus.ts";
import { PROJECT_DIRECTORY } from "../tools.ts";

/** Members measure their round trips every few seconds, and a rate needs two of them. */
const SCRAPED_MS = 12_000;
/** etcd's alerts, and both forms of its dashboard. */
const MIXIN = `
  local old = (import 'config.libsonnet') + (import 'alerts/alerts.libsonnet') +
    (import 'dashboards/etcd-grafana7x.libsonnet') + { _config+:: { grafana7x: true } };
  local targets = import 'dashboards/targets.libsonnet';
  [old.prometheusAlerts, old.grafanaDashboards, targets({ datasource: { name: '' } }, old._config)]`;

/** Healthy members of Keelson have no such series. The case `monitoring` checks the queries that read them. */
const ABSENT_IF_HEALTHY = /^ALERTS|keelson_condition|^etcd_server_go_version/;

/** Every query in the tree. An alert has no result while all is well, so each of its selectors stands for it. */
function queriesIn(tree: unknown): string[] {
  if (typeof tree !== "object" || tree === null) return [];
  const { expr, alert } = tree as { expr?: string; alert?: string };
  if (expr === undefined) return Object.values(tree).flatMap(queriesIn);
  if (alert !== undefined) return expr.match(/\w+\{[^}]*\}/g)!.filter((selector) => !ABSENT_IF_HEALTHY.test(selector));
  if (ABSENT_IF_HEALTHY.test(expr)) return [];
  // A panel that hides zeros needs only the series behind it.
  return [
    expr.replace(/ > 0$/, "").replace(/\$(cluster_label|namespace|service)/g, "").replaceAll("$cluster", "etcd")
      .replaceAll("$__rate_interval", "20s"),
  ];
}

/** A real Prometheus scrapes a cluster under load, over TLS, and evaluates the queries that operators use. */
export const dashboards: Case = {
  name: "dashboards",
  isTimed: true,
  about: "every query of deploy/alerts.yml, deploy/dashboard.json and etcd's own has data in a real Prometheus",
  release: "needs Prometheus",
  needs: [PROMETHEUS, ...MIXIN_NEEDS],
  async run(context) {
    const store = join(context.directory, "store");
    mkdirSync(store, { recursive: true });
    const flags = ["--metrics=extensive", "--snapshot-count=50", "--auto-tls", `--backup-to=file://${store}`];
    const urls = [0, 1, 2].map(() => `https://127.0.0.1:${context.takePort()}`);
    const plans = urls.map((url) => ({ flags: [`--listen-metrics-urls=${url}`] }));
    const cluster = await Cluster.start(context, plans, { flags });
    // The namespace metrics have no series until a namespace exists.
    const definition = { key: btoa("__keelson/namespaces/idle"), value: btoa('{"prefix":"/idle/","keys":10}') };
    await gateway(cluster.members[0]!.url, "kv/put", definition);
    // The metrics of the autopilot exist only with --cluster-peers.
    const piloted = new Cluster(context, [{ name: "m0" }], SELF_MANAGED);
    const [alone] = piloted.members;
    alone.spawn("--cluster-address", alone.peerAddress, "--cluster-size=1");
    await voters(piloted, "m0");
    const traffic = await Traffic.start(context, cluster);
    const targets = [...urls, alone.url].map((url) => new URL(url));
    const { ask } = await startPrometheus(context, {
      global: { scrape_interval: "500ms" },
      scrape_configs: [{
        job_name: "etcd",
        tls_config: { insecure_skip_verify: true },
        static_configs: targets.map((url) => ({
          targets: [url.host],
          labels: { __scheme__: url.protocol.slice(0, -1) },
        })),
      }],
    }, targets.length);
    // The metrics of failed sends have no series until a send has failed.
    const [first, second, last] = cluster.members;
    await last!.stop("SIGKILL");
    // The database is written at checkpoints only, which are rare under so little load.
    for (const member of [first!, second!]) await gateway(member.url, "maintenance/defragment", {});
    await last!.start();
    await delay(SCRAPED_MS);
    const end = new Date();
    const deployed = (name: string) => Bun.YAML.parse(readFileSync(join(PROJECT_DIRECTORY, "deploy", name), "utf8"));
    const queries = new Set(
      queriesIn([deployed("alerts.yml"), deployed("dashboard.json"), await evaluateMixin(context, MIXIN)]),
    );
    const empty: string[] = [];
    for (const query of queries) {
      if ((await ask(query, end)).every(({ value }) => value[1] === "NaN")) empty.push(query);
    }
    deepStrictEqual(empty, [], "queries without data");
    await traffic.judge();
    return `${queries.size} queries have data`;
  },
};
