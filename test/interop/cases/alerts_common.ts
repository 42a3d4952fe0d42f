/** Three rules that users bring from tutorials. strace slows down a member's disk, by delaying its system calls. */
import { deepStrictEqual } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { delay, until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import { fromDebian, ROOT_USER } from "../../runner/mod.ts";
import { Cluster, HASTY, SETTLING, STEADY } from "../cluster/cluster.ts";
import type { Member } from "../cluster/member.ts";
import type { Case, Context } from "../context.ts";
import { PROMETHEUS, startPrometheus } from "../prometheus.ts";
import { goProgram, programPath } from "../tools.ts";

const STRACE = fromDebian("strace");
const RULES: Readonly<Record<string, string>> = {
  SlowWal: "histogram_quantile(0.99, rate(etcd_wal_fsync_duration_seconds_bucket[5m])) > 0.5",
  Lag: "etcd_server_leader_commits_index - etcd_server_apply_commits_index > 1000",
  Snapshot: "etcd_server_snapshot_apply_in_progress_total == 1",
};
/** The rules' `for`, in place of minutes. */
const PENDING_MS = 2000;
const INTERVAL = "500ms";
const WRITES = "pwrite64,pwritev,pwritev2,fsync,fdatasync";
/** These flags shorten the Raft log, so that a new member needs a snapshot. */
const SHORT_LOG = ["--snapshot-count", "100", "--snapshot-catchup-entries", "10"];

export const alertsCommon: Case = {
  name: "alerts_common",
  isTimed: true,
  about:
    "a real Prometheus fires the tutorials' rules for a slow WAL, a lagging follower and a snapshot, and only then",
  needs: [PROMETHEUS, STRACE, ROOT_USER, goProgram("load")],
  async run(context) {
    // As in etcd, the client port of a new member serves nothing until the member has caught up. The metrics port does.
    const targets = Array.from({ length: 4 }, () => `127.0.0.1:${context.takePort()}`);
    const plans = targets.map((target) => ({ flags: [`--listen-metrics-urls=http://${target}`] }));
    const cluster = await Cluster.start(context, plans.slice(0, 3), { flags: [...STEADY, HASTY, ...SHORT_LOG] });
    const [leader, slow, hung] = cluster.members;
    const targetOf = (member: Member): string => targets[cluster.members.indexOf(member)];
    await cluster.moveLeader(leader);
    const put = (total: number, clients: number) =>
      executeOrThrow(programPath("load"), [
        ...["put", "--endpoint", leader.endpoint, "--total", String(total), "--clients", String(clients)],
      ]);
    const { firing, fired } = await watchRules(context, targets, cluster.members.length);
    const fires = (alert: string) => until(async () => (await firing()).includes(alert), alert, SETTLING);
    const lagEnds = () =>
      until(async () => !(await firing()).some((alert) => alert.startsWith("Lag")), "the lag ends", SETTLING);
    const lagAtLeader = async (member: Member) =>
      `Lag ${targetOf(leader)} ${BigInt(await cluster.idOf(member)).toString(16)}`;
    const [slowAtLeader, hungAtLeader] = [await lagAtLeader(slow), await lagAtLeader(hung)];

    for (const endMs = performance.now() + 2 * PENDING_MS; performance.now() < endMs;) await put(3000, 200);
    await delay(PENDING_MS);
    deepStrictEqual(await fired(), [], "a healthy cluster under load");

    // The follower receives the leader's messages, but can apply nothing after a membership change, which needs its
    // disk.
    let tracer = await delayCalls(context, slow, WRITES, "60s");
    await leader.call("cluster/member/update", { ID: await cluster.idOf(leader), peerURLs: [leader.peerUrl] });
    await put(1500, 100);
    await fires(`Lag ${targetOf(slow)}`);
    await fires(slowAtLeader);
    await tracer.stop();
    await lagEnds();

    // The follower is suspended, so only the leader can report its lag.
    hung.signal("SIGSTOP");
    await put(1500, 100);
    await fires(hungAtLeader);
    hung.signal("SIGCONT");
    await lagEnds();

    tracer = await delayCalls(context, slow, WRITES, "600ms");
    const isWalSlow = () => put(1, 1).then(firing).then((alerts) => alerts.includes(`SlowWal ${targetOf(slow)}`));
    await until(isWalSlow, "the WAL is slow", { ...SETTLING, pollMs: 300 });
    await tracer.stop();
    const expected = [`Lag ${targetOf(slow)}`, slowAtLeader, hungAtLeader, `SlowWal ${targetOf(slow)}`];
    deepStrictEqual(await fired(), expected.toSorted());

    // Installing a snapshot renames its database into place.
    const newcomer = cluster.place(plans[3]);
    await cluster.ask("cluster/member/add", { peerURLs: [newcomer.peerUrl], isLearner: true });
    cluster.launch(newcomer, "existing");
    tracer = await delayCalls(context, newcomer, "/^rename", `${2 * PENDING_MS}ms`);
    await fires(`Snapshot ${targetOf(newcomer)}`);
    await tracer.stop();
    await until(async () => !(await firing()).includes(`Snapshot ${targetOf(newcomer)}`), "it is installed", SETTLING);
    return `quiet under load, then ${(await fired()).join(", ")}`;
  },
};

/** Lists the alerts that fire now, and those that have ever fired, each as "NAME INSTANCE [FOLLOWER]". */
async function watchRules(context: Context, targets: readonly string[], runningCount: number) {
  const rules = Object.entries(RULES).map(([alert, expr]) => ({ alert, expr, for: `${PENDING_MS}ms` }));
  writeFileSync(join(context.directory, "rules.yml"), JSON.stringify({ groups: [{ name: "common", rules }] }));
  const { ask } = await startPrometheus(context, {
    global: { scrape_interval: INTERVAL, scrape_timeout: INTERVAL, evaluation_interval: INTERVAL },
    rule_files: ["rules.yml"],
    scrape_configs: [{ job_name: "keelson", static_configs: [{ targets }] }],
  }, runningCount);
  const list = async (query: string): Promise<string[]> =>
    (await ask(query)).map(({ metric: { alertname, instance, To = "" } }) => `${alertname} ${instance} ${To}`.trim())
      .sort();
  return {
    firing: () => list('ALERTS{alertstate="firing"}'),
    fired: () => list('last_over_time(ALERTS{alertstate="firing"}[1h])'),
  };
}

/** Until the returned process is stopped, each of these system calls of the member takes `duration` longer. */
async function delayCalls(context: Context, member: Member, calls: string, duration: string): Promise<Process> {
  const tracer = context.adopt(new Process(join(context.directory, `strace-${member.name}-${duration}.log`)));
  const injection = [`--trace=${calls}`, `--inject=${calls}:delay_enter=${duration}`];
  await tracer.launch([STRACE.path, "-f", "-p", String(member.pid), ...injection]).logs("attached");
  return tracer;
}
