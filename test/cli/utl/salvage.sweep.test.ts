/** `snapshot restore --drop-damaged` of the directory of a killed member. */
import { create, toBinary } from "@bufbuild/protobuf";
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { updateCrc32c } from "../../../src/base/crc32c.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { KeyValueSchema } from "../../../src/gen/mvccpb/kv_pb.ts";
import { TestMember } from "../../harness/member.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";
import { runTool } from "../tool.ts";

const root = mkdtempSync(join(tmpdir(), "utl-"));
afterAll(() => rmSync(root, { recursive: true }));

const DATABASE = "data/member/snap/db";
const INDEX = "data/member/index";
const NAMES = [..."abcdefghijkl"];
const valueOf = (name: string) => `value of ${name};`.padEnd(20_000, "x");

let files: Map<string, Uint8Array>;
beforeAll(async () => {
  const server = await TestMember.start({ member: { indexedSizeMin: 0 } });
  await server.call(KV.method.put, { key: utf8("b"), value: utf8(valueOf("old b")) });
  for (const name of NAMES) await server.call(KV.method.put, { key: utf8(name), value: utf8(valueOf(name)) });
  await server.clock.run(server.member.defragment());
  await server.call(KV.method.put, { key: utf8("in the WAL"), value: utf8("1") });
  await server.call(KV.method.put, { key: utf8("c"), ignoreValue: true });
  await server.call(KV.method.put, { key: utf8("last"), value: utf8("1") });
  files = server.disk.kill({ seed: 1 }).contents();
  expect(files.has(INDEX)).toBe(true);
});

/**
 * Damages the database at `text`, and restores it. Returns the restore's error, or else the keys that are missing and
 * the logged messages.
 */
async function salvage(
  text: string,
  { hasIndex = true, flags = ["--drop-damaged"], lost = undefined as object[] | undefined, isSealed = false } = {},
) {
  const work = mkdtempSync(join(root, "work-"));
  for (const [path, original] of files) {
    if (path.endsWith("/") || (path === INDEX && !hasIndex)) continue;
    const bytes = Buffer.from(original);
    if (path === DATABASE && !isSealed) bytes[bytes.indexOf(text) + 3] ^= 1;
    // As after etcd has run: the meta pages lack the mark that announces checksums.
    if (path === DATABASE && lost !== undefined && !isSealed) bytes.fill(0, 80, 4096).fill(0, 4096 + 80, 8192);
    mkdirSync(dirname(join(work, path)), { recursive: true });
    writeFileSync(join(work, path), bytes);
  }
  const record = { foundMs: 1, previousMs: 0, isOver: false, copy: 0, lost };
  if (lost !== undefined) writeFileSync(join(work, `${DATABASE}.quarantine`), JSON.stringify(record));
  const target = join(work, "new");
  const { error, logged } = await runTool(
    ["snapshot", "restore", join(work, DATABASE), "--skip-hash-check", "--data-dir", target, ...flags],
  );
  if (error !== "") return { error };
  const disk = new SimulatedDisk({ seed: 1 });
  for (const path of ["snap/db", "wal/0000000000000000-0000000000000000.wal"]) {
    disk.place(`data/member/${path}`, readFileSync(join(target, "member", path)).subarray(0, 1 << 20));
  }
  const server = await TestMember.start({ disk });
  const { kvs } = await server.call(KV.method.range, { key: utf8("a"), rangeEnd: utf8("z") });
  await server.stop();
  const found = new Map(kvs.map(({ key, value }) => [utf8Text(key), utf8Text(value)]));
  for (const name of NAMES) if (found.has(name)) expect(found.get(name) === valueOf(name)).toBe(true);
  return {
    missing: [...NAMES, "in the WAL", "last"].filter((name) => !found.has(name)),
    log: JSON.stringify(logged.filter(({ level }) => level === "warn")),
  };
}

test("only the key with the damaged value is lost, and its older value does not return", async () => {
  expect((await salvage("value of b;", { flags: [] })).error).toContain("checksum");
  expect(await salvage("value of b;")).toEqual({
    missing: ["b"],
    log: expect.stringMatching(/deleted a key whose value is damaged.*"key":"b"/),
  });
});

test("a file without checksums loses the values that the member has recorded, unless they are intact", async () => {
  const recorded = (name: string, revision: bigint) => {
    const kv = {
      key: utf8(name),
      value: utf8(valueOf(name)),
      createRevision: revision,
      modRevision: revision,
      version: 1n,
    };
    return {
      main: Number(revision),
      sub: 0,
      checksum: updateCrc32c(0, toBinary(KeyValueSchema, create(KeyValueSchema, kv))),
    };
  };
  const lost = [recorded("a", 3n), recorded("d", 6n)];
  expect((await salvage("value of d;", { lost, flags: [] })).error).toContain("pass --drop-damaged");
  expect(await salvage("value of d;", { lost })).toEqual({
    missing: ["d"],
    log: expect.stringMatching(/has no checksums.*deleted a key whose value is damaged.*"key":"d"/),
  });
});

test("recorded damage counts although the file's checksums match, as after a start on a file that etcd wrote", async () => {
  const options = { isSealed: true, lost: [{ main: 6, sub: 0, checksum: 1 }] };
  expect((await salvage("", { ...options, flags: [] })).error).toContain("pass --drop-damaged");
  expect((await salvage("", options)).missing).toEqual(["d"]);
});

test("a damaged revision in the history costs no key", async () => {
  expect(await salvage("value of old b;")).toEqual({ missing: [], log: expect.stringContaining("from the history") });
});

test("the WAL is applied up to an entry that needs the damaged value", async () => {
  expect(await salvage("value of c;")).toEqual({
    missing: ["c", "last"],
    log: expect.stringContaining("a WAL entry needs a damaged value"),
  });
});

test("without an index the values near the damage are lost too, and so are their copies", async () => {
  expect(await salvage("value of c;", { hasIndex: false })).toEqual({
    missing: ["b", "c", "d", "e"],
    log: expect.stringContaining("no usable index file"),
  });
});

test("damage in other buckets is refused, and so is a cluster of several members", async () => {
  expect((await salvage("consistent_index")).error).toContain("holds more than values");
  const flags = ["--drop-damaged", "--initial-cluster", "default=http://localhost:2380,b=http://10.0.0.2:2380"];
  expect((await salvage("value of b;", { flags })).error).toContain("restores a single member");
});
