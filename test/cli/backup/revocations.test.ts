/** What the restores do with the revocations of certificates. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { familyOf } from "../../../src/backup/ownership.ts";
import { Auth } from "../../../src/gen/keelson/v1/auth_pb.ts";
import { restoreBackup, writeStore } from "../../backup/disasters.ts";
import { BackupWorld } from "../../backup/support.ts";
import { runTool } from "../tool.ts";

const directory = mkdtempSync(join(tmpdir(), "keelson-revocations-"));
let from: string;
let earlier: { readonly revision: number; readonly ms: number };

beforeAll(async () => {
  const world = await BackupWorld.start(1);
  await world.server.call(Auth.method.revokeCertificates, { serial: "1f" });
  await world.pass(5, 1);
  earlier = { revision: world.moments.at(-1)!.revision, ms: world.wallMs };
  await world.pass(5, 1);
  for (const request of [{ user: "billing", generation: 1 }, { user: "billing", generation: 2 }, { serial: "2e" }]) {
    await world.server.call(Auth.method.revokeCertificates, request);
  }
  await world.server.call(Auth.method.certificateGeneration, { user: "billing", issuedGeneration: 3 });
  await world.pass(2, 1);
  await world.archive(true);
  await world.server.stop();
  from = writeStore(world, directory);
});

afterAll(() => rmSync(directory, { recursive: true }));

const keelson = (...args: string[]) => runTool(args, { program: "keelson" });

test.each(["--to-revision", "--to-time"])("a restore with %s keeps the newest revocations", async (flag) => {
  const file = join(directory, `${flag}.db`);
  const target = flag === "--to-time" ? new Date(earlier.ms).toISOString() : String(earlier.revision);
  const { out, error } = await keelson("backup", "restore", "--from", from, flag, target, "--output", file);
  expect([out, error]).toEqual([expect.stringContaining("Later revocations of certificates stay in force: 3."), ""]);
  expect(readFileSync(file, "latin1").match(/(?<=keelson:revoked-certificates )(?:serial ..|user . billing)/g))
    .toEqual(["serial 1f", "serial 2e", "user 1 billing", "user 2 billing"]);
  expect(readFileSync(file, "latin1")).toContain("issued 3 billing");
  expect(Date.parse(/The backup ends at (\S+)\. Repeat/.exec(out)![1])).toBeGreaterThan(earlier.ms);
});

test("a restore from a snapshot says that the file's revocations stay, and that it cannot know of later ones", async () => {
  const file = join(directory, "newest.db");
  expect((await keelson("backup", "restore", "--from", from, "--output", file)).out).not.toContain("in force");
  const { logged } = await keelson("snapshot", "restore", file, "--data-dir", join(directory, "restored"));
  expect(logged.at(-1)).toMatchObject({
    level: "warn",
    message: expect.stringMatching(/in this data stay in force.*revoked after it was written/),
  });
});

test("a restore keeps the revocations of every cluster that was restored before, whoever owns the backup", async () => {
  const world = await BackupWorld.start(2);
  await world.pass(3, 1);
  const [moment, time] = [world.moments.at(-1)!, new Date(world.wallMs).toISOString()];
  await world.pass(3, 1);
  for (const serial of ["3a", "3b"]) {
    await world.archive(true);
    await restoreBackup(world, moment, "--to-time", time);
    await world.pass(1);
    await world.server.call(Auth.method.revokeCertificates, { serial });
    await world.pass(4);
  }
  await world.archive(true);
  await world.server.stop();
  const [store, file] = [writeStore(world, join(directory, "twice")), join(directory, "twice.db")];
  await keelson("backup", "restore", "--from", store, "--to-time", time, "--output", file);
  expect(readFileSync(file, "latin1").match(/(?<=keelson:revoked-certificates serial )../g)).toEqual(["3a", "3b"]);

  // A timeline whose base is gone cannot be told to be a relative, but must not be passed over in silence.
  const [first, second] = (await world.recordings()).toSorted((a, b) => a.origin!.ms - b.origin!.ms);
  rmSync(join(directory, "twice", "store", second.timeline.name.folder, "base"), { recursive: true });
  const choice = ["--cluster", first.timeline.name.cluster, "--timeline", first.id];
  expect((await keelson("backup", "restore", "--from", store, ...choice, "--to-time", time, "--dry-run")).error)
    .toContain(`timeline ${second.id} cannot be read to its end, so certificates`);

  // A cluster with the same ID but other marks was only created with the same flags.
  const all = await world.recordings();
  const marked = (mark: string) => {
    const history = { clusterId: "f", marks: { a: mark }, ancestors: [] };
    return { ...all[0], origin: { ...all[0].origin!, history } };
  };
  const [one, other] = [marked("1"), marked("2")];
  expect([all.length, familyOf(all[0], [...all, one]).length]).toEqual([3, 3]);
  expect(familyOf(one, [...all, one, other])).toEqual([one]);
});
