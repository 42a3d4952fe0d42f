/**
 * Writes a release's fixture of a member with a users file and a backup:
 * `bun test/compatibility/record_provisioned.ts COMMIT EXECUTABLE`.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../harness/until.ts";
import { execute, executeOrThrow } from "../processes/execute.ts";
import { Process } from "../processes/process.ts";
import { packFixture, PROVISIONED_CLIENT, PROVISIONED_FLAGS, PROVISIONED_STORE, usersFileOf } from "./fixtures.ts";

const [commit, executable] = process.argv.slice(2);
if (executable === undefined) throw new Error("usage: record_provisioned.ts COMMIT EXECUTABLE");

const directory = mkdtempSync(join(tmpdir(), "keelson-fixture-"));
const folder = join(directory, "output");
const run = async (...args: string[]) => (await executeOrThrow(executable, args, { directory: folder })).stdout;
const call = (...args: string[]) => run(...args, ...PROVISIONED_CLIENT);

mkdirSync(join(folder, "store"), { recursive: true });
writeFileSync(join(folder, "root-password"), "root\n");
writeFileSync(join(folder, "users.yaml"), usersFileOf(["kept/", "dropped/"]));
try {
  await whileServing(async () => {
    await call("role", "grant-permission", "app", "read", "--prefix", "manual/");
    await putAndBackUp("earlier");
  });
  await executeOrThrow("cp", ["--archive", "--sparse=always", join(folder, "data"), join(folder, "survivor")]);
  await whileServing(() => putAndBackUp("latest"));
  await run("backup", "restore", "--from", PROVISIONED_STORE, "--output", "restored.db");
  await packFixture(`provisioned-${commit}`, folder);
} finally {
  rmSync(directory, { recursive: true });
}

async function whileServing(work: () => Promise<void>): Promise<void> {
  const command = [executable, ...PROVISIONED_FLAGS, "--data-dir", "data", "--backup-to", PROVISIONED_STORE];
  const member = new Process(join(directory, "log")).launch(command, { directory: folder });
  const serves = async () => (await execute(executable, ["get", "key", ...PROVISIONED_CLIENT])).code === 0;
  await member.reaches(serves, "serves").then(work).finally(() => member.stop("SIGTERM"));
}

async function putAndBackUp(value: string): Promise<void> {
  const { header } = JSON.parse(await call("put", "key", value, "-w", "json"));
  const restore = ["backup", "restore", "--from", PROVISIONED_STORE, "--to-revision", String(header.revision)];
  await until(() => run(...restore, "--dry-run").then(() => true, () => false), `"${value}" is backed up`);
}
