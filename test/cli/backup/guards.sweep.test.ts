/** Members, `recover` and `verify` have the guards of `backup restore`, which commands.test.ts covers. */
import { afterAll, beforeAll, expect, setSystemTime, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { recreate, writeStore } from "../../backup/disasters.ts";
import { BackupWorld } from "../../backup/support.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { until } from "../../harness/until.ts";
import { runTool } from "../tool.ts";
import { builtExecutable } from "../../runner/mod.ts";

const KEELSON = builtExecutable();
const REFUSAL = expect.stringContaining("does not record which is current");

let directory: string;
let url: string;

/** The backup is one that release 0.11.0 has left: a wiped member has written to it, and no head says which is right. */
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "keelson-guards-"));
  const world = await BackupWorld.start(1);
  await world.pass(10, 1);
  await world.archive(true);
  await recreate(world);
  await world.adopt();
  await world.pass(10);
  await world.archive(true);
  world.removeHeads();
  await world.server.stop();
  url = writeStore(world, directory);
  for (const [name, data] of world.server.disk.contents()) {
    if (name.endsWith("/")) continue;
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), data);
  }
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

test.each(["--restore-from", "--restore-if-empty --backup-to"])("%s waits for a choice", async (flags) => {
  const [peer, client] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const place = mkdtempSync(join(directory, "member-"));
  const log = join(place, "log");
  const member = Bun.spawn([
    ...[KEELSON, ...flags.split(" "), url, "--data-dir", join(place, "data")],
    ...["--cluster-peers", peer, "--cluster-address", peer, "--cluster-size", "1"],
    ...["--listen-client-urls", `http://${client}`],
  ], { stderr: Bun.file(log) });
  try {
    await until(() => readFileSync(log, "utf8").includes("does not show which to continue"), "the member waits");
  } finally {
    member.kill();
    await member.exited;
  }
}, 120_000);

test("recover --archive refuses a wiped member's state", async () => {
  const args = ["recover", "--data-dir", join(directory, "data"), "--archive", url, "--yes"];
  expect(await runTool(args, { program: "keelson" })).toMatchObject({ code: 1, error: REFUSAL });
});

test("verify reports that a restore would refuse a wiped member's state", async () => {
  const { code, out } = await runTool(["backup", "verify", "--from", url], { program: "keelson" });
  expect({ code, out }).toEqual({ code: 1, out: REFUSAL });
});

test("a member with etcd's flags founds no cluster over a backup with data, but does with another one", async () => {
  const [peer, client] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const place = mkdtempSync(join(directory, "member-"));
  const command = [
    ...[KEELSON, "--data-dir", join(place, "data"), "--listen-peer-urls", peer],
    ...["--listen-client-urls", client, "--advertise-client-urls", client, "--backup-to"],
  ];
  const { status, stderr } = spawnSync(KEELSON, [...command.slice(1), url], { encoding: "utf8", timeout: 50_000 });
  expect([status, stderr]).toEqual([1, expect.stringMatching(/keelson backup restore --from.*another --backup-to/)]);
  // The restore that it advises must find the directory empty.
  const restore = /`keelson (backup restore[^`]*)`/.exec(stderr)![1].split(" ");
  expect(await runTool([...restore, "--timeline=1"], { program: "keelson" })).toMatchObject({ code: 0 });
  rmSync(join(place, "data"), { recursive: true });
  const store = join(place, "store");
  /** Runs the member while its store is missing, until it has logged `text`, and then calls `proceed`. */
  const run = async (text: string, proceed: () => void) => {
    const log = join(mkdtempSync(join(place, "log-")), "log");
    const member = Bun.spawn([...command, store], { stderr: Bun.file(log) });
    try {
      await until(() => readFileSync(log, "utf8").includes(text), text);
      proceed();
      await until(() => readFileSync(log, "utf8").includes("now serving"), "the member serves");
    } finally {
      member.kill();
      await member.exited;
    }
  };
  await run("waiting to read the backup", () => mkdirSync(store));
  // With data, it starts without its store.
  rmSync(store, { recursive: true });
  await run("now serving", () => {});
}, 120_000);

test("without a head, an unrelated timeline replaces no older one, and `verify` demands a recent backup", async () => {
  const world = await BackupWorld.start(2);
  await world.pass(10, 1);
  await recreate(world);
  await world.adopt();
  await world.pass(10, 1);
  await world.archive(true);
  world.removeHeads();
  await world.server.stop();
  const from = writeStore(world, mkdtempSync(join(directory, "unrelated-")));
  const backup = (...args: string[]) => runTool(["backup", ...args, "--from", from], { program: "keelson" });
  const refusal = expect.stringMatching(/several histories.*--timeline 1-.*--timeline 2-/s);
  const cluster = (await world.recordings())[0].timeline.name.cluster;
  for (const flags of [[], ["--cluster", cluster], ["--to-last-readable"]]) {
    expect(await backup("restore", "--dry-run", ...flags)).toMatchObject({ code: 1, error: refusal });
  }
  expect(await backup("verify", "--max-age=0")).toMatchObject({ code: 1, out: refusal });
  expect(await backup("restore", "--dry-run", "--timeline=1")).toMatchObject({ code: 0 });
  try {
    for (
      const [minutes, flags, code] of [
        [-16, [], 1],
        [-14, [], 0],
        [14, [], 0],
        [16, [], 1],
        [16, ["--max-age=1h"], 0],
        [
          1e6,
          ["--max-age=0"],
          0,
        ],
      ] as const
    ) {
      setSystemTime(world.wallMs + minutes * 60_000);
      expect(await backup("verify", "--timeline=2", ...flags)).toMatchObject({ code });
    }
  } finally {
    setSystemTime();
  }
  expect((await backup("verify", "--max-age=-1s")).error).toContain("must not be negative");
});

test("`backup run` needs a flag to run where it cannot record the backup for `recover`", async () => {
  const place = mkdtempSync(join(directory, "unwritable-"));
  // A file in the folder's place stops root too.
  writeFileSync(join(place, "backup"), "");
  const [port] = await freePorts(1);
  const args = ["backup", "run", "--to", url, "--data-dir", place, "--endpoints", `127.0.0.1:${port}`];
  const { status, stderr } = spawnSync(KEELSON, args, { encoding: "utf8", timeout: 50_000 });
  expect([status, stderr]).toEqual([1, expect.stringMatching(/cannot record the backup.*--skip-record/s)]);
  const log = join(place, "log");
  const archiver = Bun.spawn([KEELSON, ...args, "--skip-record"], { stderr: Bun.file(log) });
  try {
    await until(() => readFileSync(log, "utf8").includes("backing up"), "the archiver runs");
  } finally {
    archiver.kill("SIGKILL");
    await archiver.exited;
  }
}, 120_000);
