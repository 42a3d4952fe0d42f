/** Collects the conditions that members report and that an observer detects, for `status`, `doctor` and the console. */
import {
  certificateCondition,
  type Condition,
  condition,
  type ConditionCode,
  conditionOf,
  find,
  headOf,
  isAutopilots,
  isConflict,
  isSpare,
  obstaclesIn,
  withRevision,
} from "../../base/conditions/condition.ts";
import { OUT_OF_SERVICE } from "../../base/conditions/impairments.ts";
import { AUTOPILOT_REMEDIES, QUOTA_FREED_REMEDY, STATUS_ROWS } from "../../base/conditions/table.ts";
import { BACKUP_LAG_WARNING_MS } from "../../base/limits.ts";
import { FSYNC_WARNING_MS, QUOTA_WARNING_RATIO } from "../../base/thresholds.ts";
import { type ClusterHealth, isAlarm, judged, type MemberHealth, nameOf, type Stray, summaryOf } from "./health.ts";
import { linkBetween, reaches } from "./links.ts";

export interface Finding extends Condition {
  /** A member's name, or "cluster", "versions" and the like. */
  readonly about: string;
}

/** Above these limits, a member is reported as lagging or as slow to respond. */
const ENTRIES_BEHIND_MAX = 5000;
const RESPONSE_MS_MAX = 250;
/** A peer is reported as slow if its p99 round trip exceeds this, which is a tenth of the default election timeout. */
const ROUND_TRIP_MS_MAX = 100;
/** A larger clock offset is reported. The limit allows for the one-second resolution of HTTP's Date header. */
const CLOCK_OFFSET_MS_MAX = 2000;

type Found = readonly (Condition | false | undefined)[];

export function about(subject: string, found: Found): Finding[] {
  return found.flatMap((one) => one ? { about: subject, ...one } : []);
}

export function findingsOf(cluster: ClusterHealth): Finding[] {
  const revision = Math.max(0, ...cluster.members.map(({ response }) => response?.revision ?? 0));
  const found = allFindingsOf(cluster).map((one) => revision > 0 ? withRevision(one, revision) : one);
  return withOneQuotaRemedy(found, cluster);
}

/**
 * The alarm has the remedy for a full quota, and the members' warnings would repeat it. Once space is free again, only
 * the remedy's last step is left. etcd before 3.6 does not report its quota, so nothing shows that.
 */
function withOneQuotaRemedy(found: Finding[], { members }: ClusterHealth): Finding[] {
  if (find(found, "ALARM_NOSPACE") === undefined) return found;
  const isMeasured = members.some(({ response }) => response?.quotaSize || response?.keelsonVersion);
  const isFreed = isMeasured && find(found, "QUOTA_LOW") === undefined;
  return found.map((one) => {
    if (one.code === "QUOTA_LOW") return { ...one, remedy: undefined };
    return isFreed && one.code === "ALARM_NOSPACE" ? { ...one, remedy: QUOTA_FREED_REMEDY } : one;
  });
}

function hasAutopilot(members: readonly MemberHealth[]): boolean {
  return members.some(({ measured }) => measured?.hasAutopilot);
}

function withAutopilotRemedy(one: Condition, isManaged: boolean): Condition {
  const remedies: Partial<Record<ConditionCode, string>> = AUTOPILOT_REMEDIES;
  return isManaged ? { ...one, remedy: remedies[one.code] ?? one.remedy } : one;
}

function allFindingsOf(cluster: ClusterHealth): Finding[] {
  const { members, strays = [], tenantConditions = [] } = cluster;
  const { text: summary, isServing, hasConflict } = summaryOf(cluster);
  // Every member lists every alarm, so duplicates are removed below.
  const alarms = members.flatMap(judged).filter(isAlarm);
  const voterCount = members.filter(({ isLearner }) => !isLearner).length;
  return [
    ...about("cluster", [
      hasConflict
        ? condition("CONFLICT", { summary })
        : !isServing && members.length > 0 && condition("CLUSTER_DOWN", { summary }),
    ]),
    ...members.flatMap((member) =>
      about(nameOf(member), member.response ? ofResponding(member, members, isServing) : [ofSilent(member, cluster)])
    ),
    ...strays.flatMap((stray) => about(stray.endpoint, [members.length > 0 ? ofStray(stray) : ofUnlisted(stray)])),
    ...ofPublicKeys(members),
    ...about("cluster", [ofSecrets(members)]),
    ...about("revocations", [find(members.flatMap(judged), "REVOCATIONS_UNENFORCED")]),
    ...about("backup", [ofBackup(members)]),
    ...about("namespaces", [...ofNamespaces(members), ...tenantConditions]),
    ...[...new Map(alarms.map((one) => [`${one.code} ${one.facts.memberId}`, one])).values()].flatMap((one) =>
      about(members.find(({ id }) => id.toString(16) === one.facts.memberId)?.name || `${one.facts.memberId}`, [one])
    ),
    ...about("versions", [ofVersions(members)]),
    ...about("migration", [ofMigration(members)]),
    ...about("cluster", [
      voterCount % 2 === 0 && voterCount > 0 &&
      withAutopilotRemedy(
        condition("EVEN_VOTERS", { voterCount, oddCount: voterCount - 1 }),
        hasAutopilot(cluster.members),
      ),
    ]),
  ];
}

/**
 * Reports the keys that need no authentication. There is one finding for the cluster if all responding members agree.
 */
function ofPublicKeys(members: readonly MemberHealth[]): Finding[] {
  const responding = members.filter(({ response }) => response !== undefined);
  const found = responding.map(({ conditions }) => find(conditions, "PUBLIC_KEYS"));
  if (new Set(found.map((one) => JSON.stringify(one?.facts))).size <= 1) return about("cluster", [found[0]]);
  return [
    ...responding.flatMap((member, i) => about(nameOf(member), [found[i]])),
    ...about("cluster", [conditionOf("PUBLIC_KEYS_DIFFER")]),
  ];
}

/**
 * Compares the members' CAs. A member with one secret names none, since it must share that with its peers. Nor does an
 * older release, so only members of a release that has named some are compared.
 */
function ofSecrets(members: readonly MemberHealth[]): Condition | false {
  const casOf = ({ conditions }: MemberHealth) => find(conditions, "SECRET_ROTATING")?.facts.cas;
  const releases = new Set(members.filter(casOf).map(({ response }) => response?.keelsonVersion));
  const compared = members.filter(({ response }) => response !== undefined && releases.has(response.keelsonVersion));
  const byCas = Map.groupBy(compared, (member) => [casOf(member) ?? "one secret"].flat().join(" and "));
  const groups = [...byCas].map(([cas, all]) => `${cas} (${all.map(nameOf).join(", ")})`);
  return groups.length > 1 && condition("SECRETS_DIFFER", { groups });
}

/** Returns the condition of an endpoint that is not a member, when the cluster's member list is known. */
function ofStray({ problem, conditions }: Stray): Condition | false {
  const conflict = conditions.find(isConflict);
  if (conflict !== undefined) return { ...conflict, text: problem, remedy: undefined };
  return !isSpare(conditions) && condition("ENDPOINT_DOWN", { problem });
}

function ofUnlisted({ problem, remedy, conditions }: Stray): Condition {
  const cause = conditions.find(isConflict) ?? obstaclesIn(conditions)[0] ?? find(conditions, "QUORUM_LOST") ??
    find(conditions, "NO_LEADER", "ENDPOINT_IS_PROXY") ?? condition("ENDPOINT_DOWN", { problem });
  return { ...cause, severity: "problem", text: problem, remedy };
}

/**
 * Returns the condition of a member that does not respond. It advises replacing the member only if its data is not
 * needed and the cluster can remove it.
 */
function ofSilent({ id, name, problem, conditions }: MemberHealth, cluster: ClusterHealth): Condition {
  const { isServing, hasConflict } = summaryOf(cluster);
  const memberId = id.toString(16);
  const down = condition("MEMBER_DOWN", { problem, memberId });
  const [obstacle] = obstaclesIn(conditions);
  const own = obstacle ? find(conditions, ...OUT_OF_SERVICE) : find(conditions, "NO_LEADER");
  const remedy = hasConflict
    ? "keep its data directory: it may hold the newest writes"
    : own?.remedy ?? (!isServing
      ? "check its log and restart it"
      : hasAutopilot(cluster.members)
      ? AUTOPILOT_REMEDIES.MEMBER_DOWN
      : name === ""
      ? `start it with the settings that \`member add\` printed, or run \`member remove ${memberId}\``
      : down.remedy);
  return { ...obstacle ?? own ?? down, severity: "problem", text: problem, remedy };
}

/**
 * Returns the conditions that a member reports, plus those derived from its status and measurements. The latter are
 * needed because etcd reports fewer conditions.
 */
function ofResponding(member: MemberHealth, members: readonly MemberHealth[], isServing: boolean): Found {
  const { leader, appliedIndex, dataSize, quotaSize, tookMs } = member.response!;
  const { fsyncP99Ms, peerRoundTrips = [], clockOffsetMs = 0, certificateRemainingMs } = member.measured ?? {};
  const entryCount = Math.max(...members.map(({ response }) => response?.commitIndex ?? 0)) - appliedIndex;
  // Leave out a missing leader here. If no member has one, the cluster's summary reports that once for all.
  const own = member.conditions.filter((one) =>
    one.severity !== "fine" && !isAlarm(one) && one.code !== "NO_LEADER" && (isServing || one.code !== "QUORUM_LOST") &&
    // Every member that enforces revocations names the others, which is reported once for the cluster.
    one.code !== "REVOCATIONS_UNENFORCED" &&
    // `ofBackup` reports a late backup, also for releases that have no such condition.
    (one.code !== "BACKUP_LATE" || member.measured?.backup === undefined)
  );
  // A peer that is down has a finding of its own.
  const unreached = members.filter((peer) =>
    peer !== member && peer.response !== undefined && reaches(member, peer) === false &&
    linkBetween(member, peer) === "cut"
  );
  const observed = [
    unreached.length > 0 && condition("PEERS_UNREACHED", { peers: unreached.map(nameOf) }),
    leader === 0n && isServing && conditionOf("NO_LEADER"),
    entryCount > ENTRIES_BEHIND_MAX && condition("LAGGING", { entryCount }),
    tookMs > RESPONSE_MS_MAX && condition("RESPONSE_SLOW", { tookMs: Math.round(tookMs) }),
    quotaSize > 0 && dataSize >= quotaSize * QUOTA_WARNING_RATIO &&
    condition("QUOTA_LOW", { percent: Math.floor(dataSize * 100 / quotaSize), quotaBytes: quotaSize }),
    member.isLearner && entryCount < ENTRIES_BEHIND_MAX &&
    // The autopilot promotes only the learners that run with it.
    withAutopilotRemedy(condition("LEARNER_READY", { memberId: member.id.toString(16) }), hasAutopilot([member])),
    fsyncP99Ms !== undefined &&
    condition(fsyncP99Ms > FSYNC_WARNING_MS ? "FSYNC_SLOW" : "FSYNC_FAST", { p99Ms: fsyncP99Ms }),
    ...peerRoundTrips.map(({ id, p99Ms }) => {
      // Skip a peer that is no longer a member: its metrics remain after its removal.
      const peer = members.find((one) => one.id === id);
      return peer && p99Ms > ROUND_TRIP_MS_MAX && condition("PEER_SLOW", { p99Ms, peer: nameOf(peer) });
    }),
    clockOffsetMs >= CLOCK_OFFSET_MS_MAX && condition("CLOCK_OFFSET", { offsetMs: wholeSeconds(clockOffsetMs) }),
    certificateRemainingMs !== undefined && !find(own, "CA_EXPIRED") && certificateCondition(certificateRemainingMs),
  ];
  return [...withOneSpaceRemedy(own).map(afterName), ...observed.filter((one) => one && !find(own, one.code))];
}

/** MEMBER_FULL does not say whether the disk or the memory is full, so it takes the remedy of the condition that does. */
function withOneSpaceRemedy(conditions: readonly Condition[]): readonly Condition[] {
  const cause = find(conditions, "MEMBER_FULL") && find(conditions, "DISK_LOW", "MEMORY_LOW");
  if (cause === undefined) return conditions;
  const remedy = `${cause.remedy}. Stop no other member meanwhile`;
  const others = conditions.filter((one) => one !== cause && one.code !== "MEMBER_FULL");
  return [...others, { ...cause, remedy: undefined }, { ...find(conditions, "MEMBER_FULL")!, remedy }];
}

/** A member that does not respond may run either program, so it is counted as neither. */
function ofMigration(members: readonly MemberHealth[]): Condition | false {
  const migratedCount = members.filter(({ response }) => response?.keelsonVersion).length;
  const left = members.filter(({ response }) => response?.keelsonVersion === null).map(nameOf);
  return migratedCount > 0 && left.length > 0 &&
    condition("MIGRATING", { migratedCount, memberCount: members.length, members: left });
}

/** Rewords a condition so that its text can follow the member's name. */
function afterName(one: Condition): Condition {
  if (find([one], "STARTING", "QUORUM_LOST", "QUARANTINED")) return { ...one, text: `reports: ${one.text}` };
  if (one.code in STATUS_ROWS) return { ...one, text: `reports that ${one.text}` };
  return { ...one, text: `${isAutopilots(one) ? "autopilot: " : ""}${headOf(one)}` };
}

/** Different releases of Keelson may claim the same version of etcd, so their own versions are compared first. */
function ofVersions(members: readonly MemberHealth[]): Condition | undefined {
  const versions = (["keelsonVersion", "version"] as const)
    .map((field) => [...new Set(members.flatMap(({ response }) => response?.[field] || []))].sort())
    .find(({ length }) => length > 1);
  return versions && condition("VERSIONS_DIFFER", { versions });
}

function ofBackup(members: readonly MemberHealth[]): Condition | false {
  const backups = members.flatMap(({ measured }) => measured?.backup ?? []);
  if (backups.length === 0) return false;
  const identified = members.filter(({ measured }) => measured?.backup?.directoryId);
  const groups = [...Map.groupBy(identified, ({ measured }) => measured!.backup!.directoryId).values()];
  if (groups.length > 1) {
    return condition("BACKUP_SCATTERED", {
      groups: groups.map((group) => `one for ${group.map(nameOf).join(" and ")}`),
    });
  }
  const lagMs = Math.max(...backups.map(({ lagMs }) => lagMs));
  const isLate = lagMs >= BACKUP_LAG_WARNING_MS;
  const failing = members.filter(({ measured }) => measured?.backup?.isFailing).map(nameOf);
  if (backups.some(({ isRestorable }) => isRestorable)) {
    if (isLate) return condition("BACKUP_LATE", { lagMs: wholeSeconds(lagMs) });
    return failing.length > 0 && condition("BACKUP_FAILING", { members: failing });
  }
  const reported = members.flatMap(({ conditions }) => conditions);
  // The member's own finding says why nothing is stored.
  if (find(reported, "BACKUP_NOT_OWNED")) return false;
  // Only an archiver knows that the backup is empty. A wrong "nothing to restore" would make an operator do without it.
  const isAnyDown = members.some(({ name, response }) => name !== "" && response === undefined);
  const state = backups.some(({ isEmpty }) => isEmpty) ? conditionOf("BACKUP_EMPTY") : condition("BACKUP_UNKNOWN", {
    cause: failing.length > 0
      ? `the archiver's last attempt has failed on ${failing.join(", ")}`
      : isAnyDown
      ? "its archiver may be on a member that is down"
      : "no archiver has reported on it yet",
  });
  // The first copy of a large database takes a while.
  const remedy = (find(reported, "BACKUP_LACKS_SPACE") ?? state).remedy;
  return { ...state, remedy, severity: isLate ? "problem" : "warning" };
}

function ofNamespaces(members: readonly MemberHealth[]): Found {
  const known = members.flatMap((member) =>
    typeof member.measured?.namespaces === "object" ? { ...member.measured.namespaces, name: nameOf(member) } : []
  );
  const unaware = members.filter(({ measured }) => measured?.namespaces === "unsupported").map(nameOf);
  const older = known.filter(({ lacksLimits }) => lacksLimits).map(({ name }) => name);
  const committedRatio = Math.max(0, ...known.map(({ committedRatio }) => committedRatio || 0));
  const ignoredCount = Math.max(0, ...known.map(({ ignoredCount }) => ignoredCount));
  return [
    unaware.length > 0 && known.some(({ count }) => count > 0) &&
    condition("NAMESPACES_UNENFORCED", { members: unaware }),
    older.length > 0 && condition("NAMESPACES_PARTLY_ENFORCED", { members: older }),
    committedRatio > 1 && condition("NAMESPACES_OVERCOMMITTED", { percent: Math.ceil(committedRatio * 100) }),
    ignoredCount > 0 && condition("NAMESPACES_IGNORED", { ignoredCount }),
  ];
}

function wholeSeconds(ms: number): number {
  return Math.round(ms / 1000) * 1000;
}
