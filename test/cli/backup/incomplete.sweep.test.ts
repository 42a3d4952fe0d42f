/** Every way to restore, on a backup that ends early and on one with a hole. */

import { afterAll, beforeAll, expect, setSystemTime, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { rememberBackup } from "../../../src/cli/backup/records.ts";
import { restoreBackup, writeStore } from "../../backup/disasters.ts";
import { BackupWorld } from "../../backup/support.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { until } from "../../harness/until.ts";
import { runTool } from "../tool.ts";
import { builtExecutable } from "../../runner/mod.ts";

const KEELSON = builtExecutable();
const TEXTS = { early: "the backup ends early, at revision", hole: "is missing or damaged: the last state before it" };
const KINDS = ["early", "hole"] as const;

const directory = mkdtempSync(join(tmpdir(), "keelson-incomplete-"));
const fresh = () => mkdtempSync(join(directory, "place-"));
const keelson = (...args: string[]) => runTool(args, { program: "keelson" });
let world: BackupWorld;
let chunks: string[];

beforeAll(async () => {
  world = await BackupWorld.start(1);
  await world.pass(3, 1);
  await world.stopMember();
  writeDisk(world, directory);
  await world.startMember();
  await world.pass(20, 1);
  await world.archive(true);
  await world.server.stop();
  chunks = world.names(".log");
  for (const name of world.names("-alive-")) world.objects.contents.delete(name);
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

function writeDisk({ server }: BackupWorld, place: string): void {
  for (const [name, data] of server.disk.contents()) {
    if (name.endsWith("/")) continue;
    mkdirSync(dirname(join(place, name)), { recursive: true });
    writeFileSync(join(place, name), data);
  }
}

/** Writes a copy of the backup that lacks its last chunk, or the one before it, and returns the copy's URL. */
function copyWith(kind: keyof typeof TEXTS): string {
  const url = writeStore(world, fresh());
  rmSync(new URL(`${url}/${chunks.at(kind === "early" ? -1 : -2)}`));
  return url;
}

function expectRefusal({ code, error }: { code: number | null; error: string }, kind: keyof typeof TEXTS): void {
  expect([code, error, error]).toEqual([1, ...[TEXTS[kind], "--to-last-readable"].map(expect.stringContaining)]);
}

function expectWarning({ code, error }: { code: number; error: string }, kind: keyof typeof TEXTS): void {
  expect([code, error]).toEqual([
    0,
    expect.stringMatching(new RegExp(`Warning: .*${TEXTS[kind]}.*at least \\d+ later`)),
  ]);
}

test.each(KINDS)("`backup restore` and `export` need the flag (%s)", async (kind) => {
  const from = `--from=${copyWith(kind)}`;
  for (const command of [["backup", "restore", "--dry-run"], ["export", "--all", join(fresh(), "all.export")]]) {
    expectRefusal(await keelson(...command, from), kind);
    expectWarning(await keelson(...command, from, "--to-last-readable"), kind);
  }
  for (const command of ["verify", "list"]) {
    const { code, out } = await keelson("backup", command, from);
    expect([code, out]).toEqual([
      command === "verify" ? 1 : 0,
      expect.stringContaining(TEXTS[kind]),
    ]);
    expect(out).not.toContain("is sound");
  }
});

test.each(KINDS)("`recover` needs the flag, and then takes what is readable (%s)", async (kind) => {
  const data = join(fresh(), "data");
  cpSync(join(directory, "data"), data, { recursive: true });
  const args = ["recover", "--data-dir", data, "--archive", copyWith(kind), "--yes"];
  expectRefusal(await keelson(...args), kind);
  const recovered = await keelson(...args, "--to-last-readable");
  expectWarning(recovered, kind);
  expect(recovered.out).toMatch(/with \d+ entries from the archive/);
});

test.each(
  [
    ["--restore-from", "early", false],
    ["--restore-from", "hole", false],
    ["--restore-to-last-readable --restore-from", "hole", true],
    ["--restore-if-empty --backup-to", "early", false],
    ["--restore-to-last-readable --restore-if-empty --backup-to", "early", true],
  ] as const,
)("a member with %s, given a backup that is %s, serves: %p", async (flags, kind, serves) => {
  const [peer, client] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const url = copyWith(kind);
  const place = fresh();
  const log = join(place, "log");
  const member = Bun.spawn([
    ...[KEELSON, ...flags.split(" "), url, "--data-dir", join(place, "data")],
    ...["--cluster-peers", peer, "--cluster-address", peer, "--cluster-size", "1"],
    ...["--listen-client-urls", `http://${client}`],
  ], { stderr: Bun.file(log) });
  try {
    const said = () => readFileSync(log, "utf8");
    await until(() => member.exitCode !== null || said().includes("ready to serve"), "the member starts");
    if (!serves) return expectRefusal({ code: member.exitCode, error: said() }, kind);
    expect([member.exitCode, said()]).toEqual([null, expect.stringContaining(TEXTS[kind])]);
    expect(said().match(/the restored backup is incomplete/g)).toHaveLength(1);
    if (kind === "early") return;
    await keelson("del", "k", "--prefix", "--endpoints", client);
    const rollback = ["rollback", "--all", "--from", url, "--to-last-readable", "--yes", "--endpoints", client];
    expectWarning(await keelson(...rollback, "--plan-file", join(place, "plan"), "--force"), kind);
  } finally {
    member.kill("SIGKILL");
    await member.exited;
  }
}, 120_000);

test("`recover` needs no flag if the survivor's WAL fills the hole", async () => {
  const other = await BackupWorld.start(3);
  const place = fresh();
  await other.pass(15, 1);
  await other.stopMember();
  writeDisk(other, place);
  const filled = other.names(".log").at(-2)!;
  await other.startMember();
  await other.pass(10, 1);
  await other.archive(true);
  await other.server.stop();
  other.objects.contents.delete(filled);
  const args = ["--data-dir", join(place, "data"), "--archive", writeStore(other, place), "--yes"];
  const { code, out, error } = await keelson("recover", ...args);
  expect([code, error]).toEqual([0, ""]);
  const { revision, index } = other.moments.at(-1)!;
  expect(out).toContain(`The recovered data ends at revision ${revision},`);
  expect(out).toMatch(new RegExp(`Archive .*entry ${index}\\b.* revision ${revision} `));
});

test("without a restored cluster's timeline, the older state needs the flag, and reuses no revision", async () => {
  const other = await BackupWorld.start(4);
  const { contents } = other.objects;
  await other.pass(8, 1);
  await other.archive(true);
  const old = other.names("/");
  await restoreBackup(other, other.moments.at(-1)!, "--name", "new", "--initial-cluster", "new=http://localhost:2380");
  await other.adopt();
  await other.pass(8, 1);
  await other.archive(true);
  await other.server.stop();
  const added = other.names("-000001-").filter((name) =>
    !old.includes(name) && name.slice(0, 16) !== old[0].slice(0, 16)
  );
  for (const removed of [added.filter((name) => name.endsWith(".zst")), added]) {
    for (const name of removed) contents.delete(name);
    const args = ["backup", "restore", "--from", writeStore(other, fresh()), "--data-dir", join(fresh(), "data")];
    expect(await keelson(...args)).toMatchObject({ code: 1, error: expect.stringContaining("--to-last-readable") });
    // The raise goes by the real clock, which the 8 simulated seconds of the restored cluster have not advanced.
    setSystemTime(Date.now() + 8000);
    const { code, out } = await keelson(...args, "--to-last-readable").finally(() => setSystemTime());
    expect(code).toBe(0);
    expect(Number(/continues at revision (\d+)/.exec(out)![1])).toBeGreaterThan(other.moments.at(-1)!.revision + 1e5);
  }
  for (const removed of [other.names("-000001-"), ["archive.json"]]) {
    for (const name of removed) contents.delete(name);
    for (const command of [["list"], ["list", "--for-parent"], ["verify"]]) {
      expect(await keelson("backup", ...command, "--from", writeStore(other, fresh())))
        .toMatchObject({ code: 1, error: expect.stringContaining("delete timelines/ too") });
    }
  }
});

test("a restore skips the revisions of missing entries, and its own backup then passes `verify`", async () => {
  const other = await BackupWorld.start(5);
  await other.pass(4, 1);
  const kept = other.names(".log");
  const moment = other.moments.at(-1)!;
  await other.pass(30, 1);
  await other.archive(true);
  for (const name of other.names("/log/")) if (!kept.includes(name)) other.objects.contents.delete(name);
  const args = ["--from", writeStore(other, fresh()), "--data-dir", join(fresh(), "data"), "--bump-revision=1"];
  const { out } = await keelson("backup", "restore", ...args, "--to-last-readable");
  expect(Number(/continues at revision (\d+)/.exec(out)![1])).toBeGreaterThan(other.moments.at(-1)!.revision);
  await restoreBackup(other, moment, "--to-last-readable", "--name=new", "--initial-cluster=new=http://localhost:2380");
  await other.adopt();
  await other.pass(5);
  await other.archive(true);
  await other.server.stop();
  expect(await keelson("backup", "verify", "--max-age=0", "--from", writeStore(other, fresh())))
    .toMatchObject({ code: 0, out: expect.stringContaining(`warning ${TEXTS.early}`) });
});

test("a restore to the last revision warns of the later entries that it leaves out", async () => {
  const other = await BackupWorld.start(2);
  await other.pass(3, 1);
  do await other.write(); while (other.moments.at(-1)!.revision !== other.moments.at(-2)!.revision);
  await other.pass(4);
  await other.archive(true);
  await other.server.stop();
  const args = ["--from", writeStore(other, fresh()), "--to-revision", `${other.moments.at(-1)!.revision}`];
  expect((await keelson("backup", "restore", "--dry-run", ...args)).error).toContain(
    "--to-last-readable includes them",
  );
});

test("`recover` takes the member's own backup, and needs a flag to go without it", async () => {
  const address = writeStore(world, fresh());
  const recover = async (location: string, ...flags: string[]) => {
    const data = join(fresh(), "data");
    cpSync(join(directory, "data"), data, { recursive: true });
    await rememberBackup(data, { address: location, keyFile: "" });
    return await keelson("recover", "--data-dir", data, "--yes", ...flags);
  };
  const added = { code: 0, out: expect.stringMatching(/with \d+ entries from the archive/) };
  expect(await recover(address)).toMatchObject(added);
  for (const gone of [`file://${fresh()}`, `file://${fresh()}/unmounted`]) {
    expect(await recover(gone)).toMatchObject({ code: 1, error: expect.stringContaining("use --without-archive") });
    expect(await recover(gone, "--archive", address)).toMatchObject(added);
    // The member is its cluster's only voter, so only the backup could give it something to recover.
    expect((await recover(gone, "--without-archive")).error).toContain("nothing to recover");
  }
  expect((await recover(address, "--without-archive", "--archive", address)).error).toContain("mutually exclusive");
});
