import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { utf8 } from "../../../src/base/bytes.ts";
import { defaultBump, sufficientBump } from "../../../src/cli/utl/new_history.ts";
import { systemDisk } from "../../../src/io/system/mod.ts";
import { IncarnationFile } from "../../../src/member/mod.ts";
import { BoltDatabase } from "../../../src/storage/bolt/mod.ts";
import { runTool } from "../tool.ts";
import recorded from "./recorded.json";

const root = mkdtempSync(join(tmpdir(), "utl-"));
const saved = join(root, "saved.db");
const SAVED_REVISION = 9;
const TWO = ["--initial-cluster=default=http://localhost:2380,b=http://10.0.0.2:2380"];
const SECOND = ["--name=b", "--initial-advertise-peer-urls=http://10.0.0.2:2380"];
const TOKEN = "--initial-cluster-token=etcd-cluster";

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
  const first = await restore("keelson", TWO);
  expect(first).toMatchObject({ revision: SAVED_REVISION + 1e9, isCompacted: true });
  expect(await restore("keelson", [...TWO, ...SECOND])).toEqual(first);
});

test.each([[[]], [[TOKEN]], [["--initial-cluster-token=new"]]])(
  "with %j, a raised member cannot form a cluster with one that etcdutl has restored",
  async (token) => {
    const flags = [...TWO, ...token];
    expect((await restore("keelson", flags)).clusterId).not.toBe((await restore("etcdutl", flags)).clusterId);
  },
);

test("a default restore leaves behind the auth revisions at which old JWTs are valid", async () => {
  expect((await restore("keelson")).authRevision).toBe((await restore("etcdutl")).authRevision + 1e9);
});

test("a second restore of a single member starts above the first, with another ID", async () => {
  const first = await restore("keelson");
  const second = await restore("keelson");
  expect(first.revision).toBeGreaterThan(1e9);
  expect(second.revision).toBeGreaterThan(first.revision);
  expect(second.clusterId).not.toBe(first.clusterId);
});

test("a single member gets a random token even if its revision is kept", async () => {
  const flags = ["--bump-revision=0"];
  expect((await restore("keelson", flags)).clusterId).not.toBe((await restore("keelson", flags)).clusterId);
});

const NOW_MS = Date.UTC(2030, 0, 1);
const HOUR_MS = 3_600_000;
const raise = (latest: bigint, memberCount: number, afterMs = 0) =>
  latest + defaultBump(latest, memberCount, NOW_MS + afterMs);

test("a single member starts a billion above several that have restored the same file, whatever the clock says", () => {
  for (const latest of [9n, raise(9n, 1), raise(raise(9n, 1), 3), 90_000_000_000_000n]) {
    for (const afterMs of [-NOW_MS, -60_000, 0, 60_000, 3 * HOUR_MS, 12 * HOUR_MS]) {
      expect(raise(latest, 1, afterMs) - raise(latest, 3)).toBeGreaterThanOrEqual(1_000_000_000n);
    }
  }
});

test("a later restore starts higher, also if earlier restores have put the file ahead of the clock", () => {
  for (let count = 0, latest = 9n; count < 5; count++, latest = raise(latest, 1)) {
    for (let afterMs = 0; afterMs < 72 * HOUR_MS; afterMs += HOUR_MS / 2) {
      expect(raise(latest, 1, afterMs + 1000) - raise(latest, 1, afterMs)).toBeGreaterThan(1000n);
    }
  }
});

test("the raises of successive restores do not add up", () => {
  expect(raise(raise(raise(9n, 1), 1), 1, 24 * HOUR_MS)).toBe(raise(9n, 1, 24 * HOUR_MS));
});

/** Restores the file into `directory`. If `starts` is set, the member gets the mark that its first start would draw. */
async function restoreInto(directory: string, flags: readonly string[], starts = false) {
  const run = await runTool(["snapshot", "restore", saved, "--data-dir", directory, ...flags], { program: "keelson" });
  if (starts) {
    const file = await IncarnationFile.open(systemDisk, directory);
    await file.update(({ history }) => ({ history: { ...history, marks: { "1": "a" } } }));
  }
  const fields = Object.assign({}, ...run.logged.map(({ fields }) => fields));
  const advice = /--bump-revision \d+ --mark-compacted/.exec(run.error + fields.flags)
    ?.[0];
  return { ...run, revision: Number(fields["new-latest-revision"]), advised: advice?.split(" ") ?? [] };
}

test("several members refuse to go below an old directory beside theirs, and name flags that pass it", async () => {
  const parent = mkdtempSync(join(root, "machine-"));
  writeFileSync(join(parent, "notes.txt"), "");
  const old = await restoreInto(join(parent, "data.old"), ["--bump-revision=90000000000000", "--mark-compacted"], true);
  const refused = await restoreInto(join(parent, "data"), TWO);
  expect(refused).toMatchObject({ code: 1, error: expect.stringContaining(`reached revision ${old.revision} in `) });
  const { revision } = await restoreInto(join(parent, "data"), [...TWO, ...refused.advised]);
  expect(revision).toBeGreaterThan(old.revision + 1e9);
});

test("without an old directory, they log flags that pass a raise by the clock", async () => {
  const { revision } = await restore("keelson");
  const { code, advised } = await restoreInto(join(mkdtempSync(join(root, "machine-")), "data"), TWO);
  expect([code, advised.length]).toEqual([0, 3]);
  expect((await restore("keelson", [...TWO, ...advised])).revision).toBeGreaterThan(revision);
  expect(sufficientBump(9n, 0n, 0)).toBeGreaterThan(2_000_000_000n);
});

test("a member of the same restore that has already started is no old directory", async () => {
  const parent = mkdtempSync(join(root, "machine-"));
  await restoreInto(join(parent, "first"), TWO, true);
  expect((await restoreInto(join(parent, "second"), [...TWO, ...SECOND])).code).toBe(0);
});
