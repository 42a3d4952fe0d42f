/** The rules wait for up to 15 minutes, so time runs faster here: every duration is divided, unless `--long` is given. */
import { deepStrictEqual, ok } from "node:assert/strict";
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { delay, until } from "../../harness/until.ts";
import { PROJECT_DIRECTORY } from "../../runner/mod.ts";
import { Cluster, SETTLING, THREE } from "../cluster/cluster.ts";
import { Traffic } from "../cluster/traffic.ts";
import type { Case } from "../context.ts";
import { PROMETHEUS, startPrometheus } from "../prometheus.ts";
import { goProgram } from "../tools.ts";

const SPEEDUP = 30;
/** The chart's. */
const SCRAPE_INTERVAL_MS = 30_000;
/** Before and after the restart. It is longer than any rule waits. */
const PHASE_MS = 16 * 60_000;
const UNIT_MS: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: 3_600_000 };
/** Small enough for the load to reach the quota's compaction. */
const QUOTA = "2MB";

/** Also divides the entries by which a member may lag, since fewer are written between two scrapes. */
function rulesAt(speedup: number): string {
  return readFileSync(join(PROJECT_DIRECTORY, "deploy/alerts.yml"), "utf8")
    .replace(/(?<=for: |\[|m:)(\d+)([smh])\b/g, (_, count, unit) => `${Math.round(count * UNIT_MS[unit] / speedup)}ms`)
    .replace(/(?<=\* )(?:60|3600)\b|(?<=> )1000\b/g, (number) => String(Number(number) / speedup));
}

export const alertsQuiet: Case = {
  name: "alerts_quiet",
  isTimed: true,
  about: "a real Prometheus fires no rule beside a healthy cluster under load, nor through its rolling restart",
  release: "needs Prometheus",
  needs: [PROMETHEUS, goProgram("traffic")],
  async run(context) {
    const speedup = context.settings.isLong ? 1 : SPEEDUP;
    const path = (name: string): string => join(context.directory, name);
    const targets = THREE.map(() => `127.0.0.1:${context.takePort()}`);
    const plans = THREE.map((plan, n) => ({ ...plan, flags: [`--listen-metrics-urls=http://${targets[n]}`] }));
    const quota = ["--quota-auto-compaction", `--quota-backend-bytes=${context.settings.isLong ? "64MB" : QUOTA}`];
    const flags = [`--backup-to=file://${path("store")}`, ...quota];
    mkdirSync(path("store"));
    const cluster = await Cluster.start(context, plans, { bootstrap: "self-managed", tls: "secret", flags });
    await cluster.keelson("cert", "issue", "root", "--secret-file", cluster.secretFile, "--out", context.directory);
    for (const kind of ["crt", "key"]) renameSync(path(`root.${kind}`), path(`client.${kind}`));
    const ready = (n: number) =>
      until(async () => (await fetch(`http://${targets[n]}/readyz`)).ok, `m${n} is ready`, SETTLING);
    await Promise.all([...targets.keys()].map(ready));

    // Prometheus spreads the scrapes of a job's targets over the interval.
    const interval = `${SCRAPE_INTERVAL_MS / speedup}ms`;
    writeFileSync(path("rules.yml"), rulesAt(speedup));
    const { ask, get } = await startPrometheus(context, {
      global: { scrape_interval: interval, scrape_timeout: interval, evaluation_interval: interval },
      rule_files: ["rules.yml"],
      scrape_configs: [{ job_name: "keelson", static_configs: [{ targets }] }],
    }, targets.length);

    const traffic = await Traffic.start(context, cluster, ["--pause=20ms"]);
    await delay(PHASE_MS / speedup);
    for (const [n, member] of [...cluster.members.entries()].toReversed()) {
      await member.restart();
      await ready(n);
    }
    await delay(PHASE_MS / speedup);

    // Alerts of the severity "info" describe the machine's disk.
    const firing = await ask('last_over_time(ALERTS{alertstate="firing",severity!="info"}[1h]) > 0');
    deepStrictEqual(firing.map(({ metric }) => `${metric.alertname} ${metric.instance ?? ""}`), []);
    const { groups } = await get("rules");
    const rules = (groups as { rules: { name: string; health: string }[] }[]).flatMap(({ rules }) => rules);
    deepStrictEqual(rules.filter(({ health }) => health !== "ok"), []);
    const [{ value: [, skew] }] = await ask(
      "max(etcd_server_proposals_applied_total) - min(etcd_server_proposals_applied_total)",
    );
    ok(Number(skew) > 0, "the members' latest samples are equal, so the scrapes were not staggered");
    return `${rules.length} rules, samples ${skew} entries apart; ${await traffic.judge()}`;
  },
};
