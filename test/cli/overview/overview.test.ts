import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { type Condition, conditionOf } from "../../../src/base/conditions/condition.ts";
import { fromStatusErrors } from "../../../src/base/conditions/older_texts.ts";
import { CERTIFICATE_WARNING_DAYS, MEMORY_WARNING_RATIO, QUOTA_WARNING_RATIO } from "../../../src/base/thresholds.ts";
import {
  clockOffsetOf,
  type Finding,
  findingsOf,
  type Measurements,
  summaryOf,
} from "../../../src/cluster/membership/mod.ts";
import { withOverview } from "../../../src/cli/health/overview.ts";
import { reportJson } from "../../../src/cli/overview/report.ts";
import { descriptorCondition } from "../../../src/cli/health/machine.ts";
import { backupOf, latenciesOf } from "../../../src/cli/health/measure.ts";
import { screenOf, styleOf } from "../../../src/cli/overview/screen.ts";
import { type EndpointStatus, straysOf, type Survey, type SurveyedMember } from "../../../src/cli/overview/survey.ts";
import { OverviewResponse } from "../../../src/client/messages/mod.ts";
import type { Init } from "../../../src/client/messages/mod.ts";

/** A member named by a letter. Without `status`, it does not respond. */
function member(
  name: string,
  status?: Partial<EndpointStatus> & { errors?: string[] },
  isLearner = false,
): SurveyedMember {
  const id = BigInt(name.charCodeAt(0));
  const endpoint = `http://${name}:2379`;
  const conditions = fromStatusErrors(status?.errors ?? []);
  const response = status && {
    ...{ endpoint, clusterId: 0xabcn, memberId: id, revision: 7, leader: 97n, version: "3.7.1", tookMs: 1, conditions },
    ...{ commitIndex: 9, appliedIndex: 9, dataSize: 0, quotaSize: 0, ...status },
  };
  const connections = response && { connectedIds: Array.from("abcdefg", (peer) => BigInt(peer.charCodeAt(0))) };
  return {
    id,
    name,
    isLearner,
    endpoint,
    response,
    connections,
    problem: response ? "" : "refuses connections",
    conditions,
  };
}

function cluster(...members: SurveyedMember[]): Survey {
  return { members, clusterId: 0xabcn };
}

function told(survey: Survey): string[] {
  return findingsOf(survey).map(({ severity, about, text }: Finding) => `${severity} ${about}: ${text}`);
}

test("a cluster is not healthy while a member knows of damage", () => {
  const survey = cluster(
    member("a", {}),
    member("b", { errors: ["keelson: this member's data is damaged"] }),
    member("c", {}),
  );
  expect(summaryOf(survey)).toMatchObject({
    state: "unhealthy",
    hasConflict: false,
    text: "Unhealthy: damaged data on b, 3 of 3 members up",
  });
  expect(told(survey)).toEqual(["problem b: reports that this member's data is damaged"]);
});

test("a member that gives no status for lack of space needs space, not a restart", () => {
  const behind = { ...member("c"), conditions: [conditionOf("FALLING_BEHIND")] };
  const survey = cluster(member("a", {}), member("b", {}), behind);
  expect(summaryOf(survey).text).toBe("Unhealthy: no space on c, 2 of 3 members up");
  expect(findingsOf(survey).map(({ remedy }) => remedy)).toEqual([conditionOf("FALLING_BEHIND").remedy]);
});

test("a fork is a conflict, and no advice then deletes the data of the member that is down", () => {
  const survey = cluster(
    member("a", { errors: ["keelson: this member's log has forked from that of c"] }),
    member("b", {}),
    member("c"),
  );
  expect(summaryOf(survey)).toMatchObject({
    isServing: true,
    hasConflict: true,
    text: "Unhealthy: the logs of members have forked",
  });
  expect(findingsOf(survey).map(({ about, remedy }) => `${about}: ${remedy}`)).toEqual([
    expect.stringContaining("cluster: delete nothing"),
    expect.stringMatching(/^a: .*member remove.*recover.*--archive/),
    expect.stringContaining("c: keep its data directory"),
  ]);
});

test("a member that is not listed is a conflict only if it has another leader", () => {
  const listed = member("a", {});
  const problemsWith = (leader: bigint) =>
    straysOf([listed.response!, member("z", { leader }).response!], [{
      ID: listed.id,
      name: "a",
      peerURLs: [],
      clientURLs: [],
      isLearner: false,
    }]).map(({ problem }) => problem);
  expect(problemsWith(listed.id)).toEqual([]);
  expect(problemsWith(0n)).toEqual(["runs as member 7a, which this cluster does not list"]);
  expect(problemsWith(0x7an)).toEqual(["conflict: serves as member 7a, which this cluster does not list"]);
});

test("one sentence says how many members may fail", () => {
  const text = (...members: SurveyedMember[]) => summaryOf(cluster(...members)).text;
  expect(text(member("a", {}))).toBe("Healthy: single member, no fault tolerance");
  expect(text(member("a", {}), member("b", {}), member("c", {}))).toBe(
    "Healthy: 3 of 3 members up, tolerates 1 failure",
  );
  expect(text(member("a", {}), member("b", {}), member("c"))).toBe(
    "Degraded: 2 of 3 members up, no fault tolerance",
  );
  expect(text(member("a", { leader: 0n }), member("b"), member("c"))).toBe(
    "Quorum lost: 1 of 3 members up, 2 needed; missing: b, c",
  );
});

test("a cluster is not called healthy with an alarm, or on the word of a minority", () => {
  const [a, b, c] = [member("a", {}), member("b", {}), member("c", {})];
  expect(summaryOf(cluster(member("a", { errors: ["memberID:97 alarm:CORRUPT"] })))).toMatchObject({
    text: expect.stringMatching(/^Unhealthy: alarm CORRUPT/),
    failsPuts: true,
  });
  expect(summaryOf(cluster(a, member("b"), member("c"))).text).toStartWith("Unconfirmed");
  expect(summaryOf(cluster(a, b, member("c", { leader: 0n }))).text).toBe(
    "Degraded: 3 of 3 members up, no fault tolerance",
  );
  expect(summaryOf(cluster(a, b, c, member("d", {}), member("e", {}))).text).toEndWith("tolerates 2 failures");
});

test("two leaders, a second cluster or a stopped copy are a conflict, and no advice then deletes data", () => {
  const [a, b, c] = [member("a", {}), member("b", {}), member("c", {})];
  const conflicts: Survey[] = [
    cluster(a, member("b", { leader: 98n }), member("c")),
    cluster(a, b, { ...member("c"), conditions: [conditionOf("OTHER_CLUSTER")] }),
    cluster({ ...a, conditions: [conditionOf("COPIED")] }, b, c),
    { ...cluster(a), strays: [{ endpoint: "d:2379", problem: "", conditions: [conditionOf("OTHER_CLUSTER")] }] },
  ];
  for (const survey of conflicts) {
    expect(summaryOf(survey)).toMatchObject({ hasConflict: true, text: expect.stringMatching(/^Unhealthy: two /) });
    expect(findingsOf(survey).map(({ remedy }) => remedy).join()).not.toMatch(/member remove|empty|recover/);
  }
});

test("a cluster is not healthy while a learner or a named endpoint does not serve, unless that is a spare", () => {
  const a = member("a", {});
  const beside = (problem: string, conditions: Condition[] = []) =>
    summaryOf({ ...cluster(a), strays: [{ endpoint: "d:2379", problem, conditions }] }).text;
  expect(summaryOf(cluster(a, member("b", undefined, true))).text).toMatch(/^Degraded: .*; b does not serve$/);
  expect(beside("refuses connections")).toMatch(/^Degraded: .*; d:2379 does not serve$/);
  expect(beside("is a spare", [conditionOf("OPENING"), conditionOf("SPARE")])).toStartWith("Healthy");
});

test("a healthy cluster has no findings, and each ill has one with its remedy", () => {
  const healthy = [member("a", {}), member("b", {}), member("c", {})];
  expect(told(cluster(...healthy))).toEqual([]);
  const ill: Survey = {
    ...cluster(
      member("a", { commitIndex: 99_999, appliedIndex: 99_999, version: "3.6.0" }),
      member("b", { quotaSize: 1000, dataSize: 850, errors: ["memberID:98 alarm:NOSPACE "] }),
      member("c"),
      member("d", { appliedIndex: 99_990, tookMs: 900 }, true),
    ),
  };
  expect(told(ill)).toEqual([
    "warning b: is 99990 entries behind",
    "warning b: uses 85 % of its quota of 1.0 kB",
    "problem c: refuses connections",
    "warning d: takes 900ms to respond",
    "warning d: is a learner that has caught up",
    "problem b: has raised the alarm NOSPACE",
    "warning versions: differ: 3.6.0, 3.7.1",
  ]);
  // The alarm has the remedy for the quota.
  expect(findingsOf(ill).filter(({ remedy }) => remedy === undefined)).toMatchObject([{ code: "QUOTA_LOW" }]);
  expect(told(cluster(member("a", {}), member("b", {})))).toEqual([
    "warning cluster: has 2 voters, which tolerate no more failures than 1",
  ]);
});

test("once the quota has free space, the alarm's remedy is only to disarm it", () => {
  const remedy = (sizes: Partial<EndpointStatus>) =>
    findingsOf(cluster(member("a", { ...sizes, errors: ["memberID:97 alarm:NOSPACE"] }))).at(-1)!.remedy;
  expect(remedy({ quotaSize: 1000, dataSize: 100 }))
    .toBe("the quota has free space, so run `alarm disarm`, on etcd after `defrag`. If it returns, free more");
  expect(remedy({ quotaSize: 1000, dataSize: 850 })).toContain("`compaction 7`");
  expect(remedy({ quotaSize: 0, dataSize: 100, keelsonVersion: null })).toContain("`compaction 7`");
});

test("a member that has just found its leader has no problem, and one that starts is catching up", () => {
  const withC = (one: Condition) =>
    cluster(member("a", {}), member("b", {}), { ...member("c", {}), conditions: [one] });
  const elected = withC(conditionOf("NO_LEADER"));
  expect([summaryOf(elected).text, told(elected)]).toEqual(["Healthy: 3 of 3 members up, tolerates 1 failure", []]);
  expect(summaryOf(withC(conditionOf("STARTING"))).text)
    .toBe("Degraded: 3 of 3 members up, no fault tolerance; c is catching up");
});

test("a deleted backup is named in the line on the backup, and the verdict is not green", () => {
  const survey = cluster({ ...member("a", {}), conditions: [conditionOf("BACKUP_VANISHED")] });
  const screen = screenOf(survey, { ...styleOf(false), bad: (text) => `[${text}]` });
  expect(screen).toStartWith("[Degraded: ");
  expect(screen).toContain("Backup: earlier states were deleted; now ");
});

test("a lost majority is told of `recover`, and not of changes that need a leader", () => {
  const remedies = findingsOf(cluster(member("a", { leader: 0n }), member("b"), member("c"))).map(({ remedy }) =>
    remedy
  );
  expect(remedies).toEqual([
    "restart or reconnect the members; if they are lost for good, run `keelson recover` on a survivor, " +
    "with `--archive URL` if there is a backup",
    "check its log and restart it",
    "check its log and restart it",
  ]);
});

test("a member that is cut off, and so cannot check a login, is not to be restarted or replaced", () => {
  const cutOff = { ...member("c"), problem: "has no leader", conditions: [conditionOf("NO_LEADER")] };
  expect(findingsOf(cluster(member("a", {}), member("b", {}), cutOff))).toMatchObject([
    { code: "NO_LEADER", remedy: "check its connection to its peers" },
  ]);
});

test("the screen fits 80 columns and shows who leads and who is down", () => {
  const screen = screenOf(cluster(member("a", {}), member("b", {}), member("c")), styleOf(false));
  expect(screen).toMatch(/o +a +leader/);
  expect(screen).toMatch(/x +c +down/);
  expect(screen.split("\n").filter((line) => line.length > 80)).toEqual([]);
});

test("clocks, certificates, open files and disks are judged", () => {
  const judged = (measured: Measurements) => told(cluster({ ...member("a", {}), measured }));
  expect(judged({ clockOffsetMs: clockOffsetOf(10_000, 1000, 10_400, 10_500) })).toEqual([]);
  expect(judged({ clockOffsetMs: clockOffsetOf(70_000, 1000, 10_400, 10_500) })).toEqual([
    "warning a: has a clock offset of 1m0s",
  ]);
  expect(judged({ clockOffsetMs: clockOffsetOf(1000, 1000, 100_000, 100_100) })).toEqual([
    "warning a: has a clock offset of 1m38s",
  ]);
  expect([30, 29, -0.1].flatMap((days) => judged({ certificateRemainingMs: days * 86_400_000 }))).toEqual([
    "fine a: has a certificate that expires in 30 days",
    "warning a: has a certificate that expires in 29 days",
    "problem a: has an expired certificate",
  ]);
  expect([descriptorCondition(1024).severity, descriptorCondition(65_536).severity]).toEqual(["warning", "fine"]);
  const page = [
    'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.008"} 50',
    'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.032"} 99',
    'etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 100',
    'etcd_network_peer_round_trip_time_seconds_bucket{To="62",le="0.0512"} 1',
    'etcd_network_peer_round_trip_time_seconds_bucket{To="62",le="0.4096"} 10',
    'etcd_network_peer_round_trip_time_seconds_bucket{To="62",le="+Inf"} 10',
  ].join("\n");
  // Its peer has been removed.
  expect(judged(latenciesOf(page))).toHaveLength(1);
  expect(told(cluster({ ...member("a", {}), measured: latenciesOf(page) }, member("b", {}), member("c", {})))).toEqual([
    "warning a: has a p99 WAL fsync latency of 32ms",
    "warning a: has a p99 round-trip time of 405.6ms to b",
  ]);
});

test("the alerts warn when `doctor` and the console do", () => {
  const alerts = readFileSync("deploy/alerts.yml", "utf8");
  const thresholdOf = (alert: string) =>
    Number(new RegExp(`alert: ${alert}\\n.*? [<>] ([\\d.]+)\\n`, "s").exec(alerts)![1]);
  expect(thresholdOf("KeelsonCertificateExpires")).toBe(CERTIFICATE_WARNING_DAYS);
  expect(thresholdOf("KeelsonMemoryFilling")).toBe(MEMORY_WARNING_RATIO);
  expect(thresholdOf("etcdDatabaseQuotaFilling")).toBe(QUOTA_WARNING_RATIO);
});

test("a backup that is late, or has nothing to restore, is a finding", () => {
  const measured = (lag: number, restorable: number) =>
    backupOf(`keelson_backup_lag_seconds ${lag}\nkeelson_backup_restorable_timestamp_seconds ${restorable}\n`);
  const standby = ["b", "c"].map((name) => ({ ...member(name, {}), measured: measured(0, 0) }));
  const judged = (lag: number, restorable: number) =>
    told(cluster({ ...member("a", {}), measured: measured(lag, restorable) }, ...standby));
  expect(judged(1, 1.7e9)).toEqual([]);
  expect(judged(0, 0)).toEqual(["warning backup: has an unknown state, since no archiver has reported on it yet"]);
  const unrestorable = (more: object) =>
    told(cluster({ ...member("a", {}), measured: { backup: { lagMs: 0, isRestorable: false, ...more } } }, ...standby));
  expect(unrestorable({ isEmpty: true })).toEqual(["warning backup: has nothing to restore yet"]);
  expect(unrestorable({ isFailing: true })).toEqual([expect.stringMatching(/unknown state.*has failed on a$/)]);
  expect(judged(3600, 1.7e9)).toEqual(["problem backup: is 1h0m0s behind in archiving writes"]);
  expect(backupOf("")).toEqual({});
});

test("members whose backup directories have different IDs are a finding", () => {
  const judged = (...ids: string[]) =>
    told(cluster(...ids.map((directoryId, i) => ({
      ...member("abc"[i], {}),
      measured: { backup: { lagMs: 0, isRestorable: true, directoryId } },
    }))));
  expect(judged("x", "x", "")).toEqual([]);
  expect(judged("x", "y", "x")).toEqual([expect.stringMatching(/^problem .*not share \(one for a and c, one for b\)/)]);
});

test("an empty backup gets the advice for the member's disk if that has no space for a base", () => {
  const measured = { backup: { lagMs: 0, isRestorable: false } };
  const remedies = (...conditions: Condition[]) =>
    findingsOf(cluster({ ...member("a", {}), measured, conditions })).map(({ remedy }) => remedy);
  const enlarge = expect.stringMatching(/volume of the data directory, enlarge it/);
  expect(remedies()).toEqual([expect.stringContaining("--backup-to")]);
  expect(remedies(conditionOf("BACKUP_LACKS_SPACE", { neededBytes: 2e8, freeBytes: 1e8 }))).toEqual([enlarge, enlarge]);
});

test("a late backup is reported once, whether or not the member's metrics can be read", () => {
  const late = { ...member("a", {}), conditions: [conditionOf("BACKUP_LATE", { lagMs: 360_000 })] };
  const measured = { backup: { lagMs: 360_000, isRestorable: true } };
  expect(told(cluster(late))).toEqual(["problem a: is 6m0s behind in archiving writes"]);
  expect(told(cluster({ ...late, measured }))).toEqual(["problem backup: is 6m0s behind in archiving writes"]);
  expect(summaryOf(cluster(late)).state).toBe("degraded");
});

test("releases of Keelson differ although they claim the same version of etcd", () => {
  const judged = (...versions: (string | null | undefined)[]) =>
    told(cluster(...versions.map((keelsonVersion, n) => member("abc"[n], { keelsonVersion }))));
  expect(judged("0.8.0", "0.7.0", "0.8.0")).toEqual(["warning versions: differ: 0.7.0, 0.8.0"]);
  expect(judged("0.8.0", undefined, null)).toEqual(["fine migration: 1 of 3 members migrated; still on etcd: c"]);
});

test("a backup is not called empty while the member that stored it may be down", () => {
  const measured = { backup: { lagMs: 0, isRestorable: false } };
  expect(told(cluster({ ...member("a", {}), measured }, member("b"), member("c"))))
    .toContain("warning backup: has an unknown state, since its archiver may be on a member that is down");
});

test("status does not advise `member remove` where an autopilot replaces members", () => {
  const seen = cluster(member("a", {}), member("b", {}), member("c"));
  const overview = OverviewResponse.decode(
    OverviewResponse.encode({ members: [{ member_id: 97n, is_keelson: true, autopilot: {} }] }),
  );
  expect(findingsOf(seen)[0].remedy).toContain("member remove");
  expect(findingsOf(withOverview(seen, overview))[0].remedy).toContain("rejoins by itself");
});

test("status advises an odd size instead of a change by hand where an autopilot keeps the size", () => {
  const seen = cluster(member("a", {}), member("b", {}));
  const overview = OverviewResponse.decode(
    OverviewResponse.encode({ members: [{ member_id: 97n, is_keelson: true, autopilot: {} }] }),
  );
  const remedies = [seen, withOverview(seen, overview)]
    .map((one) => findingsOf(one).find(({ code }) => code === "EVEN_VOTERS")?.remedy);
  expect(remedies).toEqual(["add or remove a member", expect.stringContaining("odd cluster size")]);
});

test("status shows the autopilot's actions and refusals, and nothing of it where there is none", () => {
  const seen = cluster(member("a", {}));
  const overviewOf = (init: Init<OverviewResponse>) => OverviewResponse.decode(OverviewResponse.encode(init));
  expect(withOverview(seen, overviewOf({ members: [{ member_id: 97n }] }))).toEqual(seen);
  const conditions = JSON.stringify([conditionOf("UNPLACED", { error: "waiting for b" })]);
  const piloted = withOverview(
    seen,
    overviewOf({
      members: [{ member_id: 97n, is_keelson: true, autopilot: {}, conditions }],
      autopilot_events: [{ time_ms: 2000n, text: "a: waiting for b", severity: 2 }, {
        time_ms: 1000n,
        text: "a: removed c",
      }],
    }),
  );
  expect(told(piloted)).toEqual(["warning a: autopilot: waiting for b"]);
  expect(screenOf(piloted, styleOf(false))).toEndWith(
    "AUTOPILOT\n1970-01-01T00:00:01Z  a: removed c\n1970-01-01T00:00:02Z  a: waiting for b\n",
  );
  expect(JSON.parse(reportJson(piloted)).autopilot[0]).toEqual({
    time: "1970-01-01T00:00:02.000Z",
    text: "a: waiting for b",
    isRefusal: true,
  });
});
