/** The alerts and the dashboard as an operator has them: one Prometheus, and two releases of the chart. */
import { deepStrictEqual, ok } from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Authority } from "../../harness/certificates.ts";
import { delay } from "../../harness/until.ts";
import { SmallDisk } from "../../robustness/small_disk.ts";
import { onPath, ROOT_USER } from "../../runner/mod.ts";
import { Cluster, type ClusterOptions, THREE } from "../cluster/cluster.ts";
import type { MemberPlan } from "../cluster/member.ts";
import { Traffic } from "../cluster/traffic.ts";
import type { Case, Context } from "../context.ts";
import { type Fault, openFaults, type Provider, securedFaults, suffer } from "../monitoring/faults.ts";
import { allReady, type Monitor, type Site, startMonitor } from "../monitoring/monitor.ts";
import { checkPanels } from "../monitoring/panels.ts";
import { PROMETHEUS } from "../prometheus.ts";
import { goProgram } from "../tools.ts";

/** It is longer than any rule waits. */
const PHASE_MINUTES = 16;
/** A healthy member lags by no more than the writes that are in progress. */
const LAG_MAX = 100;

export const monitoring: Case = {
  name: "monitoring",
  isTimed: true,
  about:
    "a real Prometheus shows two healthy clusters truly, pages once for each real fault, and its advice ends the fault",
  timeoutMs: 1_200_000,
  needs: [PROMETHEUS, ROOT_USER, onPath("unshare"), onPath("nsenter"), goProgram("traffic"), goProgram("judge")],
  async run(context) {
    const { provider, flags: oidc } = await startProvider(context);
    const owner = {
      directory: context.directory,
      onEnd: (end: () => unknown) => void context.adopt({ stop: async () => await end(), logTail: () => "" }),
    };
    const disks = {
      data: await SmallDisk.mount(owner, "data", 400e6),
      audit: await SmallDisk.mount(owner, "audit", 100e6),
    };
    // The quota is small enough for the load to reach its compaction.
    const quota = ["--quota-auto-compaction", `--quota-backend-bytes=${context.settings.isLong ? "64MB" : "2MB"}`];
    const store = join(context.directory, "store");
    mkdirSync(store);
    const secured = await startSite(context, "secured", [], {
      bootstrap: "self-managed",
      tls: "secret",
      flags: [`--backup-to=file://${store}`, "--backup-interval=500ms", ...oidc, ...quota],
    });
    const open = await startSite(context, "open", [
      {},
      { wrapper: disks.audit.wrapper, flags: [`--audit-log=${disks.audit.path}/audit.log`, "--audit-strict"] },
      { wrapper: disks.data.wrapper, dataDirectory: `${disks.data.path}/member` },
    ], { flags: quota });
    const sites = [secured, open];
    const monitor = await startMonitor(context, sites);

    const requests = await stayHealthy(context, monitor, secured, open);
    const endure = async (site: Site, faults: Fault[]): Promise<string[]> => {
      const times: string[] = [];
      for (const fault of faults) {
        times.push(`${fault.alert} after ${(await suffer(monitor, site, fault)).toFixed(1)} min`);
      }
      return times;
    };
    // The two clusters have different faults, so an alert for the wrong cluster is noticed.
    const times = await Promise.all([
      endure(secured, securedFaults(secured, monitor, provider)),
      endure(open, openFaults(open, monitor, disks)),
    ]);
    const { groups } = await monitor.get("rules") as { groups: { rules: { health: string }[] }[] };
    deepStrictEqual(groups.flatMap(({ rules }) => rules).filter(({ health }) => health !== "ok"), []);
    // The last fault has left a guest role that does not exist.
    await delay(2 * monitor.minuteMs);
    deepStrictEqual((await checkPanels(monitor, open))["Conditions"], { [`${open.targets[0]} GUEST_ROLE_EMPTY`]: 1 });
    return [requests, ...times.flat()].join("\n  ");
  },
};

/**
 * Checks that no alert fires and every panel is correct while the clusters are idle, busy and in a rolling restart.
 * Returns what the load did.
 */
async function stayHealthy(context: Context, monitor: Monitor, secured: Site, open: Site): Promise<string> {
  const sites = [secured, open];
  const startMs = Date.now();
  const endPhase = async () => {
    await delay(PHASE_MINUTES * monitor.minuteMs);
    const shown = await Promise.all(sites.map((site) => checkPanels(monitor, site)));
    for (const [n, panels] of shown.entries()) {
      deepStrictEqual(await monitor.firedSince(sites[n], startMs), [], sites[n].service);
      deepStrictEqual([panels["Members up"], panels["Members with a leader"], panels["Conditions"]], [{ members: 3 }, {
        members: 3,
      }, {}]);
      ok(Math.max(...Object.values(panels["Apply lag (entries)"])) < LAG_MAX, "no member lags");
    }
    const leader = open.targets[open.cluster.members.indexOf(await open.cluster.leader())];
    deepStrictEqual(shown[1]["Leader"], { [leader]: 1 });
    return shown;
  };
  await secured.cluster.asRoot("put", "one", "1");
  for (const key of ["one", "two"]) await open.cluster.members[0].call("kv/put", { key: btoa(key) });
  const idle = await endPhase();
  deepStrictEqual(idle.map((panels) => [panels["Keys"], panels["Failed RPCs"]]), [[{ keys: 1 }, {}], [
    { keys: 2 },
    {},
  ]]);
  deepStrictEqual(idle.map((panels) => "age" in panels["Backup age"]), [true, false]);

  await secured.cluster.keelson(
    "cert",
    "issue",
    "root",
    "--secret-file",
    secured.cluster.secretFile,
    "--out",
    context.directory,
  );
  for (const kind of ["crt", "key"]) {
    renameSync(join(context.directory, `root.${kind}`), join(context.directory, `client.${kind}`));
  }
  const loads = [
    await Traffic.start(context, secured.cluster, ["--pause=200ms"]),
    await Traffic.start(context, open.cluster, ["--pause=100ms"]),
  ];
  await endPhase();
  const applied = `etcd_server_proposals_applied_total{service="${open.service}"}`;
  const [{ value: [, skew] }] = await monitor.ask(`max(${applied}) - min(${applied})`);
  ok(Number(skew) > 0, "the members' latest samples are equal, so the scrapes were not staggered");

  await Promise.all(sites.map(async (site) => {
    for (const member of site.cluster.members.toReversed()) {
      await member.restart();
      await allReady(site);
      // A restart is not sped up, so three without a pause could add up to an outage of ten minutes.
      await delay(3 * monitor.minuteMs);
    }
  }));
  await endPhase();
  return `samples ${skew} entries apart; ${(await Promise.all(loads.map((load) => load.judge()))).join("; ")}`;
}

async function startSite(
  context: Context,
  name: string,
  own: readonly MemberPlan[],
  options: ClusterOptions,
): Promise<Site> {
  const targets = THREE.map(() => `127.0.0.1:${context.takePort()}`);
  const plans = THREE.map((plan, n) => ({
    ...plan,
    ...own[n],
    flags: [`--listen-metrics-urls=http://${targets[n]}`, ...own[n]?.flags ?? []],
  }));
  const site = {
    service: `${name}-peers`,
    targets,
    cluster: await Cluster.start(context, plans, { ...options, filePrefix: `${name}-` }),
  };
  await allReady(site);
  return site;
}

/** Starts an identity provider that serves one signing key. Returns it, and the flags of a member that trusts it. */
async function startProvider(context: Context): Promise<{ provider: Provider; flags: string[] }> {
  const authority = await Authority.create("provider");
  const { certificate, key } = await authority.issue("", { names: ["127.0.0.1"] });
  const provider = { isDown: false, caFile: join(context.directory, "provider.crt") };
  const port = context.takePort();
  writeFileSync(provider.caFile, authority.certificate);
  const keys = [generateKeyPairSync("rsa", { modulusLength: 2048 }).publicKey.export({ format: "jwk" })];
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port,
    tls: { cert: certificate, key },
    fetch: () => provider.isDown ? new Response("", { status: 503 }) : Response.json({ keys }),
  });
  context.adopt({ stop: () => server.stop(true), logTail: () => "" });
  const url = `https://127.0.0.1:${port}`;
  const flags = [`issuer=${url}`, `jwks=${url}/keys`, "audience=keelson", `ca-file=${provider.caFile}`];
  return { provider, flags: flags.map((flag) => `--auth-oidc-${flag}`) };
}
