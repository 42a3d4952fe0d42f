/** Real faults, the alert that each must fire, and the operator who follows its advice. */
import { deepStrictEqual, match, ok } from "node:assert/strict";
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { delay, until } from "../../harness/until.ts";
import type { SmallDisk } from "../../robustness/small_disk.ts";
import { PATIENT, SETTLING } from "../cluster/cluster.ts";
import { allReady, type Monitor, type Site } from "./monitor.ts";

/** A fault lasts at least this many minutes of the rules, so that the alerts of its consequences could fire too. */
const FAULT_MINUTES = 11;

export interface Fault {
  /** "SEVERITY NAME [CODE]". No other critical alert may fire. */
  readonly alert: string;
  /** What the alert advises. For an alert with a code, it is the remedy that the member reports. */
  readonly advice: RegExp;
  readonly cause: () => unknown;
  /** It is repeated while the fault lasts, and may fail. */
  readonly meanwhile?: () => Promise<unknown>;
  readonly follow: () => unknown;
}

/** Returns after how many minutes of the rules the alert fired. */
export async function suffer(monitor: Monitor, site: Site, fault: Fault): Promise<number> {
  const { alert, advice, cause, meanwhile = () => Promise.resolve(), follow } = fault;
  let firing = await monitor.firing(site);
  const what = (goal: string) => () => `${site.service}: ${alert} ${goal}; firing: ${firing.join(", ")}`;
  const waiting = { timeoutMs: 45 * monitor.minuteMs, pollMs: monitor.minuteMs / 10 };
  ok(!firing.includes(alert), `${alert} fires before its cause`);
  await cause();
  const startMs = Date.now();
  let firedMs: number | undefined;
  await until(
    async () => {
      await meanwhile().catch(() => {});
      firing = await monitor.firing(site);
      if (firing.includes(alert)) firedMs ??= Date.now();
      return firing.includes(alert) && Date.now() - startMs >= FAULT_MINUTES * monitor.minuteMs;
    },
    what("fires"),
    waiting,
  );
  match(await adviceOf(monitor, site, alert), advice);

  await follow();
  await allReady(site);
  const isOver = async () => !(firing = await monitor.firing(site)).some((one) => one === alert || isCritical(one));
  await until(isOver, what("ends"), waiting);
  deepStrictEqual(
    (await monitor.firedSince(site, startMs)).filter(isCritical),
    [alert].filter(isCritical),
    what("pages once")(),
  );
  return (firedMs! - startMs) / monitor.minuteMs;
}

const isCritical = (alert: string): boolean => alert.startsWith("critical");

async function adviceOf(monitor: Monitor, { service, targets }: Site, alert: string): Promise<string> {
  const [, name, code] = alert.split(" ");
  const { alerts } = await monitor.get("alerts") as {
    alerts: Record<"labels" | "annotations", Record<string, string>>[];
  };
  const { annotations } = alerts.find(({ labels }) =>
    labels.service === service && labels.alertname === name && labels.code === code
  )!;
  if (code === undefined) return annotations.description;
  const [page, anchor] = annotations.runbook_url.split("#");
  ok(readFileSync(page, "utf8").includes(`id="${anchor}"`), `${annotations.runbook_url} exists`);
  const reports = await Promise.all(
    targets.map(async (target) => await (await fetch(`http://${target}/readyz?format=json`)).json()),
  );
  return reports.flatMap(({ conditions }) => conditions).find((one) => one.code === code).remedy;
}

/** An identity provider that can be down. */
export interface Provider {
  isDown: boolean;
  readonly caFile: string;
}

/** The faults of self-managing members with TLS, authentication, OIDC and a backup in the folder "store". */
export function securedFaults(site: Site, monitor: Monitor, provider: Provider): Fault[] {
  const { cluster } = site;
  const [, second, third] = cluster.members;
  const store = cluster.path("store");
  const spoiled = (path: string): Pick<Fault, "cause" | "follow"> => {
    const intact = readFileSync(path);
    return { cause: () => writeFileSync(path, "half saved"), follow: () => writeFileSync(path, intact) };
  };
  return [
    {
      alert: "warning etcdMembersDown",
      advice: /Start the members/,
      cause: () => third.stop("SIGKILL"),
      follow: () => third.start(),
    },
    {
      alert: "critical etcdInsufficientMembers",
      advice: /Start the missing members/,
      cause: () => Promise.all([second.stop("SIGKILL"), third.stop("SIGKILL")]),
      follow: () => Promise.all([second.start(), third.start()]),
    },
    {
      alert: "critical KeelsonBackupLate",
      advice: /the object store's error/,
      async cause() {
        // A backup that has not recovered from the loss of the quorum would rightly fire a second alert.
        const restorable = `keelson_backup_restorable_timestamp_seconds{service="${site.service}"}`;
        const isNewer = `${restorable} > ${Date.now() / 1000}`;
        await until(async () => (await monitor.ask(isNewer)).length > 0, "the backup catches up", SETTLING);
        renameSync(store, `${store}.away`);
        writeFileSync(store, "");
        await cluster.asRoot("put", "unarchived", "yes");
      },
      follow() {
        rmSync(store);
        renameSync(`${store}.away`, store);
      },
    },
    { alert: "warning KeelsonWarning KEY_FILE_FAILING", advice: /restore the file/, ...spoiled(provider.caFile) },
    {
      alert: "critical KeelsonProblem OIDC_KEYS_MISSING",
      advice: /check the provider/,
      async cause() {
        provider.isDown = true;
        await third.restart();
      },
      async follow() {
        match(await cluster.asRoot("status"), /^Degraded.*OIDC signing keys/s);
        provider.isDown = false;
      },
    },
    {
      alert: "critical KeelsonNotServing",
      advice: /readyz\?verbose/,
      async cause() {
        await cluster.stop("SIGTERM");
        for (const member of cluster.members) {
          rmSync(member.dataDirectory, { recursive: true });
          member.spawn();
        }
      },
      async follow() {
        match(
          await (await fetch(`http://${site.targets[0]}/readyz?verbose`)).text(),
          /start all members with --restore-if-empty/,
        );
        await cluster.stop("SIGTERM");
        cluster.flags = [...cluster.flags, "--restore-if-empty"];
        await cluster.start();
        match(await cluster.asRoot("get", "unarchived"), /yes/);
      },
    },
  ];
}

/** The faults of static members without authentication. A client keeps writing through the first of them. */
export function openFaults(site: Site, monitor: Monitor, disks: { data: SmallDisk; audit: SmallDisk }): Fault[] {
  const { cluster } = site;
  const [first] = cluster.members;
  const run = (...words: string[]) => cluster.keelson(...words, "--endpoints", cluster.endpoints.join(), ...PATIENT);
  const put = (key: string, size = 1, member = first) =>
    member.call("kv/put", { key: btoa(key), value: btoa("v".repeat(size)) });
  const write = () => put("steady");
  const writesAgain = () => until(() => write().then(() => true), "puts succeed again", SETTLING);
  return [
    {
      alert: "warning etcdHighNumberOfLeaderChanges",
      advice: /crashes/,
      cause() {},
      async meanwhile() {
        await Promise.all([(await cluster.leader()).restart("SIGKILL"), delay(2 * monitor.minuteMs)]);
      },
      follow: writesAgain,
    },
    {
      alert: "warning KeelsonNamespaceQuotaFilling",
      advice: /raise the limit with `keelson namespace update`/,
      async cause() {
        await run("namespace", "create", "acme", "--prefix", "acme/", "--keys", "1");
        await put("acme/first");
      },
      meanwhile: () => put("acme/second"),
      async follow() {
        await run("namespace", "update", "acme", "--keys", "10");
        await until(() => put("acme/second").then(() => true), "the tenant writes again", SETTLING);
      },
    },
    {
      alert: "critical KeelsonProblem ALARM_NOSPACE",
      advice: /Run `compaction REVISION`.*delete keys first.*Then run `alarm disarm`/,
      async cause() {
        let count = 0;
        await until(() => put(`big/${count++}`, 900_000).then(() => false, () => true), "the quota is full");
      },
      meanwhile: write,
      async follow() {
        const { header } = JSON.parse(await run("del", "big/", "--prefix", "-w", "json"));
        // The members may be faster, since they have --quota-auto-compaction.
        await run("compaction", String(header.revision), "--physical").catch((error) =>
          match(error.message, /has been compacted/)
        );
        await run("alarm", "disarm");
        await writesAgain();
      },
    },
    {
      alert: "critical KeelsonProblem ALARM_CORRUPT",
      advice: /compare `endpoint hashkv --cluster`.*then `alarm disarm`/,
      cause: async () =>
        first.call("maintenance/alarm", { action: "ACTIVATE", alarm: "CORRUPT", memberID: await cluster.idOf(first) }),
      meanwhile: write,
      async follow() {
        const hashes = JSON.parse(await run("endpoint", "hashkv", "--cluster", "-w", "json")) as {
          HashKV: { hash: number };
        }[];
        deepStrictEqual(new Set(hashes.map(({ HashKV }) => HashKV.hash)).size, 1, "no member has to be replaced");
        await run("alarm", "disarm");
        await writesAgain();
      },
    },
    {
      alert: "critical KeelsonDiskFull",
      advice: /remove other files/,
      cause: () => disks.data.fillUp(0),
      meanwhile: () => Promise.all(cluster.members.map((member) => put("steady", 1, member))),
      follow: () => disks.data.makeRoom(),
    },
    {
      alert: "critical KeelsonProblem AUDIT_FAILING",
      advice: /check the disk/,
      cause: () => disks.audit.fillUp(0),
      meanwhile: () => Promise.all(cluster.members.map((member) => put("steady", 1, member))),
      follow: () => disks.audit.makeRoom(),
    },
    {
      alert: "critical KeelsonProblem LOGINS_DISABLED",
      advice: /`auth enable`/,
      async cause() {
        await run("user", "add", "root:word");
        await first.stop();
        first.spawn("--auth-guest-role=public");
        await first.ready();
      },
      async follow() {
        const asRoot = ["--endpoints", first.endpoint, "--user=root:word", ...PATIENT];
        await cluster.keelson("user", "grant-role", "root", "root", ...asRoot);
        await cluster.keelson("auth", "enable", ...asRoot);
      },
    },
  ];
}
