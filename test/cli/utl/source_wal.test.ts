/** Commands that read member/snap/db, whose member was killed with writes in its WAL only. */
import { afterAll, beforeAll, beforeEach, expect, test } from "bun:test";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { PREALLOCATION_MARK_NAME } from "../../../src/storage/wal/mod.ts";
import { TestMember } from "../../harness/member.ts";
import { runTool } from "../tool.ts";

const root = mkdtempSync(join(tmpdir(), "utl-"));
afterAll(() => rmSync(root, { recursive: true }));

/** The revisions of the database file, and of the member. */
const FILE_REVISION = 3;
const REVISION = 8;
const CLUSTER = ["--initial-cluster", "default=http://localhost:2380,b=http://10.0.0.2:2380"];

async function saveKilledMember(name: string, clusterToken: string): Promise<void> {
  const server = await TestMember.start({ member: { clusterToken } });
  for (let revision = 2; revision <= REVISION; revision++) {
    await server.call(KV.method.put, { key: utf8("key"), value: utf8(`value ${revision}`) });
    if (revision === FILE_REVISION) await server.clock.run(server.member.defragment());
  }
  for (const [path, bytes] of server.disk.kill({ seed: 1 }).contents()) {
    if (path.endsWith("/")) continue;
    mkdirSync(dirname(join(root, name, path)), { recursive: true });
    writeFileSync(join(root, name, path), bytes);
  }
}

beforeAll(async () => {
  await saveKilledMember("killed", "one");
  await saveKilledMember("foreign", "another");
});

let work: string;
let wal: string;
beforeEach(() => {
  work = mkdtempSync(join(root, "work-"));
  cpSync(join(root, "killed/data/member"), join(work, "member"), { recursive: true });
  wal = join(work, "member/wal");
});

const segment = () => join(wal, readdirSync(wal).findLast((name) => name.endsWith(".wal"))!);

/** The restored revision with the warnings, or the error. */
async function restore(...flags: string[]): Promise<{ revision?: number; warnings?: string; error?: string }> {
  const target = join(mkdtempSync(join(work, "target-")), "data");
  const source = join(work, "member/snap/db");
  const { error, logged } = await runTool([
    "snapshot",
    "restore",
    source,
    "--skip-hash-check",
    "--data-dir",
    target,
    ...flags,
  ]);
  if (error !== "") return { error };
  const { out } = await runTool(["snapshot", "status", join(target, "member/snap/db"), "-w", "json"]);
  const warnings = logged.filter(({ level }) => level === "warn");
  return { revision: JSON.parse(out).revision, warnings: warnings.map((line) => JSON.stringify(line)).join() };
}

const fileAlone = (reason: string) => ({
  revision: FILE_REVISION,
  warnings: expect.stringMatching(new RegExp(`without its WAL.*"file-modified":"\\d{4}-.*${reason}`)),
});

test("the WAL beside the file is applied, its uncommitted end included, and is not changed", async () => {
  const before = readFileSync(segment());
  expect(await restore()).toEqual({ revision: REVISION, warnings: "" });
  expect(readFileSync(segment()).equals(before)).toBe(true);
});

test("export applies the WAL too, and commands that describe the file warn of it", async () => {
  const source = join(work, "member/snap/db");
  const exportIt = (...flags: string[]) =>
    runTool(["export", "--all", "--from", source, join(work, "export"), ...flags], { program: "keelson" });
  expect((await exportIt()).out).toContain(`at revision ${REVISION} `);
  for (const command of [["hashkv"], ["snapshot", "status"]]) {
    expect((await runTool([...command, source])).error).toContain(
      `${REVISION - FILE_REVISION} entries that this file lacks`,
    );
  }
  rmSync(wal, { recursive: true });
  expect((await exportIt()).error).toContain("--to-last-readable");
  const { out, logged } = await exportIt("--to-last-readable");
  expect([out, JSON.stringify(logged)])
    .toEqual([expect.stringContaining(`at revision ${FILE_REVISION} `), expect.stringContaining("without its WAL")]);
});

test("without a WAL etcdutl warns with the age of the file, and --source-wal-dir names one elsewhere", async () => {
  const elsewhere = join(work, "elsewhere");
  renameSync(wal, elsewhere);
  expect(await restore()).toEqual(fileAlone("--source-wal-dir"));
  expect(await restore("--source-wal-dir", `${elsewhere}/`)).toEqual({ revision: REVISION, warnings: "" });
  expect((await restore("--source-wal-dir", wal)).error).toContain("no WAL was found");
  expect((await restore("--source-wal-dir", elsewhere, "--skip-wal")).error).toContain("cannot be used together");
});

function restoreAsKeelson(source: string, ...flags: string[]) {
  const target = join(mkdtempSync(join(work, "target-")), "data");
  const args = ["snapshot", "restore", join(work, source), "--skip-hash-check", "--data-dir", target, ...flags];
  return runTool(args, { program: "keelson" });
}

test("a member's directory that lacks its WAL is refused, until a flag names the WAL or gives it up", async () => {
  const elsewhere = join(work, "elsewhere");
  renameSync(wal, elsewhere);
  symlinkSync(join(work, "member/snap/db"), join(work, "link"));
  cpSync(join(work, "member"), join(work, "renamed"), { recursive: true });
  mkdirSync(wal);
  for (const source of ["member/snap/db", "link", "renamed/snap/db"]) {
    for (const flags of [[], ["--drop-damaged"]]) {
      expect((await restoreAsKeelson(source, ...flags)).error).toMatch(/--source-wal-dir.*--to-last-readable/s);
    }
  }
  for (const flag of [`--source-wal-dir=${elsewhere}`, "--to-last-readable", "--skip-wal"]) {
    expect((await restoreAsKeelson("member/snap/db", flag)).code).toBe(0);
  }
});

test("a link to a member's file finds the WAL", async () => {
  symlinkSync(join(work, "member/snap/db"), join(work, "link"));
  const { logged } = await restoreAsKeelson("link");
  expect(logged.find(({ fields }) => fields?.["file-revision"])?.fields).toMatchObject({ revision: REVISION });
});

test.each(["copy.db", "copy/db", "copy/snap/db"])("the lone copy %s is restored with a warning", async (copy) => {
  cpSync(join(work, "member/snap/db"), join(work, copy));
  const { code, logged } = await restoreAsKeelson(copy);
  expect([code, JSON.stringify(logged.filter(({ level }) => level === "warn"))])
    .toEqual([0, expect.stringContaining("without its WAL")]);
});

test("the WAL of another member is not applied", async () => {
  rmSync(wal, { recursive: true });
  cpSync(join(root, "foreign/data/member/wal"), wal, { recursive: true });
  expect((await restore()).error).toMatch(/does not list.*--to-last-readable/s);
  expect(await restore("--to-last-readable")).toEqual(fileAlone("which the database does not list"));
});

test("a damaged WAL is refused, and with a flag applied up to the damage", async () => {
  const bytes = readFileSync(segment());
  // The record that commits revision 6 follows this entry.
  bytes[bytes.indexOf("value 7")] ^= 1;
  writeFileSync(segment(), bytes);
  const exportIt = (...flags: string[]) =>
    runTool(["export", "--all", "--from", join(work, "member/snap/db"), join(work, "export"), ...flags], {
      program: "keelson",
    });
  for (const { error } of [await restore(), await restore("--source-wal-dir", wal), await exportIt()]) {
    expect(error).toContain("use --to-last-readable");
  }
  expect(await restore("--to-last-readable"))
    .toEqual({ revision: 5, warnings: expect.stringContaining("later writes are missing") });
  expect((await exportIt("--to-last-readable")).out).toContain("at revision 5 ");
});

test.each([[7, 6], [4, FILE_REVISION]])("a WAL that is cut short within revision %d is refused", async (cut, kept) => {
  const bytes = readFileSync(segment());
  writeFileSync(segment(), bytes.subarray(0, bytes.indexOf(`value ${cut}`)));
  for (const flags of [[], ["--source-wal-dir", wal]]) {
    expect((await restore(...flags)).error).toMatch(/was cut short.*--to-last-readable/s);
    expect(await restore(...flags, "--to-last-readable"))
      .toEqual({ revision: kept, warnings: expect.stringContaining("later writes are missing") });
  }
});

test("the ends that a crash leaves are accepted: a torn write, also one that extended a repaired segment", async () => {
  const bytes = readFileSync(segment());
  const end = Math.ceil((bytes.findLastIndex((byte) => byte !== 0) + 1) / 8) * 8;
  // Only the length word of a record of 2,048 bytes has reached the disk.
  bytes.writeUInt32LE(2048, end);
  writeFileSync(segment(), bytes);
  expect(await restore()).toEqual({ revision: REVISION, warnings: "" });
  writeFileSync(segment(), bytes.subarray(0, Math.ceil((end + 8) / 512) * 512));
  expect((await restore()).error).toContain("was cut short");
  // etcd deletes the mark when it starts, before it repairs a segment.
  rmSync(join(wal, "../snap", PREALLOCATION_MARK_NAME));
  expect((await restore()).error).toContain("seems to have been cut short");
  writeFileSync(`${segment()}.broken`, "");
  expect(await restore()).toEqual({ revision: REVISION, warnings: "" });
});

test("for a cluster of several members the operator has to choose, so that all start from the same data", async () => {
  expect((await restore(...CLUSTER)).error).toContain("must start from the same data");
  expect((await restore(...CLUSTER, "--source-wal-dir", wal)).revision).toBe(REVISION);
  expect(await restore(...CLUSTER, "--skip-wal")).toEqual(fileAlone("--skip-wal"));
});
