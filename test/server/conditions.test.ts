import { expect, test } from "bun:test";
import { condition, conditionOf, obstacleText, retentionCondition } from "../../src/base/conditions/condition.ts";
import { type ClusterMember, parseUrls } from "../../src/cluster/membership/mod.ts";
import { PeerStatistics } from "../../src/cluster/peer/mod.ts";
import type { Config } from "../../src/config/mod.ts";
import type { Member } from "../../src/member/mod.ts";
import { warnIfMoved } from "../../src/server/moved_member.ts";
import {
  awaitQuorum,
  doubtCondition,
  processConditions,
  publicConditions,
  recoverCommand,
} from "../../src/server/conditions.ts";
import { RecordingLog } from "../harness/recording_log.ts";
import { SimulatedClock } from "../harness/simulated_clock.ts";

const members: ClusterMember[] = ["a", "b", "c"].map((name, index) => ({
  id: BigInt(index + 1),
  name,
  peerUrls: [`http://10.0.0.${index + 1}:2380`],
  clientUrls: [],
  isLearner: false,
}));

test("a member says whom it waits for and why, now and then, and again when it loses its quorum", async () => {
  const [clock, log, peers] = [new SimulatedClock(), new RecordingLog(), new PeerStatistics()];
  const ready = Promise.withResolvers<void>();
  let [reason, loseLeader] = ["", (): void => {}];
  const onLeaderLost = (listener: () => void) => loseLeader = listener;
  const member = { id: 1n, members, onLeaderLost };
  const state = { clock, log, member, peers, isReady: false, expiries: [] };
  const waiting = awaitQuorum(state, ready.promise, () => reason = obstacleText(processConditions(state)));
  peers.of(2n).lastFailure = "connection refused";
  await clock.advance(1000);
  expect(reason).toBe(
    "waiting for a quorum: 1 of 3 members up, 2 needed; " +
      "missing: b at http://10.0.0.2:2380 (connection refused), c at http://10.0.0.3:2380",
  );
  expect(log.lines).toEqual([]);
  await clock.advance(40_000);
  expect(log.lines.map(({ message }) => message)).toEqual(Array(2).fill("waiting for a quorum before serving clients"));

  peers.of(3n).isActive = true;
  await clock.advance(1000);
  expect(reason).toBe("waiting for a leader, or catching up");
  ready.resolve();
  await waiting;
  loseLeader();
  expect([clock.timerCount, log.lines.length]).toEqual([0, 2]);
  peers.of(3n).isActive = false;
  loseLeader();
  expect(log.lines[2].fields["reason"]).toStartWith("1 of 3 members up");
});

test("an expired CA is a problem only if its bundle has no valid one, and it hides no other file", () => {
  const clock = new SimulatedClock();
  const days = (count: number) => clock.wallMs() + count * 86_400_000;
  const member = {
    id: 1n,
    members: [],
    onLeaderLost() {},
  };
  const state = {
    clock,
    log: new RecordingLog(),
    member,
    peers: new PeerStatistics(),
    isReady: true,
  };
  const codesWith = (lastNotAfterMs: number) => {
    const bundle = { file: "ca", notAfterMs: days(-2), lastNotAfterMs };
    const expiries = [{ file: "peer", notAfterMs: days(90) }, { file: "server", notAfterMs: days(5) }, bundle, bundle];
    return processConditions({ ...state, expiries }).map(({ severity, code }) => `${severity} ${code}`);
  };
  expect(codesWith(days(900))).toEqual(["warning CA_EXPIRED", "warning CERTIFICATE_EXPIRING"]);
  expect(codesWith(days(-1))).toEqual(["problem CERTIFICATE_EXPIRED", "warning CERTIFICATE_EXPIRING"]);
});

test.each([[60_000, true], [3_599_000, true], [3_600_000, false]])(
  "a backup retention of %d ms is a warning: %j",
  (retentionMs, isWarning) => {
    const member = { id: 1n, members: [], onLeaderLost: () => {} };
    const parts = { clock: new SimulatedClock(), log: new RecordingLog(), member, peers: new PeerStatistics() };
    const backup = { lagMs: 0, retentionWarning: retentionCondition(retentionMs) };
    const state = { ...parts, isReady: true, expiries: [], backup };
    expect(processConditions(state).map(({ code }) => code)).toEqual(isWarning ? ["BACKUP_RETENTION_SHORT"] : []);
  },
);

test.each(
  [["empty", "fine"], ["emptyEntry", "fine"], ["repeated", "fine"], ["unrecognized", "warning"]] as const,
)("the warning about a setting that is %s is %s after 72 hours", (slip, severity) => {
  const after = (hours: number) => doubtCondition({ setting: "--a", slip, isSensitive: true }, hours * 3_600_000);
  expect([after(71).severity, after(72).severity]).toEqual(["warning", severity]);
});

test("a late backup and each failing background task are conditions of the member", () => {
  const member = { id: 1n, members: [], onLeaderLost: () => {} };
  const parts = { clock: new SimulatedClock(), log: new RecordingLog(), member, peers: new PeerStatistics() };
  const codesAt = (lagMs: number, failing = {}) =>
    processConditions({ ...parts, isReady: true, expiries: [], backup: { lagMs }, failing })
      .map(({ code }) => code);
  expect(codesAt(299_000, { AUDIT_FAILING: false, LOG_FAILING: undefined })).toEqual([]);
  expect(codesAt(300_000, { AUDIT_FAILING: true })).toEqual(["BACKUP_LATE", "AUDIT_FAILING"]);
  const obstacle = condition("BACKUP_NOT_OWNED", { owner: "cluster aa" });
  expect(processConditions({ ...parts, isReady: true, expiries: [], backup: { lagMs: 0, obstacle } }))
    .toMatchObject([{ code: "BACKUP_NOT_OWNED", severity: "problem" }]);
  const spaceWarning = condition("BACKUP_LACKS_SPACE", { neededBytes: 2, freeBytes: 1 });
  const backup = { lagMs: 0, spaceWarning };
  expect(processConditions({ ...parts, isReady: true, expiries: [], backup })).toEqual([spaceWarning]);
});

test("with authentication, the pages without a login name no directory, backup or grant", () => {
  const recoverCommand = "keelson recover --data-dir /private --archive s3://private";
  const conditions = [
    conditionOf("STARTING"),
    condition("BELOW_FLOOR", { members: ["a"], ownRevision: 1, witness: "c", witnessRevision: 2, recoverCommand }),
    condition("QUORUM_AWAY", { members: ["b", "c"], neededCount: 2, voterCount: 3, recoverCommand }),
    condition("USERS_FILE_DOUBTFUL", { doubts: ["role private has an empty prefix"] }),
    condition("GRANTS_UNDECLARED", { grants: ["user private has role a"], commands: ["user revoke-role private a"] }),
  ];
  const shown = (isEnabled: boolean) =>
    publicConditions({ conditions, facade: { access: { isOpen: !isEnabled } } } as Member);
  expect(shown(false)).toEqual(conditions);
  expect(shown(true)).toMatchObject([
    {},
    { code: "BELOW_FLOOR", facts: { witness: "c" } },
    { code: "QUORUM_AWAY" },
    {},
    {},
  ]);
  expect(JSON.stringify(shown(true))).not.toContain("private");
});

test("a member whose peer URL has changed is told how to update it; another name for the same address is no change", async () => {
  const warnings = async (url: string, advertisesPeerUrls = true) => {
    const log = new RecordingLog();
    const network = { resolve: (host: string) => Promise.resolve([host === "a.example" ? "10.0.0.1" : host]) };
    const config = { initialAdvertisePeerUrls: parseUrls([url]), advertisesPeerUrls };
    await warnIfMoved(config, { id: 1n, members }, { clock: new SimulatedClock(), log, network });
    return log.lines.filter(({ level }) => level === "warn").map(({ fields }) => fields);
  };
  expect(await warnings("http://10.0.0.9:2380")).toMatchObject([{
    "recorded-peer-urls": ["http://10.0.0.1:2380"],
    "advice": expect.stringContaining("keelson member update 1 --peer-urls=http://10.0.0.9:2380"),
  }]);
  expect(await warnings("http://a.example:2380")).toEqual([]);
  expect(await warnings("http://localhost:2380", false)).toEqual([]);
});

test("the advice to recover names the member's WAL directory and backup", () => {
  const config = { dataDir: "/d", walDir: "/w", isWalDirDedicated: true, backup: { address: "s3://b" } } as Config;
  expect(recoverCommand(config)).toBe("keelson recover --data-dir /d --wal-dir /w --archive s3://b");
});
