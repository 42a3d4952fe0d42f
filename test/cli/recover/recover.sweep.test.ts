/** `recover` on the directory of one of three members, made from a backup that its cluster has left. */
import { afterAll, beforeAll, beforeEach, expect, setSystemTime, spyOn, test } from "bun:test";
import {
  copyFileSync,
  cpSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { spawnSync } from "node:child_process";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { timelinePointerName } from "../../../src/backup/names.ts";
import { DiskError } from "../../../src/io/disk.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { exchangeNames, systemClock, systemDisk } from "../../../src/io/system/mod.ts";
import { type Entry, EntryType, type HardState } from "../../../src/cluster/raft/mod.ts";
import { byId, IncarnationFile } from "../../../src/member/mod.ts";
import { LedgerFile } from "../../../src/server/authentication/ledger_file.ts";
import { Wal } from "../../../src/storage/wal/mod.ts";
import { addLearner, addVoter, promote } from "../../harness/membership_entries.ts";
import { BackupWorld } from "../../backup/support.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { clockRevision } from "../../../src/base/history/raised_revisions.ts";
import { runTool, type ToolOptions } from "../tool.ts";
import { MissingRequirement, type Requirement } from "../../runner/requirement.ts";
import { testWith } from "../../runner/test_with.ts";

const ALREADY_RECOVERED = "nothing to recover: an earlier run has made b a single-member cluster";

let directory: string;
let data: string;
let cluster: string[];
let ports: number[];
let revision: number;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "keelson-recover-"));
  const world = await BackupWorld.start(1);
  await world.archive(true);
  for (let i = 0; i < 20; i++) await world.write();
  await world.archive(true);
  revision = world.moments.at(-1)!.revision;
  await world.server.stop();
  for (const [name, contents] of world.objects.contents) {
    const path = join(directory, "store", name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, contents);
  }
  const from = `file://${join(directory, "store")}`;
  await keelson("backup", "restore", "--from", from, "--output", join(directory, "state.db"), "--bump-revision", "0");
  ports = await freePorts(4);
  const urls = ports.map((port) => `http://127.0.0.1:${port}`);
  cluster = [
    ...["--name", "b", "--initial-advertise-peer-urls", urls[1]],
    ...["--initial-cluster", ["a", "b", "c"].map((name, i) => `${name}=${urls[i]}`).join(",")],
  ];
});
beforeEach(() => {
  data = mkdtempSync(join(directory, "data-"));
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const keelson = (...args: string[]) => runTool(args, { program: "keelson" });

async function makeMember(...flags: string[]): Promise<void> {
  const made = await keelson(
    "snapshot",
    "restore",
    join(directory, "state.db"),
    "--data-dir",
    data,
    "--bump-revision=0",
    ...cluster,
    ...flags,
  );
  expect(made.error).toBe("");
}

function recover(flags: string[], options: ToolOptions = {}) {
  return runTool(["recover", "--data-dir", data, ...flags], { program: "keelson", ...options });
}

/** A run that is killed before its last step, which removes its record. */
async function recoverAlmost(flags: string[]): Promise<void> {
  const remove = systemDisk.remove.bind(systemDisk);
  using _ = spyOn(systemDisk, "remove").mockImplementation((path) =>
    path.endsWith("recovering") ? Promise.reject(new DiskError("EIO", "remove", path)) : remove(path)
  );
  expect((await recover(["--yes", ...flags])).error).toContain("recovering");
}

async function hashOf(path: string): Promise<unknown> {
  const { out } = await keelson("hashkv", join(path, "member/snap/db"), "--rev", String(revision), "-w", "json");
  return (JSON.parse(out) as { hash: number }).hash;
}

/** The entries beside the data directory in which `recover` keeps the old data. */
const lost = () => readdirSync(directory).filter((name) => join(directory, name).startsWith(`${data}.lost-`));

test("it says what may be lost, asks, and keeps the old directory", async () => {
  await makeMember();
  const hash = await hashOf(data);
  const refused = await recover([], { isInputTerminal: true, input: "\n" });
  expect(refused.out).toMatch(
    /^Member b +last entry 3 of term 1\nOthers +a: unreachable, c: unreachable\n/,
  );
  expect(refused.out).toContain(
    `The recovered data ends at revision ${revision}.\nMay be lost: writes that other members acknowledged without b `,
  );
  expect(refused.out).toMatch(/^May be lost: .*\nA backup may hold those writes: .* --archive URL\.$/m);
  expect(refused.out).toEndWith("Turn b into a single-member cluster? [y/N] Nothing was changed.\n");
  expect(refused.code).toBe(1);
  expect((await recover([])).out).toEndWith("Nothing was changed. To proceed, run the command with --yes.\n");
  expect(lost()).toEqual([]);

  const floor = clockRevision(Date.now());
  const done = await recover([], { isInputTerminal: true, input: "y\n" });
  // By the clock, a second recovery from a copy of this directory starts higher.
  const raised = Number(/single-member cluster at revision (\d+)/.exec(done.out)![1]);
  expect(raised).toBeGreaterThanOrEqual(floor);
  expect(done.out).toContain(
    `b is now a single-member cluster at revision ${raised}. The old data is kept`,
  );
  expect(done.code).toBe(0);
  const [kept] = lost();
  expect([await hashOf(join(directory, kept)), readdirSync(data)]).toEqual([hash, ["member"]]);
  const status = await keelson("snapshot", "status", join(data, "member/snap/db"), "-w", "json");
  expect(JSON.parse(status.out).revision).toBe(raised);
});

test("the record of the users file that 0.11.0 has left is carried over, so that revocations hold", async () => {
  await makeMember();
  const path = join(data, "member/users-applied");
  const { clusterId } = (await IncarnationFile.open(systemDisk, data)).record.history;
  const user = { kind: "user", user: "ann" } as const;
  writeFileSync(path, JSON.stringify({ clusterId, usersFile: "/users.yaml", applied: [user], unsettled: [] }));
  expect((await recover(["--yes"])).code).toBe(0);
  const file = await LedgerFile.open({
    disk: systemDisk,
    log: silentLogger,
    path,
    clusterId,
    usersFile: "/users.yaml",
  });
  expect(file.earlier?.applied).toEqual(byId([user]));
});

test("a second run says that the first was done, also with an archive that lacks the new cluster", async () => {
  await makeMember();
  expect((await recover(["--yes", "--bump-revision=1000000000"])).code).toBe(0);
  for (const flags of [[], ["--archive", `file://${join(directory, "store")}`]]) {
    const { code, error } = await recover(["--yes", ...flags]);
    expect(error).toContain(`${ALREADY_RECOVERED} at revision ${revision + 1_000_000_000}\n`);
    expect([code, lost().length]).toEqual([1, 1]);
  }
});

test("a recovered member that has led is an only voter like any other", async () => {
  await makeMember();
  await recover(["--yes"]);
  const entry = { term: 2, index: 2, type: EntryType.NORMAL, data: new Uint8Array() };
  await appendToWal(1, [entry], { term: 2, commit: 2 });
  expect((await recover([])).error).toContain(
    "nothing to recover: b is the only voter of its cluster\nStart b as before.",
  );
  expect((await recover(["--archive", `file://${join(directory, "store")}`])).error).toContain("holds no cluster");
});

test("a recovery does not record the end of a backup that another cluster owns", async () => {
  await makeMember();
  expect((await recover(["--yes"])).code).toBe(0);
  // A held member is recovered even with an archive that lacks its cluster.
  await (await IncarnationFile.open(systemDisk, data)).update(() => ({ supersededBy: "replaced" }));
  expect((await recover(["--yes", "--archive", `file://${join(directory, "store")}`])).code).toBe(0);
  const { ancestors } = (await IncarnationFile.open(systemDisk, data)).record.history;
  expect(ancestors.slice(0, 2).map(({ isRecovery, backupEnd }) => [isRecovery, backupEnd]))
    .toEqual([[true, undefined], [true, undefined]]);
});

/** Lets the recovery that has made `path` be one of the archive's cluster, which took its entries up to `index`. */
function setSource(path: string, index: number, term = 2): void {
  const file = join(path, "member/history");
  const record = JSON.parse(readFileSync(file, "utf8"));
  const clusterId = readdirSync(join(directory, "store")).map((name) => /^([0-9a-f]+)-/.exec(name)?.[1]).find(Boolean);
  Object.assign(record.history.ancestors[0], { clusterId, index, term, ranges: [] });
  writeFileSync(file, JSON.stringify(record));
}

test.each([[5, 1], [1e6, 0]])(
  "a run that finishes one which ended at entry %d exits with %d",
  async (index, wanted) => {
    const wal = `${data}-wal`;
    const archive = ["--archive", `file://${join(directory, "store")}`];
    await makeMember("--wal-dir", wal);
    await recoverAlmost(["--wal-dir", wal]);
    setSource(data, index);
    // This is the state after only the WAL directories were exchanged.
    await exchangeNames(data, join(directory, lost()[0]));
    const { code, out, error } = await recover(["--yes", "--wal-dir", wal, ...archive]);
    expect(out).toStartWith("Finished the recovery that was interrupted");
    expect([code, error.includes("an earlier recovery did not take")]).toEqual([wanted, wanted === 1]);
  },
);

test("a member that has led since its recovery is warned if the archive has more than that took", async () => {
  await makeMember();
  await recover(["--yes"]);
  // A former leader's log may be longer, with entries that the next one has replaced.
  setSource(data, 1e6, 1);
  await appendToWal(1, [{ term: 2, index: 2, type: EntryType.NORMAL, data: new Uint8Array() }], { term: 2, commit: 2 });
  const { error } = await recover(["--archive", `file://${join(directory, "store")}`]);
  expect(error).toStartWith("Warning: the backup has entries that an earlier recovery did not take");
  expect(error).toMatch(new RegExp(`revision ${revision}\\.\n.* --timeline \\S+\n`));
});

test("a backup that lacks its newest timeline is refused without --to-last-readable", async () => {
  const store = join(directory, "incomplete");
  cpSync(join(directory, "store"), store, { recursive: true });
  const pointer = readFileSync(join(store, timelinePointerName(1)), "utf8");
  // This names a timeline with another ID, which has no folder.
  const [folder] = JSON.parse(pointer).name.split("/");
  const missing = folder.slice(0, -1) + (folder.endsWith("f") ? "e" : "f");
  writeFileSync(join(store, timelinePointerName(2)), pointer.replace(folder, missing));
  await makeMember();
  // Only a held member accepts a backup that lacks its own cluster.
  const path = join(data, "member/history");
  writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, "utf8")), supersededBy: "b is held" }));
  const flags = ["--yes", "--archive", `file://${store}`];
  const refusal = expect.stringMatching(/newest timeline is missing[^]*--to-last-readable/);
  expect([await recover(flags), lost()]).toMatchObject([{ code: 1, error: refusal }, []]);
  expect((await recover([...flags, "--to-last-readable"])).code).toBe(0);
});

test("a run that has read the archive is not blamed for the timelines that it has left out", async () => {
  const archive = ["--archive", `file://${join(directory, "store")}`];
  const path = join(data, "member/history");
  await makeMember();
  writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, "utf8")), supersededBy: "b is held" }));
  expect((await recover(["--yes", ...archive])).code).toBe(0);
  setSource(data, 5);
  expect((await recover(archive)).error).toStartWith(`Error: ${ALREADY_RECOVERED}`);
});

test.each(["data", "WAL"])("the %s directory of a run interrupted in the same second is left alone", async (kind) => {
  const wal = `${data}-wal`;
  await makeMember("--wal-dir", wal);
  const hash = await hashOf(data);
  const suffix = ".lost-20300102T030405Z";
  const left = join((kind === "data" ? data : wal) + suffix, "member");
  mkdirSync(left, { recursive: true });
  setSystemTime(new Date("2030-01-02T03:04:05Z"));
  const { code, error } = await recover(["--yes", "--wal-dir", wal]).finally(() => setSystemTime());
  expect([code, error]).toEqual([0, ""]);
  expect(await hashOf(`${data}${suffix}_2`)).toBe(hash);
  expect(readdirSync(`${wal}${suffix}_2`)).toEqual([expect.stringMatching(/\.wal$/)]);
  expect([readdirSync(dirname(left)), readdirSync(left)]).toEqual([["member"], []]);
});

test("members with --cluster-peers are not told to use --join", async () => {
  await makeMember();
  writeFileSync(join(data, "autopilot.json"), "{}");
  const { out } = await recover(["--yes"]);
  expect(out).toContain("Start all members with their flags unchanged");
  expect(out).not.toContain("--join");
});

test("while a majority can be had nothing is done", async () => {
  await makeMember();
  const other = createServer().listen(ports[2], "127.0.0.1");
  await new Promise((resolve) => other.once("listening", resolve));
  expect((await recover(["--yes"])).error).toContain("nothing to recover: c is reachable, which makes a quorum with b");
  await new Promise((resolve) => other.close(resolve));
  expect(lost()).toEqual([]);
});

test("a held member is told to stop the others, not to start as before", async () => {
  await makeMember();
  const path = join(data, "member/history");
  writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, "utf8")), supersededBy: "b is held" }));
  const other = createServer().listen(ports[2], "127.0.0.1");
  await new Promise((resolve) => other.once("listening", resolve));
  const { error } = await recover(["--yes"]).finally(() => new Promise((resolve) => other.close(resolve)));
  expect(error).toMatch(/c is reachable.*\n.*stop all members and run this again/);
  expect(lost()).toEqual([]);
});

test("it says if the backup has later data that it does not recover, and reuses none of its revisions", async () => {
  const [archive, early] = [`file://${join(directory, "store")}`, `${data}.db`];
  const target = ["--to-revision", String(revision - 1), "--bump-revision", "0"];
  expect((await keelson("backup", "restore", "--from", archive, "--output", early, ...target)).error).toBe("");
  await keelson("snapshot", "restore", early, "--data-dir", data, "--bump-revision=0", ...cluster);
  const path = join(data, "member/history");
  writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, "utf8")), supersededBy: "b is held" }));
  expect((await recover(["--archive", archive])).out).toContain(`also has other data, up to revision ${revision}:`);
  expect((await recover(["--archive", archive, "--yes", "--bump-revision=1000000000"])).out).toContain(
    `at revision ${revision + 1_000_000_000}.`,
  );
});

test.each([0, 1_000_000_000])("--bump-revision %d raises the revision by that much", async (bump) => {
  await makeMember();
  expect((await recover(["--yes", "--bump-revision", String(2 ** 53)])).error).toContain("must not exceed");
  expect((await recover(["--yes", "--bump-revision", String(bump)])).code).toBe(0);
  const status = await keelson("snapshot", "status", join(data, "member/snap/db"), "-w", "json");
  expect(JSON.parse(status.out).revision).toBe(revision + bump);
});

/** Member b of a cluster of two, whose WAL continues with these changes. The first `committedCount` are known committed. */
async function makeMemberOfTwo(changes: readonly Uint8Array[], committedCount: number): Promise<void> {
  await makeMember("--initial-cluster", `a=http://127.0.0.1:${ports[0]},b=http://127.0.0.1:${ports[1]}`);
  const entries = changes.map((data, i) => ({ term: 1, index: 3 + i, type: EntryType.CONF_CHANGE, data }));
  await appendToWal(2, entries, { commit: 2 + committedCount });
}

/** The WAL is that of a restore of `memberCount` members. */
async function appendToWal(memberCount: number, entries: Entry[], changes: Partial<HardState>): Promise<void> {
  const options = { directory: join(data, "member/wal"), clock: systemClock, log: silentLogger };
  const visitor = { metadata() {}, entry() {} };
  const { wal, hardState } = await Wal.open(systemDisk, { ...options, from: { index: memberCount, term: 1 } }, visitor);
  await wal.append(undefined, entries, true);
  await wal.append({ ...hardState, ...changes }, [], true);
  await wal.close();
}

test("it says that nothing is lost only if every quorum included the survivor", async () => {
  await makeMemberOfTwo([], 0);
  expect((await recover([])).out).toContain("Nothing that was acknowledged is lost");
});

test("a third voter at the uncommitted end of the WAL may have formed a quorum without the survivor", async () => {
  await makeMemberOfTwo([addVoter(3n, `http://127.0.0.1:${ports[2]}`)], 0);
  expect((await recover([])).out).toContain("May be lost");
});

test("voters that were learners at the same time are all counted", async () => {
  const learners = [addLearner(3n, `http://127.0.0.1:${ports[2]}`), addLearner(4n, `http://127.0.0.1:${ports[3]}`)];
  await makeMemberOfTwo([...learners, promote(3n), promote(4n)], 4);
  expect((await recover([])).out).toContain("3: unreachable, 4: unreachable, a: unreachable\n");
});

const mount = (...args: string[]) => spawnSync(args[0], args.slice(1)).status === 0;

/** Root in a container may lack the capability, so this tries it, in a mount namespace of its own. */
const MOUNTS: Requirement = {
  provide() {
    if (!mount("unshare", "--mount", "true")) throw new MissingRequirement("needs permission to mount");
  },
};

testWith([MOUNTS], "where the data directory is a mount point, the old one is kept inside it", async () => {
  await makeMember();
  expect(mount("mount", "--bind", data, data)).toBe(true);
  try {
    writeFileSync(join(data, "notes"), "of the old cluster");
    expect((await recover(["--yes"])).out).toContain(`is kept in ${join(data, "lost-")}`);
    const [kept, ...others] = readdirSync(data).sort();
    expect([kept, others, readdirSync(join(data, kept)).sort()]).toEqual([
      expect.stringMatching(/^lost-\d{8}T\d{6}Z$/),
      ["member"],
      ["member", "notes"],
    ]);
    expect((await recover(["--yes"])).error).toContain(ALREADY_RECOVERED);
  } finally {
    mount("umount", data);
  }
});

testWith([MOUNTS], "a mount inside the data directory is refused: it would bring the old data back", async () => {
  await makeMember();
  const wal = join(data, "member/wal");
  expect(mount("mount", "--bind", wal, wal)).toBe(true);
  try {
    expect((await recover(["--yes"])).error).toContain(`${wal} is a mount point`);
    expect(lost()).toEqual([]);
  } finally {
    mount("umount", wal);
  }
});

test("a log elsewhere changes places, too, and a call that was killed in between is finished by the next one", async () => {
  const wal = `${data}-wal`;
  await makeMember("--wal-dir", wal);
  expect((await recover([])).error).toContain("there is no WAL in ");
  await recoverAlmost(["--wal-dir", wal]);
  const old = join(directory, lost()[0]);
  // This is the state after only the WAL directories were exchanged.
  await exchangeNames(data, old);
  // The database of a member that has served is of a later term than the new log.
  copyFileSync(join(directory, "state.db"), join(data, "member/snap/db"));
  expect((await recover(["--wal-dir", wal])).out).toStartWith("Finished the recovery that was interrupted");
  expect((await recover(["--wal-dir", wal])).error).toContain(ALREADY_RECOVERED);
});

test.each([0, 1, 2, 3])("a run without an atomic exchange is repeated after %d of its 3 renames", async (count) => {
  await makeMember();
  const hash = await hashOf(data);
  writeFileSync(join(data, "autopilot.json"), "{}");
  await recoverAlmost([]);
  const old = join(directory, lost()[0]);
  const renames = [[data, `${old}.exchanged`], [old, data], [`${old}.exchanged`, old]];
  for (const [from, to] of renames.slice(count).reverse()) renameSync(to, from);
  const { code, out } = await recover(["--yes"]);
  expect([code, out.startsWith("Finished the recovery")]).toEqual([0, count >= 2]);
  expect(out).toContain("Start all members with their flags unchanged");
  expect(await hashOf(/The old data is kept in (\S+)\.\n/.exec(out)![1])).toBe(hash);
  expect((await recover([])).error).toContain(ALREADY_RECOVERED);
});

test("the record of a run is ignored once its member has served", async () => {
  await makeMember();
  await recoverAlmost([]);
  await appendToWal(1, [{ term: 2, index: 2, type: EntryType.NORMAL, data: new Uint8Array() }], { term: 2, commit: 2 });
  expect((await recover([])).error).toContain("b is the only voter of its cluster");
});

test.each(["member/wal", "wal"])(
  "a log that --wal-dir names inside the data directory stays with it (%s)",
  async (name) => {
    await makeMember();
    const wal = join(data, name);
    if (name !== "member/wal") renameSync(join(data, "member/wal"), wal);
    expect((await recover(["--yes", "--wal-dir", wal])).code).toBe(0);
    expect(readdirSync(wal)).toEqual([expect.stringMatching(/\.wal$/)]);
    expect(readdirSync(join(directory, lost()[0], name))).toEqual([expect.stringMatching(/\.wal$/)]);
    expect((await recover(["--wal-dir", wal])).error).toContain(ALREADY_RECOVERED);
  },
);

for (const name of ["member/logs", "logs/wal"]) {
  testWith([MOUNTS], `a log inside a data directory that is a mount point changes places, too (${name})`, async () => {
    await makeMember();
    const wal = join(data, name);
    mkdirSync(dirname(wal), { recursive: true });
    renameSync(join(data, "member/wal"), wal);
    expect(mount("mount", "--bind", data, data)).toBe(true);
    try {
      await recoverAlmost(["--wal-dir", wal]);
      const kept = readdirSync(data).find((one) => one.startsWith("lost-"))!;
      expect(readdirSync(join(data, kept, name))).toEqual([expect.stringMatching(/\.wal$/)]);
      // This is the state after only the WAL directories were exchanged.
      if (name !== "member/logs") await exchangeNames(join(data, "member"), join(data, kept, "member"));
      expect((await recover(["--wal-dir", wal])).out).toStartWith("Finished the recovery that was interrupted");
      expect((await recover(["--wal-dir", wal])).error).toContain(ALREADY_RECOVERED);
    } finally {
      mount("umount", data);
    }
  });
}

test("what cannot be recovered is refused with what to do", async () => {
  expect((await recover([])).error).toContain(`there is no member in ${data}`);
  await makeMember();
  const archive = ["--archive", `file://${join(directory, "store")}`];
  expect((await recover(archive)).error).toMatch(/holds no cluster [0-9a-f]+, only [0-9a-f]+/);
  writeFileSync(join(data, "member/snap/db.quarantine"), '{"foundMs":1,"previousMs":0,"isOver":false}\n');
  expect((await recover([])).error).toContain(
    "is known to differ from that of the others, or to be damaged: take another survivor",
  );
});

test("a WAL whose directory cannot be renamed is replaced in it, also if the call is killed after the switch", async () => {
  const wal = `${data}-wal`;
  await makeMember("--wal-dir", wal);
  const [segment] = readdirSync(wal);
  const { ino } = statSync(join(wal, segment));
  const before = process.cwd();
  process.chdir(wal);
  await recoverAlmost(["--wal-dir", "."]).finally(() => process.chdir(before));
  const kept = readdirSync(wal).find((name) => name.startsWith("lost-"))!;
  expect(statSync(join(wal, kept, segment)).ino).toBe(ino);
  renameSync(join(wal, segment), join(wal, "0000000000000001-0000000000000000.wal"));
  linkSync(join(wal, kept, segment), join(wal, segment));
  await exchangeNames(data, join(directory, lost()[0]));
  expect((await recover(["--wal-dir", wal])).out).toStartWith("Finished the recovery that was interrupted");
  expect(readdirSync(wal).sort()).toEqual([segment, kept]);
  expect((await recover(["--wal-dir", wal])).error).toContain(ALREADY_RECOVERED);
});
