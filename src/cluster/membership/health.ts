/**
 * What the state of its members means for a cluster: in a sentence, and finding by finding with what to do. The console
 * shows these, and `keelson status` and `doctor` print them.
 */
import { formatDuration } from "../../base/text/duration.ts";
import { BACKUP_LAG_WARNING_MS } from "../../base/limits.ts";
import { formatSize } from "../../base/text/size.ts";
import { CERTIFICATE_WARNING_DAYS, daysUntil, FSYNC_WARNING_MS, QUOTA_WARNING_RATIO } from "../../base/thresholds.ts";
import { CAPACITY_TEXTS, capacityTextOf } from "../../base/capacity_texts.ts";
import { IN_QUARANTINE } from "../../base/quarantine_text.ts";
import { quorumOf } from "./strict_check.ts";

export interface Finding {
  /** "problem": something does not work; "warning": it may soon; "fine": it was looked at. */
  readonly severity: "problem" | "warning" | "fine";
  /** A member's name, or "cluster", "versions" and the like. */
  readonly about: string;
  readonly text: string;
  readonly remedy?: string;
}

/** What a member says of itself. */
export interface MemberHealth {
  readonly id: bigint;
  /** Empty: it has never been started. */
  readonly name: string;
  readonly isLearner: boolean;
  /** Undefined: it does not respond, for the reason in `problem`. */
  readonly response: {
    /** 0n: it sees none. */
    readonly leader: bigint;
    readonly commitIndex: number;
    readonly appliedIndex: number;
    readonly version: string;
    /** Bytes; a quota of 0: not known, or no limit. */
    readonly dataSize: number;
    readonly quotaSize: number;
    /** Its data is known to be damaged, or to differ from that of the others. */
    readonly isDamaged?: boolean;
    /** As in its Status response. Only those about its capacity and about forks are judged. */
    readonly errors?: readonly string[];
    /** How long the response took. */
    readonly tookMs: number;
  } | undefined;
  readonly problem: string;
  readonly measured?: Measurements;
}

/** What a member's status does not tell. What is missing was not measured, and is not judged. */
export interface Measurements {
  readonly fsyncP99Ms?: number;
  readonly peerRoundTrips?: readonly { readonly id: bigint; readonly p99Ms: number }[];
  /** The least by which its clock differs from the observer's. */
  readonly clockOffsetMs?: number;
  /** Until its certificate expires; negative once it has. */
  readonly certificateRemainingMs?: number;
  /** Only with --backup-to. In a cluster, one member stores the backup and the others report nothing restorable. */
  readonly backup?: { readonly lagMs: number; readonly isRestorable: boolean };
  /** "unsupported": the member is etcd, or a release of Keelson without namespaces. */
  readonly namespaces?:
    | {
      readonly count: number;
      readonly ignoredCount: number;
      readonly committedRatio?: number;
      /** Its release does not know all limits that a definition has, or may have. */
      readonly lacksLimits?: boolean;
    }
    | "unsupported";
  /** Only with --cluster-peers: what its autopilot refuses to do at present, and why. */
  readonly autopilotRefusal?: string;
  /** It runs with --cluster-peers. */
  readonly hasAutopilot?: boolean;
  /** Its --auth-users-file, or a part of it, cannot be applied. */
  readonly isUsersFileFailing?: boolean;
}

export interface ClusterHealth {
  readonly members: readonly MemberHealth[];
  /** By etcd's names: "NOSPACE", "CORRUPT". */
  readonly alarms: readonly { readonly memberId: bigint; readonly name: string }[];
  /** Endpoints that the user has named, and at which no member of this cluster responds. */
  readonly strays?: readonly { readonly endpoint: string; readonly problem: string }[];
}

export interface Summary {
  readonly text: string;
  /** It has a leader. */
  readonly isServing: boolean;
  /** There are two clusters, two leaders, or two disks with one identity. */
  readonly hasConflict: boolean;
}

/** From here on a member is behind, and slow to respond. */
const ENTRIES_BEHIND_MAX = 5000;
const RESPONSE_MS_MAX = 250;
/** A tenth of the default election timeout. */
const ROUND_TRIP_MS_MAX = 100;
/** HTTP responses tell the time to the second. */
const CLOCK_OFFSET_MS_MAX = 2000;

/** Among the errors in the Status response of a member with known damage. */
export const DAMAGED_STATUS_TEXT = "keelson: this member's data is damaged";
/** Begins the error about a peer that has committed other entries. */
export const FORKED_STATUS_TEXT = "keelson: this member's log has forked";

/** Marks a reason of the autopilot that is about data which cannot serve together: a held, forked or copied disk. */
export const CONFLICT_PREFIX = "conflict: ";

/** Ends the reason of an empty member that waits although nothing is wrong. */
export const SPARE_TEXT = "this member is a spare";

const CONFLICT_REMEDY = "delete nothing; run `status` against each member, and decide which data to keep";
/** Without the backup, `recover` would lose the writes that only the backup has. */
const RECOVER_ADVICE = "run `keelson recover` on a survivor, with `--archive URL` if there is a backup";
const FORK_REMEDY =
  "to keep the side with a quorum, `member remove` the other, and add it again with an empty data directory; " +
  "to keep the other, stop all members, and run `keelson recover` on it, with `--archive URL` if there is a backup";

const ALARM_REMEDIES: Readonly<Record<string, string>> = {
  NOSPACE: "delete keys, run `compaction` (on etcd also `defrag`), then `alarm disarm`",
  CORRUPT:
    "compare `endpoint hashkv --cluster`, keep a copy of the data that differs, replace its member, then `alarm disarm`",
};
export const SLOW_DISK_REMEDY = "use a dedicated SSD, and check for other processes that load this disk";

export function lostQuorumText(upCount: number, voterCount: number, missing: readonly string[]): string {
  const counts = `${upCount} of ${voterCount} members up, ${quorumOf(voterCount)} needed`;
  return `quorum lost: ${counts}; missing: ${missing.join(", ")}`;
}

function nameOf({ id, name }: MemberHealth): string {
  return name || id.toString(16);
}

/** One sentence about the whole cluster. */
export function summaryOf(cluster: ClusterHealth): Summary {
  const { members, strays = [] } = cluster;
  const { text, isServing } = countMembers(cluster);
  const leaders = members.filter(({ id, response }) => response?.leader === id).map(nameOf);
  const reasons = [...members, ...strays].map(({ problem }) => problem)
    .concat(members.map(({ measured }) => measured?.autopilotRefusal ?? ""));
  if (leaders.length > 1) {
    return { isServing, hasConflict: true, text: `Unhealthy: two leaders, ${leaders.join(" and ")}` };
  }
  const hasFork = members.some(({ response }) =>
    response?.errors?.some((error) => error.startsWith(FORKED_STATUS_TEXT))
  );
  if (hasFork || reasons.some((reason) => reason.includes(CONFLICT_PREFIX))) {
    const what = hasFork
      ? "the logs of members have forked"
      : "two clusters, or two copies of a member, are in conflict";
    return { isServing, hasConflict: true, text: isServing ? `Unhealthy: ${what}` : `${text}; ${what}` };
  }
  const idle = [
    ...members.filter(({ isLearner, response, name }) => isLearner && name !== "" && response === undefined).map(
      nameOf,
    ),
    ...strays.filter(({ problem }) => !problem.endsWith(SPARE_TEXT)).map(({ endpoint }) => endpoint),
  ];
  if (idle.length === 0 || !text.startsWith("Healthy")) return { isServing, hasConflict: false, text };
  return {
    isServing,
    hasConflict: false,
    text: `${text.replace("Healthy", "Degraded")}; ${idle.join(", ")} does not serve`,
  };
}

/** Whether any member refuses puts for its quota, its disk or its memory. */
export function refusesPuts({ members, alarms }: ClusterHealth): boolean {
  return alarms.some(({ name }) => name === "NOSPACE") || members.some((member) => causesOf(member).length > 0);
}

function causesOf(member: MemberHealth): string[] {
  if (waitsForSpace(member)) return [CAPACITY_TEXTS.behind.cause];
  return member.response?.errors?.flatMap((error) => capacityTextOf(error)?.cause ?? []) ?? [];
}

/** A member that is behind gives no status after a restart, or if that needs a login. Only its readiness report says why. */
function waitsForSpace({ problem }: MemberHealth): boolean {
  return problem.endsWith(CAPACITY_TEXTS.behind.text);
}

function countMembers({ members, alarms }: ClusterHealth): Omit<Summary, "hasConflict"> {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const down = voters.filter(({ response }) => response === undefined);
  const upCount = voters.length - down.length;
  const spare = upCount - quorumOf(voters.length);
  const counts = `${upCount} of ${voters.length} members up`;
  const followCount = voters.filter(({ response }) => response !== undefined && response.leader !== 0n).length;
  if (followCount === 0) {
    const text = spare < 0
      ? lostQuorumText(upCount, voters.length, down.map(nameOf)).replace("q", "Q")
      : `No leader: ${counts}, but they have not elected one`;
    return { isServing: false, text };
  }
  // The others may be unreachable only from here, or the leader may be about to step down.
  if (spare < 0) return { isServing: true, text: `Unconfirmed: a leader is reported, but only ${counts}` };
  if (alarms.length > 0) return { isServing: true, text: `Unhealthy: alarm ${alarms[0].name} is raised, ${counts}` };
  const damaged = members.filter(({ response }) => response?.isDamaged).map(nameOf);
  if (damaged.length > 0) {
    return { isServing: true, text: `Unhealthy: damaged data on ${damaged.join(", ")}, ${counts}` };
  }
  const causes = members.flatMap((member) =>
    causesOf(member).slice(0, 1).map((cause) => `${cause} on ${nameOf(member)}`)
  );
  if (causes.length > 0) return { isServing: true, text: `Unhealthy: ${causes.join(", ")}, ${counts}` };
  if (voters.length === 1) return { isServing: true, text: "Healthy: single member, no fault tolerance" };
  const left = followCount - quorumOf(voters.length);
  const tolerance = left <= 0 ? "no fault tolerance" : `tolerates ${left} failure${left === 1 ? "" : "s"}`;
  return {
    isServing: true,
    text: `${followCount === voters.length ? "Healthy" : "Degraded"}: ${counts}, ${tolerance}`,
  };
}

export function findingsOf(cluster: ClusterHealth): Finding[] {
  const { members, alarms, strays = [] } = cluster;
  const summary = summaryOf(cluster);
  const { text, isServing, hasConflict } = summary;
  const findings: Finding[] = [];
  const find = (severity: Finding["severity"], about: string, text: string, remedy?: string) =>
    void findings.push({ severity, about, text, remedy });
  if (hasConflict) find("problem", "cluster", text, CONFLICT_REMEDY);
  else if (!isServing) {
    find(
      "problem",
      "cluster",
      text,
      `restart or reconnect the members; if they are lost for good, ${RECOVER_ADVICE}`,
    );
  }
  const nameById = (id: bigint) => members.find((member) => member.id === id)?.name || id.toString(16);
  const newest = Math.max(0, ...members.map(({ response }) => response?.commitIndex ?? 0));
  const hasAutopilot = members.some(({ measured }) => measured?.hasAutopilot);
  for (const member of members) {
    findings.push(...memberFindings(member, summary, newest, hasAutopilot));
    // Metrics outlive the removal of a peer.
    const peerRoundTrips = member.measured?.peerRoundTrips?.filter(({ id }) => members.some((one) => one.id === id));
    findings.push(...measuredFindings(nameOf(member), { ...member.measured, peerRoundTrips }, nameById));
  }
  for (const { endpoint, problem } of strays.filter(({ problem }) => !problem.endsWith(SPARE_TEXT))) {
    if (problem.includes(CONFLICT_PREFIX)) find("problem", endpoint, problem);
    else find("warning", endpoint, problem, "no member serves there: check its log, or remove it from --endpoints");
  }
  findings.push(...backupFindings(members), ...namespaceFindings(members));
  for (const { memberId, name } of alarms) {
    find("problem", nameById(memberId), `has raised the alarm ${name}`, ALARM_REMEDIES[name]);
  }
  const versions = new Set(members.flatMap(({ response }) => response === undefined ? [] : [response.version]));
  if (versions.size > 1) {
    find(
      "warning",
      "versions",
      `differ: ${[...versions].sort().join(", ")}`,
      "upgrade all members to the same version",
    );
  }
  const voterCount = members.filter(({ isLearner }) => !isLearner).length;
  if (voterCount > 1 && voterCount % 2 === 0) {
    const text = `has ${voterCount} voters, which tolerate no more failures than ${voterCount - 1}`;
    find("warning", "cluster", text, "add or remove a member");
  }
  return findings;
}

/** `newest` is the highest commit index of any member. */
function memberFindings(member: MemberHealth, summary: Summary, newest: number, hasAutopilot: boolean): Finding[] {
  const { response, problem } = member;
  const { isServing, hasConflict } = summary;
  const about = nameOf(member);
  const id = member.id.toString(16);
  if (response === undefined) {
    // Without a leader no member can be removed.
    const remedy = hasConflict
      ? "keep its data directory: it may hold the newest writes"
      : waitsForSpace(member)
      ? CAPACITY_TEXTS.behind.remedy
      : problem.endsWith(IN_QUARANTINE.text)
      ? IN_QUARANTINE.remedy
      : !isServing
      ? "check its log and restart it"
      : hasAutopilot
      ? "check its log and its volume, and start it with the same flags and secret; if its disk is lost, it rejoins by itself"
      : member.name === ""
      ? `start it with the settings that \`member add\` printed, or run \`member remove ${id}\``
      : `restart it; if its disk is lost, replace it: \`member remove ${id}\``;
    return [{ severity: "problem", about, text: problem, remedy }];
  }
  const { leader, appliedIndex, dataSize, quotaSize, tookMs } = response;
  const findings: Finding[] = [];
  const warn = (text: string, remedy: string) => findings.push({ severity: "warning", about, text, remedy });
  const behind = newest - appliedIndex;
  if (leader === 0n && isServing) {
    findings.push({ severity: "problem", about, text: "has no leader", remedy: "check its connection to its peers" });
  }
  if (response.isDamaged === true) {
    const remedy = "check its disk; its log names the damage, and says whether it repairs itself";
    findings.push({ severity: "problem", about, text: "has damaged data", remedy });
  }
  for (const error of response.errors ?? []) {
    const { cause, remedy } = capacityTextOf(error) ?? {};
    const text = error.replace("keelson:", "reports that");
    if (error.startsWith(FORKED_STATUS_TEXT)) findings.push({ severity: "problem", about, text, remedy: FORK_REMEDY });
    if (remedy !== undefined) findings.push({ severity: cause ? "problem" : "warning", about, text, remedy });
  }
  if (behind > ENTRIES_BEHIND_MAX) warn(`is ${behind} entries behind`, "its disk or network may be too slow");
  if (tookMs > RESPONSE_MS_MAX) {
    warn(`takes ${formatDuration(Math.round(tookMs))} to respond`, "check its CPU load and the network latency");
  }
  if (quotaSize > 0 && dataSize >= quotaSize * QUOTA_WARNING_RATIO) {
    const text = `uses ${Math.floor(dataSize * 100 / quotaSize)} % of its quota of ${formatSize(quotaSize)}`;
    warn(text, "run `compaction`, delete keys, or raise --quota-backend-bytes");
  }
  if (member.isLearner && behind < ENTRIES_BEHIND_MAX) {
    warn("is a learner that has caught up", `promote it: \`member promote ${id}\``);
  }
  return findings;
}

function measuredFindings(about: string, measured: Measurements, nameById: (id: bigint) => string): Finding[] {
  const { fsyncP99Ms, peerRoundTrips = [], clockOffsetMs = 0, certificateRemainingMs } = measured;
  const findings: Finding[] = [];
  const warn = (text: string, remedy: string) => findings.push({ severity: "warning", about, text, remedy });
  const shown = (ms: number) => formatDuration(Math.round(ms * 10) / 10);
  if (measured.autopilotRefusal?.includes(CONFLICT_PREFIX)) {
    findings.push({ severity: "problem", about, text: `autopilot: ${measured.autopilotRefusal}` });
  } else if (measured.autopilotRefusal !== undefined) {
    warn(`autopilot: ${measured.autopilotRefusal}`, "remove the cause; the autopilot then continues by itself");
  }
  if (measured.isUsersFileFailing === true) {
    warn("cannot apply its --auth-users-file", "correct the file; the member's log names the fault");
  }
  if (fsyncP99Ms !== undefined) {
    const text = `has a p99 WAL fsync latency of ${shown(fsyncP99Ms)}`;
    if (fsyncP99Ms > FSYNC_WARNING_MS) warn(text, SLOW_DISK_REMEDY);
    else findings.push({ severity: "fine", about, text });
  }
  for (const { id, p99Ms } of peerRoundTrips.filter(({ p99Ms }) => p99Ms > ROUND_TRIP_MS_MAX)) {
    const remedy =
      "check the network and the peer's load; on slow links raise --heartbeat-interval and --election-timeout";
    warn(`has a p99 round-trip time of ${shown(p99Ms)} to ${nameById(id)}`, remedy);
  }
  if (clockOffsetMs >= CLOCK_OFFSET_MS_MAX) {
    const remedy = "synchronize the clocks with NTP: certificates and tokens depend on the time";
    warn(`has a clock offset of ${Math.round(clockOffsetMs / 1000)} s`, remedy);
  }
  if (certificateRemainingMs !== undefined) findings.push(certificateFinding(about, certificateRemainingMs));
  return findings;
}

function backupFindings(members: readonly MemberHealth[]): Finding[] {
  const backups = members.flatMap(({ measured }) => measured?.backup ?? []);
  if (backups.length === 0) return [];
  const remedy = "check that the --backup-to location is reachable and writable; the server log gives the error";
  const lagMs = Math.max(...backups.map(({ lagMs }) => lagMs));
  const isLate = lagMs >= BACKUP_LAG_WARNING_MS;
  if (!backups.some(({ isRestorable }) => isRestorable)) {
    // "Nothing to restore" would make an operator recover without the backup.
    if (members.some(({ name, response }) => name !== "" && response === undefined)) {
      const text = "has an unknown state, since its archiver may be on a member that is down";
      const advice = `\`keelson backup list\` shows what can be restored; if nothing, ${remedy}`;
      return [{ severity: isLate ? "problem" : "warning", about: "backup", text, remedy: advice }];
    }
    // The first copy of a large database takes a while.
    return [{ severity: isLate ? "problem" : "warning", about: "backup", text: "has nothing to restore yet", remedy }];
  }
  const text = `is ${formatDuration(Math.round(lagMs / 1000) * 1000)} behind`;
  return isLate ? [{ severity: "problem", about: "backup", text, remedy }] : [];
}

function namespaceFindings(members: readonly MemberHealth[]): Finding[] {
  const known = members.flatMap(({ measured }) => typeof measured?.namespaces === "object" ? measured.namespaces : []);
  const unaware = members.filter(({ measured }) => measured?.namespaces === "unsupported").map(nameOf);
  const ignoredCount = Math.max(0, ...known.map(({ ignoredCount }) => ignoredCount));
  const findings: Finding[] = [];
  const warn = (text: string, remedy: string) =>
    findings.push({ severity: "warning", about: "namespaces", text, remedy });
  if (unaware.length > 0 && known.some(({ count }) => count > 0)) {
    warn(
      `are not enforced by ${unaware.join(", ")}: etcd and older Keelson members enforce no limits`,
      "send tenants only to the other members, or replace these with the current Keelson",
    );
  }
  const older = members.filter(({ measured }) =>
    typeof measured?.namespaces === "object" && measured.namespaces.lacksLimits
  );
  if (older.length > 0) {
    warn(
      `are only partly enforced by ${older.map(nameOf).join(", ")}: an older Keelson ignores newer limits`,
      "upgrade these members; until then send tenants to the others, and `namespace update` too, or it may erase limits",
    );
  }
  const committedRatio = Math.max(0, ...known.map(({ committedRatio }) => committedRatio || 0));
  if (committedRatio > 1) {
    warn(
      `have quotas that add up to ${Math.ceil(committedRatio * 100)}% of the cluster's`,
      "tenants can be refused before they reach their quotas; lower those, or raise --quota-backend-bytes",
    );
  }
  if (ignoredCount > 0) {
    warn(
      `have ${ignoredCount} ignored definition${ignoredCount === 1 ? "" : "s"}, whose limits are not enforced`,
      "`namespace list` gives the reason; delete the definition and create it again",
    );
  }
  return findings;
}

/** About a certificate that expires in `remainingMs`. */
export function certificateFinding(about: string, remainingMs: number): Finding {
  const days = daysUntil(remainingMs, 0);
  const remedy = "renew the certificate file; members reload it without a restart";
  if (days < 0) return { severity: "problem", about, text: "has an expired certificate", remedy };
  const text = `has a certificate that expires in ${days} day${days === 1 ? "" : "s"}`;
  return days < CERTIFICATE_WARNING_DAYS
    ? { severity: "warning", about, text, remedy }
    : { severity: "fine", about, text };
}

/** The least by which a clock differs from ours that read `theirsMs`, to `precisionMs`, between two readings of ours. */
export function clockOffsetOf(theirsMs: number, precisionMs: number, beforeMs: number, afterMs: number): number {
  return Math.max(0, theirsMs - afterMs, beforeMs - (theirsMs + precisionMs));
}
