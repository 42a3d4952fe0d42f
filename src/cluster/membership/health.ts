/** Summarizes a cluster's health in one sentence, from its members' conditions. `findings.ts` has the details. */
import { type Condition, fill, find, impairmentsIn, isConflict, isSpare } from "../../base/conditions/condition.ts";
import { OUT_OF_SERVICE } from "../../base/conditions/impairments.ts";
import { type Row, ROWS, SHORTFALL } from "../../base/conditions/table.ts";
import { type Link, linkBetween, type LinkEnd, reaches, toleranceOf } from "./links.ts";
import { quorumOf } from "./strict_check.ts";

/** The status that one member reports. */
export interface MemberHealth extends LinkEnd {
  /** Empty if the member has never been started. */
  readonly name: string;
  readonly isLearner: boolean;
  /** Undefined if the member does not respond. `problem` then says why. */
  readonly response: {
    /** The leader's ID, or 0n if the member knows no leader. */
    readonly leader: bigint;
    readonly commitIndex: number;
    readonly appliedIndex: number;
    /** Undefined if the observer does not know it. */
    readonly revision?: number;
    /** The version of etcd that the member is, or is compatible with. */
    readonly version: string;
    /** Null for etcd; undefined or empty if it is not known. */
    readonly keelsonVersion?: string | null;
    /** Both sizes are in bytes. A quota of 0 is unknown or unlimited. */
    readonly dataSize: number;
    readonly quotaSize: number;
    /** How long the response took. */
    readonly tookMs: number;
  } | undefined;
  readonly problem: string;
  /** A member may report conditions even while it does not serve. */
  readonly conditions: readonly Condition[];
  readonly measured?: Measurements;
}

/** Measurements beyond a member's status response. A missing field was not measured, and is not checked. */
export interface Measurements {
  readonly fsyncP99Ms?: number;
  readonly peerRoundTrips?: readonly { readonly id: bigint; readonly p99Ms: number }[];
  /** A lower bound on the difference between the member's clock and the observer's. */
  readonly clockOffsetMs?: number;
  /** The time until the member's certificate expires; negative once it has expired. */
  readonly certificateRemainingMs?: number;
  /**
   * The state of the member's backup, if it has --backup-to. In a cluster, one member stores the backup and the others
   * report nothing restorable.
   */
  readonly backup?: {
    readonly lagMs: number;
    readonly isRestorable: boolean;
    /** Whether the archiver has read the backup, and found nothing to restore. */
    readonly isEmpty?: boolean;
    /** Whether the archiver's last attempt has failed; undefined if the observer does not know. */
    readonly isFailing?: boolean;
    readonly directoryId?: string;
  };
  /** "unsupported": the member is etcd, or a release of Keelson without namespaces. */
  readonly namespaces?:
    | {
      readonly count: number;
      readonly ignoredCount: number;
      readonly committedRatio?: number;
      /** The member's release is too old to enforce some kinds of namespace limits. */
      readonly lacksLimits?: boolean;
    }
    | "unsupported";
  /** The member runs with --cluster-peers. */
  readonly hasAutopilot?: boolean;
}

/** An endpoint that the user has named, and at which no member of this cluster responds. */
export interface Stray extends Pick<MemberHealth, "problem" | "conditions"> {
  readonly endpoint: string;
  readonly remedy?: string;
}

export interface ClusterHealth {
  /** Empty if no endpoint can list the members. All endpoints are then in `strays`. */
  readonly members: readonly MemberHealth[];
  readonly strays?: readonly Stray[];
  /** The conditions of the cluster's namespaces. */
  readonly tenantConditions?: readonly Condition[];
  /** A trial proposal was not committed in time. Members of an idle cluster do not notice a stalled disk themselves. */
  readonly isProposalStuck?: boolean;
}

const STATES = {
  healthy: "Healthy",
  degraded: "Degraded",
  unhealthy: "Unhealthy",
  unconfirmed: "Unconfirmed",
  no_leader: "No leader",
  quorum_lost: "Quorum lost",
} as const;

export interface Summary {
  readonly state: keyof typeof STATES;
  readonly text: string;
  /** Whether the cluster has a leader. */
  readonly isServing: boolean;
  /** There are two clusters, two leaders, or data that cannot serve together. */
  readonly hasConflict: boolean;
  /**
   * Whether puts fail although there is a leader: the quota, a tenant's share of it, a disk or memory is exhausted, the
   * CORRUPT alarm is raised, no quorum can write its WAL, or a member accepts no credential that may write.
   */
  readonly failsPuts: boolean;
  /** Whether the backup or a revocation does not take effect until an operator acts. */
  readonly hasLapse: boolean;
}

/** Whether `status` fails. */
export function isFailure({ isServing, hasConflict, failsPuts, hasLapse }: Summary): boolean {
  return !isServing || hasConflict || failsPuts || hasLapse;
}

type Verdict = readonly [state: Summary["state"], detail: string];

export function nameOf({ id, name }: Pick<MemberHealth, "id" | "name">): string {
  return name || id.toString(16);
}

export const isAlarm = ({ code }: Condition): boolean => code === "ALARM_NOSPACE" || code === "ALARM_CORRUPT";

/**
 * Returns the conditions that count for the summary. A member that does not serve may be far behind, so its alarms and
 * most of its other conditions are ignored.
 */
export function judged({ response, conditions }: MemberHealth): readonly Condition[] {
  return response ? conditions : conditions.filter((one) => isConflict(one) || one.code === "FALLING_BEHIND");
}

/** Judges a member that names a leader. It may still report NO_LEADER, which ends only with its next tick. */
function isCounted({ conditions }: MemberHealth): boolean {
  return !impairmentsIn(conditions.filter(({ code }) => code !== "NO_LEADER")).some((one) => one.isUncounted);
}

/**
 * A leader that was paused or cut off calls itself the leader until it hears from a peer again. So an observer reports
 * two leaders only if it still sees them after this time.
 */
export const STEP_DOWN_MS = 1000;

/** Returns the names of the members that call themselves the leader. */
export function leadersOf({ members }: ClusterHealth): string[] {
  return members.filter(({ id, response }) => response?.leader === id).map(nameOf);
}

export function summaryOf(cluster: ClusterHealth): Summary {
  const { members, strays = [], tenantConditions = [] } = cluster;
  const all = [
    ...members.flatMap(judged),
    ...strays.flatMap(({ conditions }) => conditions.filter(isConflict)),
    ...tenantConditions,
  ];
  const leaders = leadersOf(cluster);
  const conflict = leaders.length > 1 ? `two leaders, ${leaders.join(" and ")}` : conflictIn(all);
  let [state, detail] = members.length > 0 ? countMembers(members) : unlisted(strays);
  const isStuck = cluster.isProposalStuck === true;
  if (isStuck && (state === "healthy" || state === "degraded" || state === "unconfirmed")) {
    state = "unhealthy";
    detail = "puts fail: a trial proposal was not committed in time, as when the disks of a quorum are stalled";
  }
  const isServing = members.length > 0 && state !== "no_leader" && state !== "quorum_lost";
  const flaws = conflict === undefined ? state === "healthy" ? flawsOf(cluster) : [] : [conflict];
  if (conflict !== undefined && isServing) {
    state = "unhealthy";
    detail = conflict;
  } else if (flaws.length > 0) {
    state = isServing ? "degraded" : state;
    detail = [detail, ...flaws].join("; ");
  }
  const failsPuts = isStuck || all.some(({ effect }) => effect === "refusal") || stalledQuorumOf(members).length > 0;
  const hasLapse = all.some(({ effect }) => effect === "lapse");
  const hasConflict = conflict !== undefined;
  const text = `${STATES[state]}: ${detail}`;
  return { state, text, isServing, hasConflict, failsPuts, hasLapse };
}

/**
 * Returns the voters whose WAL is stalled, if the others are no quorum. A voter that does not respond to this observer
 * still counts while another member is connected to it.
 */
function stalledQuorumOf(members: readonly MemberHealth[]): MemberHealth[] {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const stalled = voters.filter(({ conditions }) => {
    const stall = find(conditions, "DISK_STALLED");
    return stall !== undefined && !stall.facts.tolerated;
  });
  const isUp = (voter: MemberHealth): boolean =>
    voter.response !== undefined || members.some((other) => reaches(other, voter));
  const workingCount = voters.filter((voter) => isUp(voter) && !stalled.includes(voter)).length;
  return workingCount < quorumOf(voters.length) ? stalled : [];
}

function conflictIn(conditions: readonly Condition[]): string | undefined {
  const causes = conditions.filter(isConflict).map(causeOf);
  return causes.includes(undefined) ? "two clusters, or two copies of a member, are in conflict" : causes[0];
}

function causeOf({ code, effect }: Condition): string | undefined {
  if (code === "LOGINS_DISABLED" && effect === "refusal") return "puts fail because authentication is disabled";
  return (ROWS[code] as Row | undefined)?.[3];
}

/** Returns the reasons why a cluster is degraded although all of its voters serve. */
function flawsOf({ members, strays = [], tenantConditions = [] }: ClusterHealth): string[] {
  const idle = [
    ...members.filter(({ name, response }) => name !== "" && response === undefined).map(nameOf),
    ...strays.filter(({ conditions }) => !isSpare(conditions)).map(({ endpoint }) => endpoint),
  ];
  const isProblem = ({ code, severity }: Condition): boolean =>
    severity === "problem" && code !== "NO_LEADER" && code !== "REVOCATIONS_UNENFORCED";
  const unenforced = find(members.flatMap(judged), "REVOCATIONS_UNENFORCED");
  const flawOf = (member: MemberHealth): string[] => {
    if (member.conditions.some(isProblem)) return [`${nameOf(member)} has a problem`];
    return isCounted(member) ? [] : [`${nameOf(member)} is catching up`];
  };
  return [
    ...idle.length > 0 ? [`${idle.join(", ")} does not serve`] : [],
    ...members.filter(({ response }) => response !== undefined).flatMap(flawOf),
    ...unenforced ? [fill("revoked certificates may be accepted by {members}", unenforced.facts)] : [],
    ...tenantConditions.some(({ effect }) => effect === "refusal") ? ["tenants' puts are refused"] : [],
  ];
}

/**
 * Returns the verdict when no endpoint can list the members. If an endpoint is a spare, a proxy, or a quarantined or
 * lagging member, the cluster may still have a leader, so "no_leader" is not reported.
 */
function unlisted(strays: readonly Stray[]): Verdict {
  const all = strays.flatMap(({ conditions }) => conditions);
  const isAside = find(all, "SPARE", "ENDPOINT_IS_PROXY", ...OUT_OF_SERVICE);
  return [
    find(all, "QUORUM_LOST") ? "quorum_lost" : isAside ? "unconfirmed" : "no_leader",
    "no endpoint can list the members",
  ];
}

function countMembers(members: readonly MemberHealth[]): Verdict {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const missing = voters.filter(({ response }) => response === undefined).map(nameOf);
  const voterCount = voters.length;
  const upCount = voterCount - missing.length;
  const neededCount = quorumOf(voterCount);
  const counts = `${upCount} of ${voterCount} members up`;
  const following = voters.filter(({ response }) => response !== undefined && response.leader !== 0n);
  if (following.length === 0) {
    if (upCount >= neededCount) return ["no_leader", `${counts}, but they have not elected one`];
    return ["quorum_lost", fill(SHORTFALL, { upCount, voterCount, neededCount, missing })];
  }
  const stalled = stalledQuorumOf(members).map(nameOf);
  if (stalled.length > 0) {
    return ["unhealthy", `puts fail because of the stalled WAL of ${stalled.join(", ")}, ${counts}`];
  }
  // The missing voters may be unreachable only from this observer, or the leader may be about to step down.
  if (upCount < neededCount) return ["unconfirmed", `a leader is reported, but only ${counts}`];
  const alarm = members.flatMap(judged).find(isAlarm);
  const causes = alarm
    ? [causeOf(alarm)]
    : members.flatMap((member) =>
      judged(member).flatMap((one) => causeOf(one) ?? []).slice(0, 1).map((cause) => `${cause} on ${nameOf(member)}`)
    );
  if (causes.length > 0) return ["unhealthy", `${causes.join(", ")}, ${counts}`];
  if (voterCount === 1) return ["healthy", "single member, no fault tolerance"];
  const { provenCount, possibleCount } = toleranceOf(following.filter(isCounted), voterCount);
  const tolerance = possibleCount === 0
    ? "no fault tolerance"
    : `tolerates ${possibleCount} failure${possibleCount === 1 ? "" : "s"}`;
  const endsOf = (link: Link): string[] =>
    following.filter((a) => following.some((b) => a !== b && linkBetween(a, b) === link)).map(nameOf);
  const cut = endsOf("cut");
  const unknown = endsOf("unknown");
  const caveat = provenCount < possibleCount ? ` if ${unknown.join(", ")} reach each other (not confirmed)` : "";
  const cause = cut.length > 0 ? `; connections are missing between ${cut.join(", ")}` : "";
  const isWhole = following.length === voterCount && cut.length === 0;
  return [isWhole ? "healthy" : "degraded", `${counts}, ${tolerance}${caveat}${cause}`];
}

/**
 * Returns a lower bound on the offset of a remote clock. That clock read `theirsMs`, rounded down to `precisionMs`,
 * between the local times `beforeMs` and `afterMs`.
 */
export function clockOffsetOf(theirsMs: number, precisionMs: number, beforeMs: number, afterMs: number): number {
  return Math.max(0, theirsMs - afterMs, beforeMs - (theirsMs + precisionMs));
}
