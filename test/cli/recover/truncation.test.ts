/** `recover` on a directory whose WAL was cut short. */
import { afterAll, expect, test } from "bun:test";
import { copyFileSync, mkdtempSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { EntryType } from "../../../src/cluster/raft/mod.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { systemClock, systemDisk } from "../../../src/io/system/mod.ts";
import { segmentName, Wal } from "../../../src/storage/wal/mod.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { runTool } from "../tool.ts";
import recorded from "../utl/recorded.json";

const root = mkdtempSync(join(tmpdir(), "keelson-recover-"));
const saved = join(root, "saved.db");
writeFileSync(saved, gunzipSync(Buffer.from(recorded.snapshot, "base64")));
afterAll(() => rmSync(root, { recursive: true }));

const keelson = (...args: string[]) => runTool(args, { program: "keelson" });

async function peerUrls(count: number): Promise<string[]> {
  return (await freePorts(count)).map((port) => `http://127.0.0.1:${port}`);
}

/** Makes member "m0" of a cluster, whose WAL ends with the `size` bytes that are left of a large entry. */
async function makeMember(
  memberCount: number,
  size: number,
  known?: string[],
): Promise<{ data: string; segment: string }> {
  const data = mkdtempSync(join(root, "data-"));
  const urls = (known ?? await peerUrls(memberCount)).slice(0, memberCount);
  const cluster = `--initial-cluster=${urls.map((url, i) => `m${i}=${url}`)}`;
  const identity = ["--name=m0", `--initial-advertise-peer-urls=${urls[0]}`, cluster, "--initial-cluster-token=t"];
  await keelson("snapshot", "restore", saved, "--data-dir", data, "--bump-revision=0", ...identity);
  const directory = join(data, "member/wal");
  const options = { directory, clock: systemClock, log: silentLogger, from: { index: memberCount, term: 1 } };
  const { wal } = await Wal.open(systemDisk, options, { metadata() {}, entry() {} });
  const entry = { term: 1, index: memberCount + 1, type: EntryType.NORMAL, data: new Uint8Array(8000).fill(7) };
  await wal.append(undefined, [entry], true);
  await wal.close();
  const segment = join(directory, segmentName(0, 0));
  truncateSync(segment, size);
  return { data, segment };
}

test.each([1, 3])("one of %d members is recovered only with --to-last-readable", async (memberCount) => {
  const { data, segment } = await makeMember(memberCount, 4001);
  const cut = readFileSync(segment);
  const refused = await keelson("recover", "--data-dir", data, "--yes");
  expect([refused.code, refused.error]).toEqual([1, expect.stringMatching(/was cut short.*--to-last-readable/)]);

  // A run that is not confirmed must not repair the WAL, on which the member would then start.
  const report = await keelson("recover", "--data-dir", data, "--to-last-readable");
  expect(report.out).toMatch(/May be lost: .*revoked after it was written.*Nothing was changed/s);
  expect(report.error).toContain("was cut short");
  expect(readFileSync(segment)).toEqual(cut);

  expect((await keelson("recover", "--data-dir", data, "--to-last-readable", "--yes")).code).toBe(0);
  expect(statSync(segment).size).toBe(64_000_000);
});

test.each([4001, 4096])("a WAL that is cut at byte %d, before its database, is recovered from that", async (size) => {
  const urls = await peerUrls(3);
  const { data } = await makeMember(1, size, urls);
  // The database of a restored cluster of three is at entry 3, and the WAL now ends with entry 1.
  const ahead = await makeMember(3, size, urls);
  copyFileSync(join(ahead.data, "member/snap/db"), join(data, "member/snap/db"));
  const refused = await keelson("recover", "--data-dir", data, "--yes");
  expect([refused.code, refused.error]).toEqual([1, expect.stringMatching(/cut short.*--to-last-readable/)]);
  const { code, out } = await keelson("recover", "--data-dir", data, "--to-last-readable", "--yes");
  expect([code, out]).toEqual([0, expect.stringMatching(/last entry 3 .*May be lost: .*single-member cluster/s)]);
});

test("an end that a crash may have left needs no consent, but is reported", async () => {
  const { data } = await makeMember(2, 4096);
  const { code, out, error } = await keelson("recover", "--data-dir", data, "--yes");
  expect([code, error]).toEqual([0, expect.stringContaining("seems to have been cut short")]);
  expect(out).not.toContain("Nothing that was acknowledged is lost");
});

test.each([["migrate", "--target-version=3.6"], ["defrag", "--compact"]])(
  "%s refuses it too",
  async (command, flag) => {
    const { data, segment } = await makeMember(1, 4001);
    expect((await runTool([command, flag, "--data-dir", data])).error).toContain("was cut short");
    expect(statSync(segment).size).toBe(4001);
  },
);
