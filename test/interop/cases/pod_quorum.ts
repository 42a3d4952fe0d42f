import { match, strictEqual } from "node:assert/strict";
import { until } from "../../harness/until.ts";
import { gateway } from "../../processes/gateway.ts";
import { Cluster, SETTLING } from "../cluster/cluster.ts";
import type { Member } from "../cluster/member.ts";
import type { Case } from "../context.ts";

export const podQuorum: Case = {
  name: "pod_quorum",
  about: "`pod pre-upgrade` and `pod pre-stop` know whether a member can be spared, with authentication and NOSPACE",
  isTimed: true,
  async run(context) {
    const cluster = await Cluster.start(context, ["subject", "subject", "subject"]);
    const [first, second, third] = cluster.members;
    const run = async (
      command: string,
      members: readonly Member[],
      limit: string,
      uptime = "",
    ): Promise<string> => {
      const flags = [`--endpoints=${members.map(({ url }) => url)}`, `--command-timeout=${limit}`];
      const environment = { KEELSON_MIN_UPTIME: uptime };
      const { code, stdout, stderr } = await context.attempt(["pod", command, ...flags], { environment });
      return `${code} ${stdout}${stderr}`;
    };
    await gateway(first.url, "maintenance/alarm", { action: "ACTIVATE", alarm: "NOSPACE", memberID: "1" });
    match(await run("pre-upgrade", cluster.members, "30s"), /^0 The upgrade may begin: 3 of 3 members are ready/);
    match(await run("pre-upgrade", cluster.members, "1ms", "1h"), /^1 .*has started too recently/s);
    match(await run("pre-upgrade", cluster.members, "1ms", "soon"), /KEELSON_MIN_UPTIME must be a duration/);
    match(await run("pre-upgrade", cluster.members, "30s", "3s"), /^0 .* 3 of 3 members are ready/);
    await gateway(first.url, "maintenance/alarm", { action: "DEACTIVATE", alarm: "NOSPACE", memberID: "1" });
    await gateway(first.url, "auth/user/add", { name: "root", password: "root" });
    await gateway(first.url, "auth/user/grant", { user: "root", role: "root" });
    await gateway(first.url, "auth/enable", {});
    match(await run("pre-upgrade", cluster.members, "30s"), /^0 The upgrade may begin: 3 of 3 members are ready/);
    match(await run("pre-stop", [third], "30s"), /^0 The member may stop: 2 of its 2 peers/);

    await first.stop("SIGTERM");
    const isNeeded = async () =>
      /^0 .* although the quorum needs it: 1 of its 2/.test(await run("pre-stop", [third], "1ms"));
    await until(isNeeded, "the hook gives up", SETTLING);
    match(await run("pre-stop", [first], "30s"), /^0 The member may stop: it does not serve/);
    const refusal = await run("pre-upgrade", cluster.members, "1ms");
    match(refusal, /^1 Error: the cluster cannot spare a member: 2 of 3 members are ready\n.*preUpgradeCheck=false/s);
    strictEqual(refusal.includes(`${first.url}: `), true, refusal);
    // A Pending pod has no address, but the others still count its member.
    match(await run("pre-upgrade", [second, third], "1ms"), /^1 .* 2 of 3 members are ready/);
    match(await run("pre-upgrade", [first], "1ms"), /^1 .* no member is ready/);

    const waiting = run("pre-upgrade", cluster.members, "60s");
    cluster.launch(first, "existing");
    match(await waiting, /^0 The upgrade may begin/);
  },
};
