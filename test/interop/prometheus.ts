/** Debian's Prometheus beside a case, and the mixin in which etcd publishes its alerts and dashboards. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { until } from "../harness/until.ts";
import { executeOrThrow } from "../processes/execute.ts";
import { Process } from "../processes/process.ts";
import { fromDebian, onPath, PROJECT_DIRECTORY } from "../runner/mod.ts";
import { SETTLING } from "./cluster/cluster.ts";
import type { Context } from "./context.ts";
import { INTEROP_DIRECTORY } from "./tools.ts";

export const PROMETHEUS = fromDebian("prometheus");
export const PROMTOOL = fromDebian("prometheus", "promtool");
export const ALERT_RULES = join(PROJECT_DIRECTORY, "deploy/alerts.yml");
const JSONNET = fromDebian("jsonnet");
export const MIXIN_NEEDS = [JSONNET, onPath("go")];
/** Stands in for Grafana's library, of which only the queries matter here. */
const GRAFANA_LIBRARY = "{ query: { prometheus: { new(source, expr): { expr: expr }, withLegendFormat(text): {} } } }";

interface Sample {
  readonly metric: Record<string, string>;
  readonly value: [number, string];
}

/** Returns when `targetCount` targets have been scraped. Files in `settings` are relative to the case's directory. */
export async function startPrometheus(context: Context, settings: object, targetCount: number) {
  const path = (name: string): string => join(context.directory, name);
  const port = context.takePort();
  writeFileSync(path("prometheus.yml"), JSON.stringify(settings));
  const flags = [`--config.file=${path("prometheus.yml")}`, `--storage.tsdb.path=${path("tsdb")}`];
  await context.adopt(new Process(path("prometheus.log")))
    .launch([PROMETHEUS.path, ...flags, `--web.listen-address=127.0.0.1:${port}`]).listensAt(port);
  const get = async (route: string) => {
    const { data, error } = await (await fetch(`http://127.0.0.1:${port}/api/v1/${route}`)).json();
    if (error !== undefined) throw new Error(`${decodeURIComponent(route)}: ${error}`);
    return data;
  };
  const ask = async (query: string, time = new Date()): Promise<Sample[]> =>
    (await get(`query?${new URLSearchParams({ query, time: time.toISOString() })}`)).result;
  await until(async () => (await ask("up == 1")).length === targetCount, "every member is scraped", {
    ...SETTLING,
    timeoutMs: 90_000,
  });
  return { get, ask };
}

/** The value of a Jsonnet program that imports the mixin's files. */
export async function evaluateMixin(context: Context, program: string) {
  const download = ["mod", "download", "-json", "go.etcd.io/etcd/v3"];
  const { Dir } = JSON.parse((await executeOrThrow("go", download, { directory: INTEROP_DIRECTORY })).stdout);
  const mixin = join(Dir, "contrib/mixin");
  const imported = /import '(.*)'/.exec(readFileSync(join(mixin, "dashboards/g.libsonnet"), "utf8"))![1]!;
  mkdirSync(dirname(join(context.directory, imported)), { recursive: true });
  writeFileSync(join(context.directory, imported), GRAFANA_LIBRARY);
  return JSON.parse((await executeOrThrow(JSONNET.path, ["-J", mixin, "-J", context.directory, "-e", program])).stdout);
}
