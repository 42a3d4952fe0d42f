/** Implements `defrag` for running members. */

import { formatDuration } from "../../base/text/duration.ts";
import { Maintenance } from "../../client/messages/mod.ts";
import { CommandError, ExitCode, type Invocation } from "../../terminal/command_line/mod.ts";
import { endpointsOf } from "./endpoints.ts";
import { openSession, withFirstLine } from "../../connection/mod.ts";

export async function defragmentMembers(invocation: Invocation): Promise<number> {
  const { flags, console } = invocation;
  const session = await openSession(invocation, { isDiagnosing: true });
  let failures = 0;
  for (const endpoint of await endpointsOf(session, flags.boolean("cluster"))) {
    const at = session.at(endpoint);
    const beganMs = performance.now();
    const took = () => formatDuration(performance.now() - beganMs);
    try {
      await at.call(Maintenance.defragment, {});
      console.out(`Finished defragmenting etcd member[${endpoint}]. took ${took()}\n`);
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      failures++;
      const sentence = `Failed to defragment etcd member[${endpoint}]. took ${took()}.`;
      console.error(`${withFirstLine(error.message, (reason) => `${sentence} (${reason})`)}\n`);
    }
    at.caller.close();
  }
  return failures === 0 ? ExitCode.SUCCESS : ExitCode.ERROR;
}
