import { match, strictEqual } from "node:assert/strict";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import { Cluster } from "../cluster/cluster.ts";
import type { Member } from "../cluster/member.ts";
import type { Case } from "../context.ts";
import { SLOW } from "../kubernetes/api_server.ts";

export const preStop: Case = {
  name: "pre_stop",
  about: "`pod pre-stop` waits while the quorum needs its member, unless the whole cluster is being stopped",
  async run(context) {
    const cluster = await Cluster.start(context, ["subject", "subject", "subject"]);
    const [first, second, third] = cluster.members;
    const [program, ...words] = context.settings.subject.split(" ");
    const hookOf = (member: Member): string[] => [...words, "pod", "pre-stop", `--endpoints=${member.url}`];
    const startWaiting = async (member: Member): Promise<Process> => {
      const log = join(context.directory, `hook-${context.takePort()}.log`);
      const hook = context.adopt(new Process(log).launch([program, ...hookOf(member)]));
      await until(() => hook.log().includes(`Waiting for ${first.name}.`), "the hook waits", SLOW);
      strictEqual(hook.log().includes("may stop"), false);
      return hook;
    };
    match((await executeOrThrow(program, hookOf(third))).stdout, /may stop: 2 of the 2 other voters are serving/);

    await first.stop("SIGKILL");
    const waiting = await startWaiting(third);
    await cluster.restart(first);
    await until(() => waiting.log().includes("may stop: 2 of the 2"), "the hook ends", SLOW);

    // The first hook has left no lease behind.
    await first.stop("SIGKILL");
    await startWaiting(second);
    match((await executeOrThrow(program, hookOf(third))).stdout, /is being stopped too/);
  },
};
