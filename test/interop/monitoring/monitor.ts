/**
 * A real Prometheus that watches clusters as the Helm chart sets it up. The rules wait for up to 15 minutes, so time
 * runs faster here: every duration is divided, unless `--long` is given.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { type Cluster, SETTLING } from "../cluster/cluster.ts";
import type { Context } from "../context.ts";
import { ALERT_RULES, startPrometheus } from "../prometheus.ts";

const SPEEDUP = 20;
const UNIT_MS: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: 3_600_000 };

/** A release of the chart. All have the same job and namespace, so only their services tell them apart. */
export interface Site {
  readonly service: string;
  readonly cluster: Cluster;
  /** The addresses of the members' metrics ports, which are their `instance` labels. */
  readonly targets: readonly string[];
}

export const JOB = "keelson";
export const NAMESPACE = "prod";

export type Monitor = Awaited<ReturnType<typeof startMonitor>>;

export async function startMonitor(context: Context, sites: readonly Site[]) {
  const speedup = context.settings.isLong ? 1 : SPEEDUP;
  const minuteMs = 60_000 / speedup;
  for (const { service } of sites) writeFileSync(join(context.directory, `${service}.yml`), rulesOf(service, speedup));
  // The chart scrapes every 30 s, and Prometheus spreads the scrapes of a job's targets over that interval.
  const interval = `${minuteMs / 2}ms`;
  const { ask, get } = await startPrometheus(context, {
    global: { scrape_interval: interval, scrape_timeout: interval, evaluation_interval: interval },
    rule_files: sites.map(({ service }) => `${service}.yml`),
    scrape_configs: [{
      job_name: JOB,
      static_configs: sites.flatMap(({ service, targets }) =>
        targets.map((target, n) => ({
          targets: [target],
          labels: { namespace: NAMESPACE, service, pod: `${service}-${n}`, endpoint: "metrics" },
        }))
      ),
    }],
  }, sites.flatMap(({ targets }) => targets).length);
  // Alerts of the severity "info" describe the machine's disk.
  const selector = ({ service }: Site): string => `ALERTS{service="${service}",alertstate="firing",severity!="info"}`;
  const names = async (query: string): Promise<string[]> =>
    [
      ...new Set(
        (await ask(query)).map(({ metric }) => [metric.severity, metric.alertname, metric.code].join(" ").trim()),
      ),
    ].sort();
  return {
    ask,
    get,
    /** How long a minute of the rules takes. */
    minuteMs,
    /** These two list alerts as "SEVERITY NAME [CODE]". */
    firing: (site: Site): Promise<string[]> => names(selector(site)),
    firedSince: (site: Site, sinceMs: number): Promise<string[]> =>
      names(`last_over_time(${selector(site)}[${Date.now() - sinceMs}ms])`),
  };
}

/** Narrows the rules to one release, as the chart does. Limits that count seconds or entries shrink with the time. */
function rulesOf(service: string, speedup: number): string {
  return readFileSync(ALERT_RULES, "utf8")
    .replace(/job=~"[^"]*"/g, `job="${JOB}",namespace="${NAMESPACE}",service="${service}"`)
    .replace(/(?<=for: |\[|m:)(\d+)([smh])\b/g, (_, count, unit) => `${Math.round(count * UNIT_MS[unit] / speedup)}ms`)
    .replace(/(?<=\* )(?:60|3600)\b|(?<=> )(?:1000|300|600)\b/g, (number) => String(Number(number) / speedup));
}

export async function allReady({ targets }: Site): Promise<void> {
  for (const target of targets) {
    await until(async () => (await fetch(`http://${target}/readyz`)).ok, `${target} is ready`, SETTLING);
  }
}
