/** `backup list|restore|verify` on an archive that a simulated member has left in a directory. */
import { afterAll, beforeAll, expect, setSystemTime, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PatientObjects } from "../../../src/cli/backup/patient_objects.ts";
import { TestMember } from "../../harness/member.ts";
import { SimulatedRandom } from "../../harness/simulated_disk.ts";
import { writeStore } from "../../backup/disasters.ts";
import { FaultyObjects } from "../../backup/faulty_objects.ts";
import { BackupWorld } from "../../backup/support.ts";
import { startServer } from "../../http/support.ts";
import { runTool } from "../tool.ts";

let directory: string;
let from: string[];
let revision: number;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "keelson-backup-"));
  const world = await BackupWorld.start(1, { baseIntervalMs: 20_000 });
  await world.pass(30, 1);
  await world.archive(true);
  revision = world.moments.at(-1)!.revision;
  await world.server.stop();
  from = ["--from", writeStore(world, directory)];
});

afterAll(() => rmSync(directory, { recursive: true, force: true }));

const backup = (...args: string[]) => runTool(["backup", ...args], { program: "keelson" });

test("list says what can be restored, and verify proves it", async () => {
  const list = await backup("list", ...from);
  expect(list.out).toMatch(/^cluster [0-9a-f]+\n {2}\S+Z to \S+Z {3}revision \d+ to \d+ {3}2 bases, 0 proven/);
  expect(list.out).toContain(` to ${revision} `);
  const verified = await backup("verify", "--max-age=0", ...from);
  expect(verified.out).toContain("is what the WAL before it leads to");
  expect(verified.out).toMatch(/\nThe backup is sound; reading all of it took .*\n$/);
  expect((await backup("list", ...from)).out).toContain("2 bases, 1 proven");
});

test("a restore goes into a directory or a file, above every revision that clients have seen", async () => {
  const wanted = String(revision - 5);
  const dry = await backup("restore", ...from, "--to-revision", wanted, "--dry-run");
  expect(dry.out).toContain(`It would be revision ${wanted} of `);
  const file = join(directory, "state.db");
  const { out } = await backup("restore", ...from, "--to-revision", wanted, "--output", file, "--bump-revision=1000");
  expect(out).toContain(`The cluster continues at revision ${revision + 1000}.`);
  const status = await runTool(["snapshot", "status", file, "-w", "json"]);
  expect(JSON.parse(status.out).revision).toBe(revision + 1000);
  const data = join(directory, "new.etcd");
  expect((await backup("restore", ...from, "--data-dir", data)).code).toBe(0);
  expect(readdirSync(join(data, "member")).sort()).toEqual(["history", "snap", "wal"]);
  // Neither is overwritten, and no other file is left.
  expect((await backup("restore", ...from, "--data-dir", data)).error).toContain("not empty");
  expect((await backup("restore", ...from, "--output", file)).error).toContain("exists");
  expect(readdirSync(directory).sort()).toEqual(["new.etcd", "state.db", "store"]);
});

test.each(["--data-dir", "--output"])("a second restore with %s starts above the writes of the first", async (flag) => {
  const restoreAt = async (time: string) => {
    setSystemTime(new Date(time));
    const { out } = await backup("restore", ...from, flag, join(mkdtempSync(join(directory, "again-")), "state"));
    return Number(/continues at revision (\d+)/.exec(out)![1]);
  };
  try {
    const first = await restoreAt("2027-01-01T00:00:00Z");
    expect(await restoreAt("2027-01-01T00:01:00Z")).toBe(first + 6_000_000);
  } finally {
    setSystemTime();
  }
});

test("the times and the timeline that list prints are accepted", async () => {
  const [, first, last, timeline] = /(\S+Z) to (\S+Z).* timeline (\S+)/.exec((await backup("list", ...from)).out)!;
  for (const flags of [["--to-time", first], ["--to-time", last], ["--timeline", timeline], ["--timeline", "1"]]) {
    expect((await backup("restore", ...from, "--dry-run", ...flags)).out).toContain(`timeline ${timeline}:`);
  }
});

test("a restored cluster has an ID of its own unless a token is given, and knows where it came from", async () => {
  const restore = async (name: string, ...flags: string[]) => {
    const data = join(directory, "tokens", name);
    const { out } = await backup("restore", ...from, "--data-dir", data, ...flags);
    const { history } = JSON.parse(readFileSync(join(data, "member/history"), "utf8"));
    expect(out).toContain(`cluster ${history.ancestors[0].clusterId},`);
    const snap = join(data, "member/snap");
    return readFileSync(join(snap, readdirSync(snap).find((name) => name.endsWith(".snap"))!), "hex");
  };
  expect(await restore("a")).not.toBe(await restore("b"));
  expect(await restore("c", "--initial-cluster-token", "t")).toBe(await restore("d", "--initial-cluster-token", "t"));
});

test("a member that is restored from a file of --output knows the backup's cluster", async () => {
  const place = mkdtempSync(join(directory, "marked-"));
  const { out } = await backup("restore", ...from, "--output", join(place, "state.db"));
  await runTool(["snapshot", "restore", join(place, "state.db"), "--data-dir", join(place, "data")]);
  const { history } = JSON.parse(readFileSync(join(place, "data/member/history"), "utf8"));
  expect(history.ancestors).toMatchObject([{ clusterId: /cluster (\w+),/.exec(out)![1], revision }]);
});

test("a read waits out an outage of a store that has responded before, and resumes", async () => {
  const store = new FaultyObjects(new SimulatedRandom(1));
  store.contents.set("a", new Uint8Array([1]));
  const objects = new PatientObjects(store, { error: () => store.fault = undefined, onInterrupt: () => () => {} });
  store.fault = "away";
  await expect(objects.read("a")).rejects.toThrow("away");
  store.fault = undefined;
  await objects.list("");
  store.fault = "away";
  expect(await objects.read("a")).toEqual(new Uint8Array([1]));
  store.fault = "refused";
  await expect(objects.read("a")).rejects.toThrow("refused");
});

test.each([
  [["--to-time", "10:41"], "is not a date and time"],
  [["--to-time", ""], "--to-time is empty"],
  [["--to-revision", "0"], "is not a revision"],
  [["--cluster", ""], "is empty"],
  [["--to-time", "2023-11-14 22:13"], "has no time zone"],
  [["--to-time", "2999-01-01T00:00:00Z"], "is in the future"],
  [["--to-time", "1s ago"], "the last state that it can vouch for"],
  [["--output", "data/"], "takes the name of a file"],
  [["--timeline", "7"], 'holds no timeline "7"'],
  [["--to-time", "2020-01-01T00:00:00Z"], "the backup begins later: the oldest state that it holds is revision"],
  [["--to-revision", "999999"], "the backup does not reach revision 999999"],
  [["--to-revision", "5", "--to-time", "2020-01-01T00:00:00Z"], "mutually exclusive"],
  [["--cluster", "12"], "holds no cluster 12"],
  [["--name", "a", "--initial-cluster", "a=http://x:1,b=http://y:1"], "must start from the same state"],
  [["--backup-key-file", "/dev/null"], "holds no key of 32 bytes"],
])("a restore with %p is refused, with a word on what to do", async (flags, text) => {
  const { code, error } = await backup("restore", ...from, "--data-dir", join(directory, "none"), ...flags);
  expect(code).not.toBe(0);
  expect(error).toContain(text);
});

test("a place that is none is refused", async () => {
  expect((await backup("list", "--from", "ftp://x")).error).toContain("is not a backup URL");
  expect((await backup("list", "--from", `file://${join(directory, "nothing")}`)).error).toContain(
    "there is no directory",
  );
});

test("a rollback from another cluster's backup needs --force", async () => {
  const server = await startServer({}, { clusterToken: "unrelated" });
  const run = (line: string) =>
    runTool(`${line} --endpoints ${server.url}`.split(" "), { program: "keelson", environment: { TMPDIR: tmpdir() } });
  const line = `rollback --all ${from.join(" ")} --to-revision ${revision}`;
  try {
    expect((await run(`${line} --dry-run`)).error).toBe("");
    await run("put theirs 1");
    const refusal = expect.stringMatching(/made for cluster[^]*--force/);
    expect(await run(`${line} --yes`)).toMatchObject({ code: 1, error: refusal });
    expect((await run("get theirs")).out).toBe("theirs\n1\n");
    expect(await run(`${line} --dry-run --force`)).toMatchObject({ code: 0, error: "" });
    expect(await run(`${line} --yes --force`)).toMatchObject({ code: 0, error: "" });
    expect((await run("get theirs")).out).toBe("");
  } finally {
    await server.stop();
  }
});

/** A backup of a member with keys, and then of a member that started empty and has adopted it. */
async function withLaterMember(member: { clusterToken?: string }) {
  const world = await BackupWorld.start(1);
  await world.pass(5, 1);
  await world.archive(true);
  const { clock, member: { clusterId: firstId } } = world.server;
  await world.server.stop();
  await clock.advance(600_000);
  world.server = await TestMember.start({ seed: 2, clock, member });
  world.startArchiver();
  await world.adopt();
  await world.pass(5);
  const [first, later] = [firstId, world.server.member.clusterId].map((id) => id.toString(16));
  await world.server.stop();
  return { first, later, world };
}

test("without a head, a wiped member's timeline is not restored, and each printed choice works", async () => {
  const { world } = await withLaterMember({});
  world.removeHeads();
  const store = writeStore(world, mkdtempSync(join(directory, "later-")));
  const { code, error } = await backup("restore", "--from", store, "--data-dir", join(directory, "wiped"));
  expect(code).toBe(1);
  expect(readdirSync(directory)).not.toContain("wiped");
  const choices = [...error.matchAll(/(--cluster \S+ --timeline \S+) .* to (revision \d+)/g)];
  expect(choices).toHaveLength(2);
  for (const [, flags, revision] of choices) {
    const { out } = await backup("restore", "--from", store, "--dry-run", ...flags.split(" "));
    expect(out).toContain(`${revision} of`);
  }
});

test("a restore takes the cluster that has adopted the backup, unless another one is selected", async () => {
  const { first, later, world } = await withLaterMember({ clusterToken: "later" });
  const from = ["--from", writeStore(world, mkdtempSync(join(directory, "later-")))];
  expect((await backup("restore", "--dry-run", ...from)).out).toContain(`(cluster ${later},`);
  expect((await backup("restore", "--dry-run", ...from, "--cluster", first)).out).toContain(`(cluster ${first},`);
  expect((await backup("list", ...from)).out).toMatch(new RegExp(`cluster ${later}\n.*\n.*owns the backup`));
});

test("restore accepts a directory with an audit log, and adopt only a member's directory", async () => {
  const { world } = await withLaterMember({});
  const place = mkdtempSync(join(directory, "audited-"));
  const restore = ["restore", "--from", writeStore(world, mkdtempSync(join(directory, "later-"))), "--data-dir", place];
  writeFileSync(join(place, "audit.log"), "kept");
  expect((await backup("adopt", "--data-dir", place)).error).toContain("is not the data directory of a member");
  writeFileSync(join(place, "autopilot.json"), "{}");
  expect((await backup(...restore)).error).toContain("not empty");
  rmSync(join(place, "autopilot.json"));
  expect(await backup(...restore)).toMatchObject({ code: 0 });
  expect((await backup(...restore)).error).toContain("not empty");
  expect((await backup("adopt", "--data-dir", place, "--work-dir", join(place, "none"))).code).toBe(1);
  expect(await backup("adopt", "--data-dir", place)).toMatchObject({ code: 0 });
  expect([readdirSync(place).sort(), readdirSync(join(place, "backup"))])
    .toEqual([["audit.log", "backup", "member"], ["adopt"]]);
});

test("run warns of each variable that it ignores, unless its flag is given", async () => {
  const environment = { ETCD_BACKUP_RETENTION: "90d", KEELSON_BACKUP_INTERVAL: "1s" };
  // The invalid URL ends the command before it calls a member.
  const args = ["backup", "run", "--to", "nowhere", "--data-dir", directory, "--backup-interval", "1s"];
  const { logged } = await runTool(args, { program: "keelson", environment });
  expect(logged.map(({ message }) => message)).toEqual(["backup run ignores ETCD_BACKUP_RETENTION"]);
});

test.each([
  [[], { KEELSON_BACKUP_KEY_FILE: "key" }],
  [[], { ETCD_BACKUP_KEY_FILE: "" }],
  [[], { KEELSON_BACKUP_KEYFILE: "key" }],
  [[], { ETCD_BACKUP_KEYFILE: "key" }],
  [["--backup-key-file="], {}],
  [["--backup-key-file=key", "--backup-key-file="], {}],
])("run with %j and %j refuses to store the backup unencrypted", async (flags, environment) => {
  const args = ["backup", "run", "--to", "nowhere", "--data-dir", directory, ...flags];
  expect((await runTool(args, { program: "keelson", environment })).error).toContain("would not be encrypted");
});
