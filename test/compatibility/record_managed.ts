/** Writes a release's fixture of a self-managing member: `bun test/compatibility/record_managed.ts COMMIT EXECUTABLE`. */
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { delay, until } from "../harness/until.ts";
import { execute, executeOrThrow } from "../processes/execute.ts";
import { Process } from "../processes/process.ts";
import {
  EXPORT_NAMES,
  HELD_ENDPOINT,
  heldFlags,
  IDLE_MS,
  MANAGED_ENDPOINT,
  MANAGED_LARGE_COUNT,
  managedFlags,
  managedLargeValue,
  packFixture,
  waitForHold,
} from "./fixtures.ts";

const [commit, executable] = process.argv.slice(2);
if (executable === undefined) throw new Error("usage: record_managed.ts COMMIT EXECUTABLE");

const directory = mkdtempSync(join(tmpdir(), "keelson-fixture-"));
const folder = join(directory, "output");
const secret = ["--secret-file", join(folder, "secret")];
const run = async (args: string[], input?: string) => (await executeOrThrow(executable, args, { input })).stdout;
const call = (args: string[], input?: string) =>
  run([...args, ...secret, "--endpoints", MANAGED_ENDPOINT, "--command-timeout", "60s"], input);

mkdirSync(folder);
writeFileSync(join(folder, "secret"), await run(["secret", "new"]), { mode: 0o600 });
const member = new Process(join(directory, "log")).launch([executable, ...managedFlags(folder)]);
try {
  await member.logs("ready to serve client requests");
  await call(["namespace", "create", "acme", "--prefix", "/acme/", "--keys", "2", "--bytes", "1MiB", "--role"]);
  await call(["put", "/acme/color", "blue"]);
  await call(["put", "/acme/size", "large"]);
  for (const name of EXPORT_NAMES) await call(["export", "--prefix", "/acme/", join(folder, name)]);
  const status = await call(["endpoint", "status", "-w", "fields"]);
  writeFileSync(join(folder, "cluster.txt"), BigInt(/"ClusterID" : (\d+)/.exec(status)![1]).toString(16));
  await call(["put", "/plan/color", "red"]);
  const { header } = JSON.parse(await call(["put", "/plan/size", "small", "-w", "json"]));
  await call(["put", "/plan/color", "green"]);
  await call(["del", "/plan/size"]);
  const planFile = ["--plan-file", join(folder, "rollback.plan"), "--yes"];
  await call(["rollback", "--prefix", "/plan/", "--to-revision", String(header.revision), ...planFile]);
  for (let i = 0; i < MANAGED_LARGE_COUNT; i++) await call(["put", `/large/${i}`], managedLargeValue(i));
  await call(["defrag"]);
  await run(["cert", "issue", "root", ...secret, "--out", join(folder, "certs"), "--lifetime", "438000h"]);
  writeFileSync(join(folder, "hash.txt"), await call(["endpoint", "hashkv"]));
  const last = JSON.parse(await call(["get", "/plan/color", "-w", "json"]));
  writeFileSync(join(folder, "idle.txt"), String(last.header.revision));
  // The member notes the time of a revision up to two seconds late.
  await delay(2 * IDLE_MS);
  await member.stop("SIGTERM");
  await recordHold();
  await packFixture(`managed-${commit}`, folder);
} finally {
  await member.stop("SIGKILL");
  rmSync(directory, { recursive: true });
}

/** A member restores its backup on an empty volume, and takes a write. When the old volume returns, it is held. */
async function recordHold(): Promise<void> {
  const store = join(directory, "store");
  const url = `file://${store}`;
  const oldVolume = join(folder, "held");
  const runOn = async (volume: string, flags: string[], work: () => Promise<void>) => {
    const command = [executable, ...heldFlags(volume), "--backup-to", url, "--backup-interval", "500ms", ...flags];
    const member = new Process(join(directory, "held.log")).launch(command);
    await work().finally(() => member.stop("SIGTERM"));
  };
  const untilSuccess = (args: string[]) =>
    until(
      async () => {
        const { code, stdout } = await execute(executable, args);
        return code === 0 && { stdout };
      },
      args.join(" "),
      { pollMs: 500 },
    );
  const putAndBackUp = async (value: string) => {
    const { stdout } = await untilSuccess(["put", "volume", value, "-w", "json", "--endpoints", HELD_ENDPOINT]);
    const revision = String(JSON.parse(stdout).header.revision);
    await untilSuccess(["backup", "restore", "--from", url, "--to-revision", revision, "--dry-run"]);
  };
  mkdirSync(store);
  await runOn(oldVolume, [], () => putAndBackUp("old"));
  await runOn(join(directory, "new"), ["--restore-if-empty"], () => putAndBackUp("new"));
  cpSync(store, join(folder, "succeeded"), { recursive: true });
  await runOn(oldVolume, [], async () => writeFileSync(join(folder, "hold.json"), JSON.stringify(await waitForHold())));
}
