import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import type { Server } from "../process.ts";
import { goProgram, programPath } from "../tools.ts";

const OPERATIONS = "200";
const WAITING = { timeoutMs: 90_000, pollMs: 200 };

export const downgrade: Case = {
  name: "downgrade",
  about: "a member that goes back to etcd 3.6 as an operator would do it, and forward again: nothing is lost",
  needs: [goProgram("etcd-3.6")],
  async run(context) {
    await Promise.all((["SIGTERM", "SIGKILL"] as const).map((signal) => goBackAndForth(context, signal)));
  },
};

async function goBackAndForth(context: Context, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
  const directory = join(context.directory, signal);
  mkdirSync(directory);
  const ports = { clientPort: context.takePort(), peerPort: context.takePort() };
  const options = { directory, dataDirectory: join(directory, "data"), ...ports, flags: ["--log-level", "info"] };

  const newer = await context.startServer("subject", options);
  await populate(newer, context.settings.seed);
  await executeOrThrow(programPath("etcdctl"), ["--endpoints", newer.endpoint, "downgrade", "enable", "3.6"]);
  await until(() => newer.log().includes("ready to downgrade"), "the server is ready", WAITING);
  const left = await record(newer);
  await newer.stop(signal);

  const older = await context.startServer("etcd", { ...options, command: programPath("etcd-3.6") });
  expectEqual("what etcd 3.6 finds", left, await record(older));
  // The downgrade is over once all members run the older version.
  await until(async () => (await status(older)).includes(`"downgradeInfo":{}`), "the downgrade is over", WAITING);
  await populate(older, context.settings.seed + 1);
  const leftByOlder = await record(older);
  await older.stop(signal);

  const again = await context.startServer("subject", options);
  expectEqual("what is found after etcd 3.6", leftByOlder, await record(again));
  await until(async () => (await status(again)).includes(`"3.7.0"`), "the cluster is of version 3.7 again", WAITING);
  await again.stop();
}

async function populate(server: Server, seed: number): Promise<void> {
  await executeOrThrow(programPath("state"), [
    ...["populate", "--endpoint", server.endpoint, "--seed", String(seed), "--ops", OPERATIONS],
  ]);
}

async function record(server: Server): Promise<string> {
  const { stdout } = await executeOrThrow(programPath("state"), ["record", "--endpoint", server.endpoint]);
  return stdout.split("\n").filter((line) => !line.startsWith("auth")).join("\n");
}

async function status(server: Server): Promise<string> {
  return await (await fetch(`${server.url}/v3/maintenance/status`, { method: "POST", body: "{}" })).text();
}
