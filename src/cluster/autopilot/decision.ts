/** The input (`View`) and the output (`Decision`) of the autopilot's decision functions. */

import {
  type Condition,
  type ConditionCode,
  conditionOf,
  type Facts,
  type FactsOf,
  sentenceOf,
} from "../../base/conditions/condition.ts";
import type { FailoverLog, KnownIncarnation, ListedMember, Witness } from "../membership/mod.ts";
import type { Founder, Plan, Report } from "./report.ts";

/** Everything that a member knows after one round of polling its peers for reports. */
export interface View {
  /** This member's data was made without `--cluster-peers`, and has not run with it yet. */
  readonly isAdopting?: boolean;
  /** This member has a `--wal-dir`. */
  readonly isWalDirDedicated?: boolean;
  readonly own: Report;
  /** One report for each other member that responded at the peer URL that it advertises. */
  readonly peers: readonly Report[];
  /** Addresses of `--cluster-peers` that gave no usable report, and names that did not resolve. */
  readonly silent: readonly Silence[];
  /** The IDs of the members that have recently asked this empty member for its report. */
  readonly askerIds?: readonly string[];
  /** The entries of `--cluster-peers`. Undefined if the flag is a single DNS name for all members. */
  readonly listed: readonly Listing[] | undefined;
  /** The peer URLs of the peers found through `--cluster-peers`, as opposed to only through the member list. */
  readonly discovered: ReadonlySet<string>;
  /** The timelines of the backup, in the order in which they began. Empty until it has been read. */
  readonly archived: readonly ArchivedTimeline[];
  /**
   * What peers and the backup have reported as committed in their Raft logs since this member started (see `Floor`).
   */
  readonly witnesses: readonly Witness[];
  /** The backup's URL, and command lines filled in with this member's settings. Both are only used in messages. */
  readonly backupUrl: string;
  readonly commands: { readonly recover: string; readonly resolve: string; readonly restore: string };
  readonly learnersMax: number;
  /** The state of the connection to each other member of this member's cluster, by ID. */
  readonly contacts: ReadonlyMap<string, Contact>;
  /** How long this member has been the leader; 0 if it is not. */
  readonly leadingMs: number;
}

export interface Listing {
  readonly address: string;
  /** The name of the member that last responded at `address`; undefined if none has yet. */
  readonly name: string | undefined;
}

export interface ArchivedTimeline extends KnownIncarnation {
  /**
   * The "owner" has the newest state, and the backup records that it took over from the "replaced" ones. It continues
   * the end of the "awaited" ones, but takes over only once they have stayed silent. A "rival" may have the newest state
   * too, so that an operator has to choose.
   */
  readonly role: "owner" | "replaced" | "awaited" | "rival" | "other";
  /** The timeline's log, which counts as committed up to the last entry that an object's name mentions. */
  readonly log: FailoverLog;
  /** The highest revision that a readable object mentions. */
  readonly revision: number;
}

export interface Silence {
  readonly address: string;
  readonly reason: string;
}

export interface Contact {
  /** How long Raft messages have been exchanged without a break. Undefined while the peer is disconnected. */
  readonly connectedMs: number | undefined;
  /** How long the peer has neither been connected nor sent a report; 0 while it does either. A learner must also run. */
  readonly awayMs: number;
}

/** An action that changes the disk must be durable before the next report shows its result. */
export type Action =
  /** There is nothing to do or to report. */
  | { readonly kind: "none" }
  /** Do nothing for now: an action is needed, but is not safe yet. */
  | { readonly kind: "wait" }
  /** Build a founding plan from these fields and a new random cluster token, and promise to follow it. */
  | { readonly kind: "propose"; readonly founders: readonly Founder[]; readonly restores: boolean }
  | { readonly kind: "promise"; readonly plan: Plan }
  /** Withdraw this member's promise to follow a plan for founding the cluster. */
  | { readonly kind: "withdraw" }
  /** Enter the stage "starting" with this plan, irrevocably. Then bootstrap the cluster, or restore it. */
  | { readonly kind: "found"; readonly plan: Plan }
  /** Ask to be added to this cluster, by setting `Report.joins` until the next decision. */
  | { readonly kind: "apply"; readonly clusterId: string }
  /** Enter the stage "starting" irrevocably, with the disk's ID as member ID. */
  | { readonly kind: "join"; readonly clusterId: string; readonly members: readonly ListedMember[] }
  /**
   * Take no part in Raft and serve no client. This lasts until the next decision ("round"), until the process is
   * restarted ("process"), or across restarts ("disk"). Only "disk" is shown to operators as a hold, and has its reason
   * recorded as a `Hold`.
   */
  | { readonly kind: "hold"; readonly lasts: "round" | "process" | "disk" }
  /** Stop, set the data aside, and continue as an empty disk. `isUnused`: no client has ever written to that data. */
  | { readonly kind: "set_aside"; readonly isUnused?: boolean }
  | { readonly kind: "add_learner"; readonly id: string; readonly peerUrl: string }
  | { readonly kind: "promote"; readonly id: string }
  | { readonly kind: "remove"; readonly id: string }
  | { readonly kind: "update"; readonly id: string; readonly peerUrl: string }
  | { readonly kind: "transfer"; readonly id: string };

/**
 * The autopilot's next action, with a `reason` for operators. The reason holds no times or counters, so it stays the
 * same while the situation does.
 */
export type Decision = Action & {
  readonly reason: string;
  /** The conditions from which the `reason` of a wait or a hold is derived. */
  readonly conditions?: readonly Condition[];
};

export const NOTHING: Decision = { kind: "none", reason: "" };

export function wait<C extends ConditionCode>(code: C, facts: FactsOf<C> & Facts): Decision {
  return waitOn(conditionOf(code, facts));
}

export function waitOn(why: Condition): Decision {
  return { kind: "wait", reason: sentenceOf(why), conditions: [why] };
}

export function isWaiting({ kind }: Decision): boolean {
  return kind === "wait" || kind === "apply" || kind === "hold";
}

/** Returns the first decision that is an action, or else one wait that combines the reasons of all. */
export function combine(decisions: readonly Decision[]): Decision {
  const action = decisions.length === 0 ? NOTHING : decisions.find((decision) => !isWaiting(decision));
  const reason = decisions.map(({ reason }) => reason).join("; ");
  return action ?? { kind: "wait", reason, conditions: decisions.flatMap(({ conditions = [] }) => conditions) };
}

/** Orders names as people do: db2 before db10. The same on every machine, whatever its locale. */
export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  const [x, y] = [a, b].map(({ name }) => name.replace(/\d+/g, (digits) => digits.padStart(20, "0")) + name);
  return x < y ? -1 : x > y ? 1 : 0;
}

export function namesOf(named: readonly { readonly name: string }[]): string[] {
  return named.toSorted(byName).map(({ name }) => name);
}

/**
 * Returns a wait if members are configured for different cluster sizes. `change` describes the change that it delays.
 */
export function sizeDisagreement(reports: readonly Report[], change?: Facts): Decision | undefined {
  if (reports.every(({ size }) => size === reports[0].size)) return undefined;
  return wait("SIZES_DIFFER", {
    ...change,
    sizes: reports.toSorted(byName).map(({ name, size }) => `${name} has ${size}`),
  });
}
