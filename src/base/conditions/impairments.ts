/**
 * An impairment is a condition that limits how a member serves. This table gives each its effects, and no other code
 * decides them. If several apply, the first row gives the error.
 *
 * A fault outside the cluster that all members share, such as an identity provider that is down, must not be an
 * impairment: it would remove every member from its load balancer.
 */

import type { ROWS } from "./table.ts";

type Refusal = "IN_QUARANTINE" | "BEHIND" | "DISK_STALLED" | "LEARNER_UNSUPPORTED";
/** The checks that perform a read. */
export const READ_CHECKS = ["serializable_read", "linearizable_read"] as const;
type Read = typeof READ_CHECKS[number];

export interface Impairment {
  /** The `ApiError` that calls, streams and the gRPC health service get. */
  readonly error: Refusal | "CORRUPT" | "NO_LEADER" | "TIMEOUT";
  /** The member refuses all methods except those whose declaration has this field. */
  readonly servesOnly?: "inQuarantine" | "whileBehind" | "onLearner";
  /** The member moves its HTTP clients away. If it also refuses methods, it ends all open streams. */
  readonly isOutage?: true;
  /** When the member also turns gRPC connections away, so that clients use other members. */
  readonly turnsAway?: "always" | "while others serve";
  /** Keelson's commands may still connect if they name no other member, so that they can diagnose this one. */
  readonly admitsCommands?: true;
  /** The check of `/readyz` that fails. */
  readonly check: string;
  /** The text of that failure, with the condition's facts. It is missing if the check is a read, which fails itself. */
  readonly failure?: string;
  /** Neither the autopilot nor the fault tolerance in `status` counts the member. */
  readonly isUncounted?: true;
}

const AWAY = { servesOnly: "whileBehind", isOutage: true, turnsAway: "while others serve", isUncounted: true } as const;
const SLOW = { error: "DISK_STALLED", check: "disk", isUncounted: true } as const;
const WAITING = { error: "NO_LEADER", isUncounted: true } as const;

const TABLE = {
  QUARANTINED: {
    ...AWAY,
    error: "IN_QUARANTINE",
    servesOnly: "inQuarantine",
    turnsAway: "always",
    check: "quarantine",
    failure: "this member's data differs from that of the majority",
  },
  FALLING_BEHIND: {
    ...AWAY,
    error: "BEHIND",
    admitsCommands: true,
    check: "capacity",
    failure: "this member has no space for the leader's puts",
  },
  DISK_TOO_SLOW: {
    ...AWAY,
    error: "DISK_STALLED",
    check: "disk_speed",
    failure: "this member's disk is stalled or too slow to follow the leader",
  },
  MEMBER_FULL: {
    error: "BEHIND",
    check: "capacity",
    failure: "this member's disk or memory is full",
    isUncounted: true,
  },
  DISK_STALLED: { ...SLOW, failure: "a WAL write has been stalled for {stalledMs}" },
  DISK_LAGGING: { ...SLOW, failure: "this member's WAL lags behind the leader's commit index" },
  // The autopilot must count a learner to promote it, and the alarm must not stop the replacement of a member.
  LEARNER: {
    error: "LEARNER_UNSUPPORTED",
    servesOnly: "onLearner",
    check: "non_learner",
    failure: "not supported for learner",
  },
  ALARM_CORRUPT: { error: "CORRUPT", check: "data_corruption", failure: "alarm activated: CORRUPT" },
  FRONT_THREAD_STALLED: { error: "TIMEOUT", check: "serializable_read" },
  STARTING: { ...WAITING, check: "startup", failure: "waiting for a leader, or catching up" },
  INSTALLING_SNAPSHOT: { ...WAITING, error: "TIMEOUT", check: "snapshot", failure: "installing a snapshot" },
  // As in etcd, a probe waits for a leader.
  NO_LEADER: { ...WAITING, check: "linearizable_read", isOutage: true },
} as const satisfies Partial<Record<keyof typeof ROWS, Impairment & ({ failure: string } | { check: Read })>>;

export type ImpairmentCode = keyof typeof TABLE;
export const IMPAIRMENTS: Readonly<Record<ImpairmentCode, Impairment>> = TABLE;
export const IMPAIRMENT_CODES = Object.keys(TABLE) as readonly ImpairmentCode[];
