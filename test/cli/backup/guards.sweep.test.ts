/** Members, `recover` and `verify` have the guards of `backup restore`, which commands.test.ts covers. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { recreate, writeStore } from "../../backup/disasters.ts";
import { BackupWorld } from "../../backup/support.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { runTool } from "../tool.ts";
import { builtExecutable } from "../../runner/mod.ts";

const KEELSON = builtExecutable();
const REFUSAL = expect.stringContaining("the newest timeline has never held a key");

let directory: string;
let url: string;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "keelson-guards-"));
  const world = await BackupWorld.start(1);
  await world.pass(10, 1);
  await world.archive(true);
  await recreate(world);
  await world.pass(10);
  await world.archive(true);
  await world.server.stop();
  url = writeStore(world, directory);
  for (const [name, data] of world.server.disk.contents()) {
    if (name.endsWith("/")) continue;
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), data);
  }
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

test.each(["--restore-from", "--restore-if-empty --backup-to"])("%s refuses a wiped member's state", async (flags) => {
  const [peer, client] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const { status, stderr } = spawnSync(KEELSON, [
    ...[...flags.split(" "), url, "--data-dir", mkdtempSync(join(directory, "member-"))],
    ...["--cluster-peers", peer, "--cluster-address", peer, "--cluster-size", "1"],
    ...["--listen-client-urls", `http://${client}`],
  ], { encoding: "utf8", timeout: 110_000 });
  expect({ status, stderr }).toEqual({ status: 1, stderr: REFUSAL });
}, 120_000);

test("recover --archive refuses a wiped member's state", async () => {
  const args = ["recover", "--data-dir", join(directory, "data"), "--archive", url, "--yes"];
  expect(await runTool(args, { program: "keelson" })).toMatchObject({ code: 1, error: REFUSAL });
});

test("verify reports that a restore would refuse a wiped member's state", async () => {
  const { code, out } = await runTool(["backup", "verify", "--from", url], { program: "keelson" });
  expect({ code, out }).toEqual({ code: 1, out: REFUSAL });
});
