/** Checks of a membership change before it is proposed: etcd's, in its order, and for a removal the links of all voters. */
import {
  canAddVoter,
  canPromoteLearner,
  canRemoveVoter,
  type ChangeError,
  ChangeType,
  type ClusterMember,
  type Connections,
  isNeededForQuorum,
  type MembershipChange,
  quorumOf,
  votersOf,
} from "../../cluster/membership/mod.ts";
import type { Core } from "../core/mod.ts";

/** Why a change is not made, besides what may befall any request. */
export type ReconfigurationError =
  | ChangeError
  /** The learner has not caught up with the leader yet. */
  | "learner_not_ready"
  /** Only the leader knows whether a learner is ready. */
  | "not_leader"
  /** The leader does not know the token of the user for whom another member asks. */
  | "invalid_auth_token"
  /** There would be no quorum of voters that have ever started. */
  | "not_enough_started_members"
  /** So few voters have been within reach for a while that the change might leave no quorum. */
  | "unhealthy_cluster"
  /** This member has much to apply before it can judge. */
  | "timeout_applied_index";

/** How far the log of a learner is: the part of the leader's, or why it is not known. */
export type LearnerProgress = number | "not_leader" | "member_not_found";

export interface ReconfigurationChecksParts extends Pick<Core, "memberId" | "membership" | "nowMs"> {
  /** Refuse what might cost the cluster its quorum. */
  readonly isStrict: boolean;
  /** Another member can be reached, and could without a break since before `sinceMs`; Infinity: since whenever. */
  readonly isActiveSince: (id: bigint, sinceMs: number) => boolean;
  readonly learnerProgress: (id: bigint) => LearnerProgress;
  /** Asks another member whom it reaches. Undefined if it does not say. Never rejects. */
  readonly askConnections: (id: bigint) => Promise<Connections | undefined>;
}

/** What the other voters have said of their connections, by member ID. */
export type LinkSurvey = ReadonlyMap<bigint, Connections | undefined>;

/** A learner that has so much of the leader's log may vote (etcd's value). */
const READY_PROGRESS = 0.9;
/** A member that could be reached for so long counts as healthy (etcd's value). */
const HEALTH_INTERVAL_MS = 5000;

export class ReconfigurationChecks {
  readonly #parts: ReconfigurationChecksParts;

  constructor(parts: ReconfigurationChecksParts) {
    this.#parts = parts;
  }

  /** Asks the other voters for their links. Undefined if the verdict on this change does not depend on them. */
  surveyLinks({ type, id }: MembershipChange): Promise<LinkSurvey> | undefined {
    const { membership, isStrict, memberId, isActiveSince, askConnections } = this.#parts;
    const ids = votersOf(membership.list()).map((voter) => voter.id);
    // A single remaining voter needs no link.
    if (!isStrict || type !== ChangeType.REMOVE_NODE || !ids.includes(id) || ids.length <= 2) return undefined;
    const reached = ids.filter((other) => other !== memberId && isActiveSince(other, Infinity));
    return Promise.all(reached.map(async (other) => [other, await askConnections(other)] as const))
      .then((responses) => new Map(responses));
  }

  /** Returns why the change may not be proposed now; undefined if it may. */
  whyNot({ type, id, context }: MembershipChange, survey?: LinkSurvey): ReconfigurationError | undefined {
    if (type === ChangeType.REMOVE_NODE) return this.#whyNotRemove(id, survey);
    if (type === ChangeType.UPDATE_NODE) return undefined;
    return context?.isPromote ? this.#whyNotPromote(id) : this.#whyNotAdd(type === ChangeType.ADD_LEARNER_NODE);
  }

  /** The new member counts as one that cannot be reached. */
  #whyNotAdd(isLearner: boolean): ReconfigurationError | undefined {
    const { membership, isStrict } = this.#parts;
    if (!isStrict) return undefined;
    const members = membership.list();
    if (!isLearner && !canAddVoter(members)) return "not_enough_started_members";
    const voters = votersOf(members);
    if (voters.length === 1 || this.#healthyCount(voters) >= quorumOf(voters.length + 1)) return undefined;
    return "unhealthy_cluster";
  }

  #whyNotPromote(id: bigint): ReconfigurationError | undefined {
    const { membership, isStrict, learnerProgress } = this.#parts;
    const progress = learnerProgress(id);
    if (typeof progress === "string") return progress;
    if (progress < READY_PROGRESS) return "learner_not_ready";
    return isStrict && !canPromoteLearner(membership.list()) ? "not_enough_started_members" : undefined;
  }

  #whyNotRemove(id: bigint, survey: LinkSurvey | undefined): ReconfigurationError | undefined {
    const { membership, isStrict, memberId, isActiveSince } = this.#parts;
    const members = membership.list();
    if (membership.get(id)?.isLearner === true) return undefined;
    const voters = votersOf(members);
    // Without a voter nothing could ever be decided again. etcd panics here when it is told not to check.
    if (!isStrict) return voters.length === 1 && voters[0].id === id ? "not_enough_started_members" : undefined;
    if (!canRemoveVoter(members, id)) return "not_enough_started_members";
    if (survey !== undefined) {
      const own = { connectedIds: voters.map(({ id }) => id).filter((id) => isActiveSince(id, Infinity)) };
      const ends = voters.map(({ id }) => ({ id, connections: id === memberId ? own : survey.get(id) }));
      if (isNeededForQuorum(ends, id)) return "unhealthy_cluster";
    }
    // Removing a member that cannot be reached loses nothing.
    if (id !== memberId && !isActiveSince(id, Infinity)) return undefined;
    return this.#healthyCount(voters) - 1 < quorumOf(voters.length - 1) ? "unhealthy_cluster" : undefined;
  }

  #healthyCount(voters: readonly ClusterMember[]): number {
    const { memberId, nowMs, isActiveSince } = this.#parts;
    const sinceMs = nowMs() - HEALTH_INTERVAL_MS;
    return voters.filter(({ id }) => id === memberId || isActiveSince(id, sinceMs)).length;
  }
}
