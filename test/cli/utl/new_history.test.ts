import { afterAll, afterEach, beforeAll, beforeEach, expect, setSystemTime, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { utf8 } from "../../../src/base/bytes.ts";
import { clockRevision } from "../../../src/base/history/raised_revisions.ts";
import { revisionAbove } from "../../../src/cli/utl/new_history.ts";
import { systemDisk } from "../../../src/io/system/mod.ts";
import { BoltDatabase } from "../../../src/storage/bolt/mod.ts";
import { runTool } from "../tool.ts";
import recorded from "./recorded.json";

const root = mkdtempSync(join(tmpdir(), "utl-"));
const saved = join(root, "saved.db");
const SAVED_REVISION = 9;
const TWO = ["--initial-cluster=default=http://localhost:2380,b=http://10.0.0.2:2380"];
const SECOND = ["--name=b", "--initial-advertise-peer-urls=http://10.0.0.2:2380"];
const TOKEN = "--initial-cluster-token=etcd-cluster";
const NOW_MS = Date.UTC(2030, 0, 1);
const HOUR_MS = 3_600_000;
const NOW = clockRevision(NOW_MS);
const AT_NOW = `--continue-at=${NOW}`;

beforeEach(() => void setSystemTime(NOW_MS));
afterEach(() => void setSystemTime());
beforeAll(() => writeFileSync(saved, gunzipSync(Buffer.from(recorded.snapshot, "base64"))));
afterAll(() => rmSync(root, { recursive: true }));

async function restore(program: "keelson" | "etcdutl", flags: readonly string[] = []) {
  const target = mkdtempSync(join(root, "restored-"));
  const run = await runTool(["snapshot", "restore", saved, "--data-dir", target, ...flags], { program });
  expect(run.error).toBe("");
  const path = join(target, "member/snap/db");
  const { hashRevision, compactRevision } = JSON.parse((await runTool(["hashkv", path, "-w", "json"])).out);
  const file = await systemDisk.open(path);
  const auth = await (await BoltDatabase.open(file)).get(utf8("auth"), utf8("authRevision"));
  await file.close();
  return {
    revision: hashRevision as number,
    isCompacted: compactRevision === hashRevision,
    authRevision: Number(Buffer.from(auth!).readBigUInt64BE()),
    clusterId: JSON.parse(readFileSync(join(target, "member/history"), "utf8")).history.clusterId as string,
  };
}

test("linked as etcdutl, a restore keeps the revision and derives etcd's ID", async () => {
  expect(await restore("etcdutl")).toMatchObject({ revision: SAVED_REVISION, clusterId: "cdf818194e3a8c32" });
});

test.each([
  [["--bump-revision=0", TOKEN], []],
  [["--mark-compacted=false", TOKEN], []],
  [["--bump-revision=0", ...TWO], TWO],
  [["--bump-revision=5", "--mark-compacted", ...TWO], ["--bump-revision=5", "--mark-compacted", ...TWO]],
])("with %j, the result is etcdutl's", async (flags, etcdutlFlags) => {
  expect(await restore("keelson", flags)).toEqual(await restore("etcdutl", etcdutlFlags));
});

test("members that restore one file agree on a raised and compacted revision, and on their ID", async () => {
  const first = await restore("keelson", [...TWO, AT_NOW]);
  expect(first).toMatchObject({ revision: NOW, isCompacted: true });
  expect(first.authRevision).toBe((await restore("etcdutl")).authRevision + 1e9);
  setSystemTime(NOW_MS + HOUR_MS);
  expect(await restore("keelson", [...TWO, ...SECOND, AT_NOW])).toEqual(first);
  expect((await restore("keelson", [...TWO, `--continue-at=${NOW + 1}`])).clusterId).not.toBe(first.clusterId);
});

test.each([[[]], [[TOKEN]], [["--initial-cluster-token=new"]]])(
  "with %j, a raised member cannot form a cluster with one that etcdutl has restored",
  async (token) => {
    const flags = [...TWO, ...token];
    expect((await restore("keelson", [...flags, AT_NOW])).clusterId).not.toBe(
      (await restore("etcdutl", flags)).clusterId,
    );
  },
);

test("a default restore leaves behind the auth revisions at which old JWTs are valid", async () => {
  expect((await restore("keelson")).authRevision).toBe((await restore("etcdutl")).authRevision + 1e9);
});

test("a second restore of a single member starts above the first, with another ID", async () => {
  const first = await restore("keelson");
  setSystemTime(NOW_MS + 1000);
  const second = await restore("keelson");
  expect([first.revision, second.revision]).toEqual([NOW, NOW + 100_000]);
  expect(second.clusterId).not.toBe(first.clusterId);
});

test("a single member gets a random token even if its revision is kept", async () => {
  const flags = ["--bump-revision=0"];
  expect((await restore("keelson", flags)).clusterId).not.toBe((await restore("keelson", flags)).clusterId);
});

test("recover and backup restore go by the clock, unless their data has reached it", () => {
  const after = (newest: number) => Number(revisionAbove(BigInt(newest), NOW_MS));
  expect([9, NOW - 1, NOW, 2 * NOW].map(after)).toEqual([NOW, NOW, NOW + 1e9, 2 * NOW + 1e9]);
});

/** `advised` has the arguments of the command that a refusal prints. */
async function attempt(flags: readonly string[], environment: Record<string, string> = {}) {
  const target = mkdtempSync(join(root, "restored-"));
  const args = ["snapshot", "restore", saved, `--data-dir=${target}`, ...flags];
  const run = await runTool(args, { program: "keelson", environment });
  if (run.code !== 0) expect(readdirSync(target)).toEqual([]);
  const advised = /^ {2}keelson (.*)/m.exec(run.error)?.[1].replaceAll("'", "").split(" ") ?? [];
  return { ...run, args, advised };
}

test("several members refuse without a revision, and print their command with one", async () => {
  const { code, args, advised } = await attempt([...TWO, ...SECOND, "--skip-wal"]);
  expect([code, advised.toSorted()]).toEqual([1, [...args, AT_NOW].sort()]);
  expect((await runTool(advised, { program: "keelson" })).code).toBe(0);
});

test("a revision that is over a day behind the clock is refused", async () => {
  setSystemTime(NOW_MS + 24 * HOUR_MS);
  expect((await attempt([...TWO, AT_NOW])).code).toBe(0);
  setSystemTime(NOW_MS + 25 * HOUR_MS);
  const { error, advised } = await attempt([...TWO, AT_NOW]);
  expect(error).toContain("over a day behind the clock");
  expect(advised.at(-1)).toBe(`--continue-at=${clockRevision(NOW_MS + 25 * HOUR_MS)}`);
});

test("a machine restores each member only once with one revision, whatever the token", async () => {
  const environment = { HOME: mkdtempSync(join(root, "home-")) };
  // A restore that fails does not use up the revision.
  expect((await attempt([...TWO, AT_NOW, "--source-wal-dir=/missing"], environment)).code).toBe(1);
  for (const member of [[], SECOND]) expect((await attempt([...TWO, ...member, AT_NOW], environment)).code).toBe(0);
  const { error, advised } = await attempt([...TWO, AT_NOW, "--initial-cluster-token=new"], environment);
  expect(error).toContain(`already restored at revision ${NOW}`);
  expect((await runTool(advised, { program: "keelson", environment })).code).toBe(0);
});

test("a restore continues above the highest revision that the machine has recorded", async () => {
  const environment = { HOME: mkdtempSync(join(root, "home-")) };
  for (const revision of [NOW + 900, NOW + 1000]) {
    expect((await attempt([...TWO, `--continue-at=${revision}`], environment)).code).toBe(0);
  }
  const above = `--continue-at=${NOW + 1000 + 1e9}`;
  const { error, advised } = await attempt([...TWO, `--continue-at=${NOW + 950}`], environment);
  expect([error, advised.at(-1)]).toEqual([expect.stringContaining(`restored at revision ${NOW + 1000}`), above]);
  // The first advice is usable too, and the clock of a single member's restore obeys the same rule.
  for (const flags of [TWO, []]) expect((await attempt(flags, environment)).advised.at(-1)).toBe(above);
});

test.each<Record<string, string>>([{}, { HOME: saved }])(
  "with %j, a restore says that it has no record",
  async (environment) => {
    const { code, logged } = await attempt([...TWO, AT_NOW], environment);
    expect([code, logged.filter(({ level }) => level === "warn").map(({ message }) => message)])
      .toEqual([0, [
        expect.stringContaining("cannot record the value of --continue-at"),
        expect.stringContaining("were revoked"),
      ]]);
  },
);

test.each([[[]], [[`--continue-at=${SAVED_REVISION}`]]])(
  "with %j, a file that is ahead of the clock is refused",
  async (flags) => {
    setSystemTime(Date.UTC(2020, 0, 1));
    const { code, advised } = await attempt(flags);
    expect([code, advised.at(-1)]).toEqual([1, `--continue-at=${SAVED_REVISION + 1e9}`]);
    expect((await restore("keelson", advised.slice(-1))).revision).toBe(SAVED_REVISION + 1e9);
  },
);

test.each([
  [[AT_NOW, "--bump-revision=0"], "cannot be used with --bump-revision"],
  [["--continue-at=18000000000000000000"], "exceeds the largest possible revision"],
])("%j is refused", async (flags, text) => {
  expect((await attempt(flags)).error).toContain(text);
});

test("a raise beyond 32 bits names the way out", async () => {
  const notes = async (flags: string[]) =>
    (await attempt(flags)).logged.filter(({ message }) => /32 bits/.test(message));
  expect(await notes([])).toHaveLength(1);
  expect(await notes(["--bump-revision=1000000000", "--mark-compacted"])).toEqual([]);
});
