import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, statfsSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  diskSizeCondition,
  etcdQuotaConditions,
  memoryConditions,
  rewriteConditions,
} from "../../../src/cli/health/sizing.ts";
import { LINUX } from "../../runner/requirement.ts";
import { testWith } from "../../runner/test_with.ts";

function page(limit: string, cache: string, data: string): string {
  return `keelson_memory_limit_bytes ${limit}\nkeelson_unevictable_bytes 1e+08\nkeelson_value_cache_limit_bytes ${cache}\n` +
    `keelson_quota_used_bytes ${data}\netcd_server_quota_backend_bytes 8e+09\n`;
}

test("doctor says how much memory the data needs now and at the quota", () => {
  expect(memoryConditions(page("4e+09", "1e+09", "2e+09"))).toMatchObject([{
    code: "MEMORY_SUFFICES",
    text: "needs up to 2.5 GB of memory for 2.0 GB of data, and 3.1 GB at its quota of 8.0 GB; its limit is 4.0 GB",
  }]);
});

test("front threads count towards the memory that a member needs", () => {
  const fronts = Array.from({ length: 8 }, (_, i) => `keelson_front_connections{front="${i}"} 0\n`).join("");
  expect(memoryConditions(page("3.3e+09", "1e+09", "2e+09") + fronts)).toMatchObject([
    { code: "MEMORY_TOO_SMALL", text: expect.stringMatching(/3\.5 GB of memory.* 4\.1 GB at its quota/) },
  ]);
});

test("it warns if the quota allows more data than the memory does, and says nothing about etcd", () => {
  expect(memoryConditions(page("8e+09", "+Inf", "2e+09"))).toMatchObject([
    { severity: "warning", text: expect.stringContaining("16 GB at its quota") },
  ]);
  expect(memoryConditions("etcd_server_quota_backend_bytes 8e+09\n")).toEqual([]);
});

test("it warns of a cache that exceeds half of the memory before any data fills it", () => {
  expect(memoryConditions(page("4e+09", "3e+09", "1000"))).toMatchObject([
    { severity: "fine" },
    { severity: "warning", text: "has a value cache of 3.0 GB, more than half of its memory limit" },
  ]);
});

test("it states the disk space that the member itself demands, and leaves a shortage to the member's warning", () => {
  const textAt = (capacity: string) =>
    diskSizeCondition(`keelson_disk_needed_bytes 2.3e+09\nkeelson_disk_capacity_bytes ${capacity}\n`)?.text;
  expect(textAt("9e+09")).toBe("needs 2.3 GB of disk space beside its WAL; it has 9.0 GB");
  expect([textAt("2e+09"), textAt("+Inf"), diskSizeCondition("")]).toEqual([undefined, undefined, undefined]);
});

testWith([LINUX], "it warns if a rewrite may not fit on the disk", () => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-sizing-"));
  const path = join(directory, "member/snap/db");
  const severities = () => rewriteConditions(directory).map(({ severity }) => severity);
  try {
    expect(severities()).toEqual([]);
    mkdirSync(join(directory, "member/snap"), { recursive: true });
    writeFileSync(path, "small");
    expect(severities()).toEqual(["fine"]);
    // The file is sparse, and takes no space.
    const { blocks, frsize } = statfsSync(directory);
    truncateSync(path, blocks * frsize + 1);
    expect(severities()).toEqual(["warning"]);
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test("it names the quota that etcd would need once the data takes more than three quarters", () => {
  const remedies = (used: number, size: number, tombstones = 0) =>
    etcdQuotaConditions(
      `etcd_server_quota_backend_bytes 1e+08\nkeelson_quota_used_bytes ${used}\netcd_mvcc_db_total_size_in_bytes ${size}\n` +
        `keelson_tombstone_bytes ${tombstones}\n`,
    ).map(({ remedy }) => /=(\d+)/.exec(remedy!)![1]);
  expect([remedies(70e6, 90e6), remedies(90e6, 105e6), remedies(60e6, 130e6)]).toEqual([[], ["120000000"], [
    "131000000",
  ]]);
  expect(remedies(50e6, 95e6, 40e6)).toEqual(["120000000"]);
  expect(etcdQuotaConditions("etcd_server_quota_backend_bytes 1\netcd_mvcc_db_total_size_in_bytes 2\n")).toEqual(
    [],
  );
});
