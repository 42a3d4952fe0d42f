/**
 * An impairment is a condition that limits how a member serves. This table gives each its effects, and no other code
 * decides them. If several apply, the first row gives the error.
 *
 * A fault outside the cluster that all members share, such as an identity provider that is down, must not be an
 * impairment: it would remove every member from its load balancer.
 */

import type { ROWS } from "./table.ts";

type Refusal = "IN_QUARANTINE" | "BEHIND" | "DISK_STALLED" | "LEARNER_UNSUPPORTED";

export interface Impairment extends Effects {
  /** The `ApiError` that calls, streams and the gRPC health service get. */
  readonly error: Refusal | "CORRUPT" | "NO_LEADER" | "TIMEOUT";
  /** The check of `/readyz` that fails. It is empty if the member stays ready. */
  readonly check: string;
  /** The text of that failure, with the condition's facts. It is empty if the check is a read, which fails itself. */
  readonly failure: string;
}

interface Effects {
  /** The member refuses all methods except those whose declaration has this field. */
  readonly servesOnly?: "inQuarantine" | "whileBehind" | "onLearner";
  /** The member moves its HTTP clients away, and ends waiting locks. If it refuses methods, it also ends all streams. */
  readonly isOutage?: true;
  /** When the member also turns gRPC connections away, so that clients use other members. */
  readonly turnsAway?: "always" | "while another leads";
  /** Keelson's commands may still connect if they name no other member, so that they can diagnose this one. */
  readonly admitsCommands?: true;
  /** Neither the autopilot nor the fault tolerance in `status` counts the member. */
  readonly isUncounted?: true;
}

function row(error: Impairment["error"], check: string, failure: string, effects: Effects = {}): Impairment {
  return { error, check, failure, ...effects };
}

const UNCOUNTED: Effects = { isUncounted: true };
const AWAY: Effects = { ...UNCOUNTED, servesOnly: "whileBehind", isOutage: true, turnsAway: "while another leads" };
const DIAGNOSABLE: Effects = { ...AWAY, admitsCommands: true };
const ISOLATED: Effects = { ...AWAY, servesOnly: "inQuarantine", turnsAway: "always" };

export const IMPAIRMENTS = {
  QUARANTINED: row("IN_QUARANTINE", "quarantine", "this member's data differs from that of the majority", ISOLATED),
  FALLING_BEHIND: row("BEHIND", "capacity", "this member has no space for the leader's puts", DIAGNOSABLE),
  DISK_TOO_SLOW: row(
    "DISK_STALLED",
    "disk_speed",
    "this member's disk is stalled or too slow to follow the leader",
    AWAY,
  ),
  // It serves, and may stay full for days. A startup probe on /readyz, as kubeadm's, would keep killing it.
  MEMBER_FULL: row("BEHIND", "", "", UNCOUNTED),
  DISK_STALLED: row("DISK_STALLED", "disk", "a WAL write has been stalled for {stalledMs}", UNCOUNTED),
  DISK_LAGGING: row("DISK_STALLED", "disk", "this member's WAL lags behind the leader's commit index", UNCOUNTED),
  // The autopilot must count a learner to promote it, and the alarm must not stop the replacement of a member.
  LEARNER: row("LEARNER_UNSUPPORTED", "non_learner", "not supported for learner", { servesOnly: "onLearner" }),
  ALARM_CORRUPT: row("CORRUPT", "data_corruption", "alarm activated: CORRUPT"),
  FRONT_THREAD_STALLED: row("TIMEOUT", "serializable_read", ""),
  STARTING: row("NO_LEADER", "startup", "waiting for a leader, or catching up", UNCOUNTED),
  INSTALLING_SNAPSHOT: row("TIMEOUT", "snapshot", "installing a snapshot", UNCOUNTED),
  // As in etcd, a probe waits for a leader.
  NO_LEADER: row("NO_LEADER", "linearizable_read", "", { ...UNCOUNTED, isOutage: true }),
} as const satisfies Partial<Record<keyof typeof ROWS, Impairment>>;

export type ImpairmentCode = keyof typeof IMPAIRMENTS;
export const IMPAIRMENT_CODES = Object.keys(IMPAIRMENTS) as readonly ImpairmentCode[];
/** The impairments with which a member serves no clients. */
export const OUT_OF_SERVICE: readonly ImpairmentCode[] = IMPAIRMENT_CODES.filter((code) => IMPAIRMENTS[code].turnsAway);
