import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { conditionOf } from "../../../src/base/conditions/condition.ts";
import {
  backupCondition,
  compactionCondition,
  hotKeyCondition,
  mainThreadCondition,
} from "../../../src/cli/health/checklist.ts";
import { backupOf } from "../../../src/cli/health/measure.ts";
import { screenOf, styleOf, type Survey } from "../../../src/cli/overview/mod.ts";
import { findingsOf } from "../../../src/cluster/membership/mod.ts";

function surveyOf(versions: (string | null)[], rest: object = {}, conditions: object[] = []) {
  const members = versions.map((keelsonVersion, i) => ({
    id: BigInt(i + 1),
    name: `m${i + 1}`,
    isLearner: false,
    problem: "",
    conditions,
    response: {
      ...{ leader: 1n, commitIndex: 9, appliedIndex: 9, revision: 40 + i, tookMs: 1 },
      ...{ version: "3.7.5", keelsonVersion, dataSize: 1, quotaSize: 100 },
    },
  }));
  return { members, clusterId: 1n, ...rest } as never;
}
const screen = (...parts: Parameters<typeof surveyOf>) => screenOf(surveyOf(...parts), styleOf(false));
const THREE = ["0.11.0", "0.11.0", "0.11.0"];

test("status has one line on the backup in every state", () => {
  const backup = { restorable_ms: 1.8e12, lag_ms: 2500, verified_ms: 0 };
  const stored = Object.fromEntries(Object.entries(backup).map(([name, ms]) => [name, BigInt(ms)]));
  expect(screen(THREE, { backup: stored })).toMatch(
    /^Backup: restorable up to 2027-\S+.*, 2s behind, no verification recorded$/m,
  );
  expect(screen(THREE, { backup: "none" })).toContain("Backup: none;");
  expect(screen(THREE)).toContain("Backup: unknown");
  const unread = { ...stored, restorable_ms: 0n };
  expect(screen(THREE, { backup: unread })).toContain("Backup: unknown");
  expect(screen(THREE, { backup: { ...unread, is_empty: true } })).toContain("Backup: nothing to restore yet");
  expect(screen(THREE, { backup: { ...unread, is_foreign: true } })).toContain("Backup: not stored, since another");
});

test.each([
  ["lag_seconds 2, failing 0", [], "BACKUP_RESTORABLE"],
  ["lag_seconds 12, failing 1", [], "BACKUP_FAILING"],
  ["lag_seconds 320, failing 1", [], "BACKUP_LATE"],
  ["lag_seconds 2, failing 0", [conditionOf("BACKUP_UPKEEP_FAILING")], "BACKUP_UPKEEP_FAILING"],
  ["lag_seconds 2", [], "BACKUP_UNCHECKED"],
  ["", [], "BACKUP_UNCHECKED"],
])("doctor has one verdict on a backup with the metrics %j (case %#)", (metrics, conditions, code) => {
  const page = ["restorable_timestamp_seconds 1", ...metrics.split(", ")].map((line) => `keelson_backup_${line}\n`);
  const backup = { restorable_ms: 1000n, lag_ms: 0n, verified_ms: 0n };
  const seen: Survey = surveyOf(["0.11.0"], { backup }, conditions);
  const survey = { ...seen, members: [{ ...seen.members[0], measured: backupOf(page.join("")) }] };
  const findings = findingsOf(survey);
  expect([...findings, backupCondition(survey, findings)].flatMap((one) => one?.code ?? [])).toEqual([code as never]);
});

test("status counts the members of a migration", () => {
  expect(screen(["0.11.0", null, null])).toContain("1 of 3 members migrated; still on etcd: m2, m3");
  for (const versions of [THREE, [null, null, null]]) expect(screen(versions)).not.toContain("migrated");
});

test("the remedy for a full quota is printed once, with the newest revision", () => {
  const low = conditionOf("QUOTA_LOW", { percent: 99, quotaBytes: 100 });
  const alarms = ["1", "2"].map((memberId) => conditionOf("ALARM_NOSPACE", { memberId }));
  for (const conditions of [[low], [low, ...alarms]]) {
    expect(screen(THREE, {}, conditions).match(/`compaction[^`]*`/g)).toEqual(["`compaction 42`"]);
  }
});

test("a member that is short of disk space gets one remedy, which is not more memory", () => {
  const facts = { availableBytes: 2e7, neededBytes: 4e7, freeBytes: 0 };
  const full = [conditionOf("DISK_LOW", facts), conditionOf("MEMBER_FULL")];
  for (const conditions of [[conditionOf("FALLING_BEHIND", facts)], full]) {
    const remedies = screen(["0.11.0"], {}, conditions).match(/^ {9}.*/gm);
    expect(remedies).toEqual([expect.stringContaining("remove other files")]);
    expect(remedies![0]).not.toContain("memory");
  }
});

test.each([
  ["keelson_quota_auto_compaction 1", "COMPACTED_BY_MEMBERS"],
  ["keelson_quota_auto_compaction 0", "COMPACTION_ABSENT"],
  ["", undefined],
])("doctor judges the compaction by the metrics %j", (page, code) => {
  expect(compactionCondition(surveyOf(THREE), ["", page, ""], { compactRevision: 0 })?.code).toBe(code as never);
});

test.each([
  [{ compactRevision: 30, agedRevision: 10, compactorRevision: 35 }, "COMPACTED_BY_KUBERNETES"],
  [{ compactRevision: 30, agedRevision: 30, compactorRevision: 35 }, "COMPACTION_OVERDUE"],
  [{ compactRevision: 30, agedRevision: 10, compactorRevision: 5 }, "COMPACTION_UNCONFIRMED"],
  [{ compactRevision: 30, agedRevision: 0, compactorRevision: 0 }, "COMPACTION_UNCONFIRMED"],
  [{ compactRevision: 30, compactorRevision: 35 }, "COMPACTION_UNCONFIRMED"],
  [{ compactRevision: 0, agedRevision: 0, compactorRevision: 35 }, "COMPACTION_ABSENT"],
  [{}, "COMPACTION_UNCONFIRMED"],
])("doctor judges the history %j, whatever the gauge of the last compaction says", (history, code) => {
  const page = `etcd_debugging_mvcc_db_compaction_last ${Math.floor(Date.now() / 1000)}`;
  expect(compactionCondition(surveyOf(THREE), [page, page, page], history)?.code).toBe(code as never);
});

test.each([
  [[1, 1, 1], "COMPACTED_BY_MEMBERS"],
  [[0, 0, 1], "RETENTION_PARTIAL"],
  [[1, 1, 0], "RETENTION_PARTIAL"],
  [[undefined, 1, 1], "COMPACTION_ABSENT"],
  [[0, 0, 0], "COMPACTION_ABSENT"],
])("doctor judges the retentions %j, of which only the first, the leader's, has an effect", (retentions, code) => {
  const pages = retentions.map((one) => one === undefined ? "etcd" : `keelson_retention_auto_compaction ${one}`);
  expect(compactionCondition(surveyOf(THREE), pages, { compactRevision: 0 })?.code).toBe(code as never);
});

test.each([
  [10.3, 0, "MAIN_THREAD_FREE"],
  [10.9, 0, "MAIN_THREAD_SHARED"],
  [10.9, 0.01, "MAIN_THREAD_SHARED"],
  [10.9, 0.9, "MAIN_THREAD_UNAIDED"],
  [0.1, 0, undefined],
])("doctor says whether more cores would help, at %d s of CPU time after 10", (seconds, relayedShare, code) => {
  const sample = (seconds: number, atMs: number) => ({
    page: `keelson_main_thread_cpu_seconds_total ${seconds}\nprocess_start_time_seconds 0\n` +
      `grpc_server_started_total{grpc_method="Put"} ${atMs}\nkeelson_front_calls_total{front="0"} ${
        relayedShare * atMs
      }\n`,
    atMs,
  });
  expect(mainThreadCondition(sample(10, 99_000), sample(seconds, 100_000))?.code).toBe(code as never);
});

test.each([
  [0.3, 0.48, "MAIN_THREAD_STARVED"],
  [0.1, 0.3, "MAIN_THREAD_STARVED"],
  [0.6, 0.15, "MAIN_THREAD_STARVED"],
  [0.1, 0.15, "MAIN_THREAD_FREE"],
  [0.9, 0.02, "MAIN_THREAD_SHARED"],
])("doctor judges a main thread that runs for %d s of a second, and waits for %d s", (run, wait, code) => {
  const sample = (run: number, wait: number, atMs: number) => ({
    page: `keelson_main_thread_cpu_seconds_total ${run}\nkeelson_main_thread_wait_seconds_total ${wait}\n` +
      "process_start_time_seconds 0",
    atMs,
  });
  expect(mainThreadCondition(sample(10, 50, 99_000), sample(10 + run, 50 + wait, 100_000))?.code).toBe(code as never);
});

test.each([
  [{ main: 0.9, front: 0.3, log: 0.4 }, "MAIN_THREAD_FULL", undefined],
  [{ main: 0.3, front: 0.95, log: 0.1 }, "OTHER_THREAD_FULL", "front 1"],
  [{ main: 0.8, front: 0.75, log: 0.95 }, "OTHER_THREAD_FULL", "stage log"],
  [{ main: 0.3, front: 0.6, log: 0.1 }, "MAIN_THREAD_FREE", undefined],
])("doctor names the thread that is the limit among %j", (busy, code, thread) => {
  const sample = (seconds: number) => ({
    page: [
      `keelson_main_thread_cpu_seconds_total ${seconds * busy.main}`,
      "process_start_time_seconds 0",
      `keelson_front_calls_total{front="1"} ${seconds}`,
      'keelson_front_cpu_seconds_total{front="0"} 1',
      `keelson_front_cpu_seconds_total{front="1"} ${seconds * busy.front}`,
      `keelson_stage_cpu_seconds_total{stage="log"} ${seconds * busy.log}`,
    ].join("\n"),
    atMs: seconds * 1000,
  });
  const found = mainThreadCondition(sample(99), sample(100))!;
  expect([found.code, (found.facts as { thread?: string }).thread]).toEqual([code, thread]);
});

test("status says how far back the history reaches, if it knows", () => {
  expect(screen(THREE, { compactRevision: 7, historyAgeMs: 311_200 })).toContain(
    "History: reaches back 5m12s, to revision 7\n",
  );
  expect(screen(THREE, { compactRevision: 7 })).toContain("History: reaches back to revision 7\n");
  expect(screen(THREE, { compactRevision: 0 })).toContain("History: complete");
  expect(screen(THREE)).not.toContain("History");
});

test.each(
  [
    ["COMPACTED_BY_MEMBERS", 9e6, 1e7, "reaches back only 8s, and the key hot takes 90 % of it"],
    ["COMPACTED_BY_MEMBERS", 4e6, 1e7, undefined],
    ["COMPACTED_BY_MEMBERS", 100, 100, undefined],
    ["COMPACTED_BY_KUBERNETES", 9e6, 1e7, undefined],
  ] as const,
)("with %s, doctor judges a key with %d of a short history's %d bytes", (code, size, total, text) => {
  const key = { name: utf8("hot"), history_size: BigInt(size) };
  const shortHistory = { key, total: { history_size: BigInt(total) } } as never;
  const found = hotKeyCondition(surveyOf(THREE, { historyAgeMs: 7500 }), [pageWithUsed(1e7)], conditionOf(code), {
    shortHistory,
  });
  expect(found?.text.split(", so")[0]).toBe(text as string);
});

function pageWithUsed(size: number): string {
  return `\netcd_server_quota_backend_bytes 16000000\nkeelson_quota_used_bytes ${size}\n`;
}

test.each([[7500, 1e7, "HISTORY_UNCHECKED"], [7500, 1e6, undefined], [60_000, 1e7, undefined]])(
  "an unread history of %d ms in a store of %d bytes gives %s",
  (historyAgeMs, size, code) => {
    const compaction = conditionOf("COMPACTED_BY_MEMBERS");
    const found = hotKeyCondition(surveyOf(THREE, { historyAgeMs }), [pageWithUsed(size)], compaction, {});
    expect<string | undefined>(found?.code).toBe(code);
  },
);
