/** The minimum of docs/sizing.md. No command is retried, and etcdctl keeps its default timeouts except for a login. */
import { CPU_CGROUP, CpuCgroup } from "../../bench/cpu_cgroup.ts";
import { goProgram, programPath } from "../../interop/tools.ts";
import { execute } from "../../processes/execute.ts";
import { type Case, check } from "../context.ts";

const CORES = 0.1;
/** Only for commands that have no timeout of their own. */
const HANG_MS = 30_000;

/** Resolves to the output. A command that runs until it is interrupted ends at the line `until`. */
type Etcdctl = (command: string, options?: { input?: string; until?: string }) => Promise<string>;

export const cpuLimit: Case = {
  name: "cpu_limit",
  about: "a member with 0.1 CPU serves etcdctl's commands within their default command timeout, also with a password",
  release: "needs a CPU cgroup, and takes a minute",
  isTimed: true,
  needs: [CPU_CGROUP, goProgram("etcdctl")],
  async run(context) {
    const cgroup = new CpuCgroup(CORES, `keelson-cpu-limit-${context.settings.port}`);
    context.onEnd(() => cgroup[Symbol.dispose]());
    const server = context.server({ wrapper: cgroup.entering });
    const peerUrl = `http://127.0.0.1:${context.takePort()}`;
    let slowest = { command: "", ms: 0 };
    const etcdctlWith = (...flags: string[]): Etcdctl => async (command, { input, until } = {}) => {
      const args = ["--endpoints", server.endpoint, ...flags, ...command.split(" ")];
      const seen = new AbortController();
      const startMs = performance.now();
      const { code, stdout, stderr } = await execute(programPath("etcdctl"), args, {
        input,
        directory: context.directory,
        timeoutMs: HANG_MS,
        signal: seen.signal,
        onLine: until === undefined ? undefined : (line) => Promise.resolve(void (line === until && seen.abort())),
      });
      const ms = Math.round(performance.now() - startMs);
      check(
        until === undefined ? code === 0 : seen.signal.aborted,
        `${args.join(" ")} failed after ${ms} ms: ${stderr}`,
      );
      if (ms > slowest.ms) slowest = { command, ms };
      return stdout;
    };
    // The manual says to raise the dial timeout, which covers the login: the default of 2 s allows only 200 ms of CPU
    // time.
    const anonymous = etcdctlWith();
    const root = etcdctlWith("--user", "root:password", "--dial-timeout", "5s");

    await server.start();
    await runCommands(anonymous, peerUrl);
    for (const command of ["user add root:password", "user grant-role root root", "auth enable"]) {
      await anonymous(command);
    }
    // The first login of a process is the slowest, since it starts the thread that hashes passwords.
    await server.restart();
    await runCommands(root, peerUrl);
    await root("auth disable");
    check(cgroup.hasThrottled, "the limit had no effect");
    return `the slowest was "${slowest.command}", with ${slowest.ms} ms`;
  },
};

/** Without `check`, which is a load test, and those that need a second member, cluster or version. */
async function runCommands(etcdctl: Etcdctl, peerUrl: string): Promise<void> {
  const { revision } = JSON.parse(await etcdctl("put key value -w json")).header;
  check(await etcdctl("get key") === "key\nvalue\n", "the value is wrong");
  await etcdctl(`watch key --rev ${revision}`, { until: "value" });
  await etcdctl(`elect election-${revision} proposal`, { until: "proposal" });
  await etcdctl("txn", { input: 'value("key") = "value"\n\nput key other\n\n\n' });
  const [, lease] = (await etcdctl("lease grant 600")).split(" ");
  const commands = `
    del key, compaction ${revision}, lock lock true,
    lease list, lease timetolive ${lease}, lease keep-alive --once ${lease}, lease revoke ${lease},
    endpoint health, endpoint status, endpoint hashkv, alarm list, alarm disarm, defrag, snapshot save snapshot.db,
    member list, auth status, role add reader, role grant-permission reader read key, role get reader, role list,
    user add alice:first, user grant-role alice reader, user get alice, user list, user revoke-role alice reader,
    role revoke-permission reader key, role delete reader`;
  for (const command of commands.split(",")) await etcdctl(command.trim());
  await etcdctl("user passwd alice --interactive=false", { input: "second\n" });
  await etcdctl("user delete alice");
  const [, learner] = (await etcdctl(`member add learner --learner --peer-urls ${peerUrl}`)).split(/ +/);
  await etcdctl(`member update ${learner} --peer-urls ${peerUrl}`);
  await etcdctl(`member remove ${learner}`);
}
