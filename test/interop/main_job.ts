/** The main tasks of a member and its operator, as a test for another machine or another build. */
import { match, strictEqual } from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, realpathSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { clockRevision } from "../../src/base/history/raised_revisions.ts";
import { until } from "../harness/until.ts";
import { execute, executeOrThrow } from "../processes/execute.ts";
import type { Context } from "./context.ts";
import { memberFlags, Program } from "./forms.ts";

const COMMAND_MS_MAX = 300_000;
/** A long timeout, because the executable may run in an emulator. */
export const SLOW = { timeoutMs: COMMAND_MS_MAX };

/**
 * Runs a member with TLS, authentication and a backup. It writes and reads, kills the member, and restores it from a
 * snapshot and from the backup. `command` starts Keelson, as the member and as every tool.
 */
export async function doMainJob(context: Context, [program, ...words]: readonly string[]): Promise<void> {
  const directory = join(realpathSync(context.directory), `job-${context.takePort()}`);
  const path = (name: string): string => join(directory, name);
  mkdirSync(path("backup"), { recursive: true });
  const options = { directory, timeoutMs: COMMAND_MS_MAX };
  const tool = async (...args: string[]) => (await executeOrThrow(program, [...words, ...args], options)).stdout;
  writeFileSync(path("secret"), await tool("secret", "new"), { mode: 0o600 });

  const { flags, client, peer } = memberFlags(context, { clientScheme: "https", peerScheme: "https" });
  const secret = `--secret-file=${path("secret")}`;
  const backup = pathToFileURL(path("backup")).href;
  const metrics = `http://127.0.0.1:${context.takePort()}`;
  const connection = [secret, `--endpoints=${client}`, "--dial-timeout=60s", "--command-timeout=60s"];
  const ask = (...args: string[]): Promise<string> => tool(...args, ...connection);
  const start = async (data: string, ...more: string[]): Promise<Program> => {
    const durable = flags.filter((flag) => flag !== "--unsafe-no-fsync");
    const own = [secret, `--data-dir=${path(data)}`, `--listen-metrics-urls=${metrics}`, ...more];
    const member = new Program(context, [program, ...words, ...durable, ...own]);
    if (!await member.serves(SLOW)) throw new Error("the member does not start");
    return member;
  };
  // Large enough to be read from the database file after a restart.
  const value = randomBytes(30_000).toString("hex");
  const expectValue = async () => strictEqual(await ask("get", "large", "--print-value-only"), `${value}\n`);

  const first = await start("data", `--backup-to=${backup}`, "--backup-interval=1s");
  await ask("user", "add", "ann:password");
  // The value is too long for a Windows command line.
  await executeOrThrow(program, [...words, "put", "large", ...connection], { ...options, input: value });
  await until(
    async () => {
      return /to 2\b/.test((await execute(program, [...words, "backup", "list", `--from=${backup}`], options)).stdout);
    },
    "the backup holds the put",
    SLOW,
  );
  await ask("defrag");
  await ask("snapshot", "save", "snapshot.db");
  match(await ask("status"), /Healthy/);
  const { stdout, stderr } = await execute(program, [...words, "doctor", "--data-dir=data", ...connection], options);
  const hasFileLimit = process.platform !== "win32";
  match(stdout + stderr, hasFileLimit ? /open files.*the limit is \d+/ : /open files/);
  const page = await (await fetch(`${metrics}/metrics`)).text();
  if (hasFileLimit) match(page, /^process_max_fds \d+$/m);
  strictEqual(/^\w+ NaN$/m.exec(page)?.[0], undefined);
  const ca = await tool("cert", "ca", secret);
  match(await (await fetch(`${client}/debug/vars`, { tls: { ca } })).text(), /"Sys": ?[1-9]/);
  const second = new Program(context, [program, ...words, ...memberFlags(context).flags, `--data-dir=${path("data")}`]);
  strictEqual(await second.serves(SLOW), false, "a second member has opened the data directory");
  strictEqual(/.*"level":"(?:error|fatal|panic)".*/.exec(first.log())?.[0], undefined);
  await first.stop("SIGKILL");

  const identity = ["--name=m", `--initial-advertise-peer-urls=${peer}`];
  await tool(
    "backup",
    "restore",
    `--from=${backup}`,
    "--data-dir=from-backup",
    ...identity,
    `--initial-cluster=m=${peer}`,
  );
  const withLostPeer = `--initial-cluster=m=${peer},lost=https://127.0.0.1:${context.takePort()}`;
  const revision = `--continue-at=${clockRevision(Date.now())}`;
  await tool("snapshot", "restore", "snapshot.db", "--data-dir=from-snapshot", ...identity, withLostPeer, revision);
  await tool("recover", "--data-dir=from-snapshot", "--yes");
  for (const data of ["data", "from-snapshot", "from-backup"]) {
    const member = await start(data);
    await expectValue();
    await member.stop("SIGTERM");
  }
}
