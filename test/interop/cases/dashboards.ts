import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { delay } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { Cluster } from "../cluster/cluster.ts";
import { gateway } from "../../processes/gateway.ts";
import { Traffic } from "../cluster/traffic.ts";
import { Trio } from "../cluster/trio.ts";
import type { Case } from "../context.ts";
import { goProgram, INTEROP_DIRECTORY, programPath, PROJECT_DIRECTORY } from "../tools.ts";

/** Members measure their round trips every few seconds, and a rate needs two of them. */
const SCRAPED_SECONDS = 12;

/** Prometheus itself scrapes a cluster under load, over TLS, and evaluates what operators ask. */
export const dashboards: Case = {
  name: "dashboards",
  isTimed: true,
  about: "every query of deploy/alerts.yml, deploy/dashboard.json and etcd's own has data in a real Prometheus",
  release: "needs Prometheus",
  needs: [goProgram("prometheus")],
  async run(context) {
    const store = join(context.directory, "store");
    mkdirSync(store, { recursive: true });
    const flags = ["--metrics=extensive", "--snapshot-count=50", "--auto-tls", `--backup-to=file://${store}`];
    const cluster = new Cluster(context, { flags });
    for (let i = 0; i < 3; i++) cluster.place("subject");
    const urls = cluster.members.map(() => `https://127.0.0.1:${context.takePort()}`);
    const launch = (i: number) => cluster.launch(cluster.members[i]!, "new", [`--listen-metrics-urls=${urls[i]}`]);
    for (const i of urls.keys()) launch(i);
    for (const member of cluster.members) await member.ready();
    // The metrics of namespaces have no series without one.
    const definition = { key: btoa("__keelson/namespaces/idle"), value: btoa('{"prefix":"/idle/","keys":10}') };
    await gateway(cluster.members[0]!.url, "kv/put", definition);
    // The metrics of the autopilot exist only with --cluster-peers.
    const piloted = new Trio(context), address = piloted.address(0);
    piloted.start(0, ["--cluster-peers", address, "--cluster-address", address, "--cluster-size=1"]);
    await piloted.voters("m0");
    const traffic = await Traffic.start(context, cluster);
    const { stdout: module } = await executeOrThrow("go", ["list", "-m", "-f", "{{.Dir}}", "go.etcd.io/etcd/v3"], {
      directory: INTEROP_DIRECTORY,
    });
    const asked = executeOrThrow(programPath("prometheus"), [
      ...["-targets", [...urls, `http://${piloted.endpoint(0)}`].join(","), "-seconds", String(SCRAPED_SECONDS)],
      ...["-alerts", join(PROJECT_DIRECTORY, "deploy", "alerts.yml")],
      ...["-dashboard", join(PROJECT_DIRECTORY, "deploy", "dashboard.json")],
      ...["-mixin", join(module.trim(), "contrib", "mixin")],
    ]);
    asked.catch(() => {}); // It is waited for below.
    // Failures to send have no series before there was one.
    const [first, second, last] = cluster.members;
    await delay(1500);
    await last!.stop("SIGKILL");
    // The database is written at checkpoints only, which are rare under so little load.
    for (const member of [first!, second!]) await gateway(member.url, "maintenance/defragment", {});
    launch(2);
    const { stdout } = await asked;
    await traffic.judge();
    return stdout.trim();
  },
};
