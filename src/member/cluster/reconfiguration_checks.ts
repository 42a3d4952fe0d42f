/**
 * Checks a membership change before it is proposed. These are etcd's checks, in etcd's order. A removal also depends on
 * the connections between all voters.
 */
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
import type { Common } from "../common/mod.ts";

/** The errors that are specific to membership changes. */
export type ReconfigurationError =
  | ChangeError
  /** The learner has not caught up with the leader yet. */
  | "learner_not_ready"
  /** Only the leader knows whether a learner is ready. */
  | "not_leader"
  /** The leader does not know the auth token of a forwarded request. */
  | "invalid_auth_token"
  /** There would be no quorum of voters that have ever started. */
  | "not_enough_started_members"
  /** Too few voters have been continuously reachable, so the change might leave no quorum. */
  | "unhealthy_cluster"
  /** This member did not apply the committed entries in time to check the change. */
  | "timeout_applied_index";

/** The fraction of the leader's log that a learner has, or why that is unknown. */
export type LearnerProgress = number | "not_leader" | "member_not_found";

export interface ReconfigurationChecksParts extends Pick<Common, "memberId" | "membership" | "nowMs"> {
  /** Whether to refuse changes that might cost the cluster its quorum. */
  readonly isStrict: boolean;
  /**
   * Whether a peer has been reachable continuously since before `sinceMs`. With Infinity, whether it is reachable now.
   */
  readonly isActiveSince: (id: bigint, sinceMs: number) => boolean;
  readonly learnerProgress: (id: bigint) => LearnerProgress;
  /**
   * Asks another member which peers it is connected to. Resolves to undefined without a response, and never rejects.
   */
  readonly askConnections: (id: bigint) => Promise<Connections | undefined>;
}

/** The connections that the other voters have reported, by member ID. */
export type LinkSurvey = ReadonlyMap<bigint, Connections | undefined>;

/** A learner can be promoted once it has this fraction of the leader's log (etcd's value). */
const READY_PROGRESS = 0.9;
/** A member that has been reachable this long counts as healthy (etcd's value). */
const HEALTH_INTERVAL_MS = 5000;

export class ReconfigurationChecks {
  readonly #parts: ReconfigurationChecksParts;

  constructor(parts: ReconfigurationChecksParts) {
    this.#parts = parts;
  }

  /**
   * Asks the other voters which peers they are connected to. Returns undefined if checking this change does not need
   * that.
   */
  surveyLinks({ type, id }: MembershipChange): Promise<LinkSurvey> | undefined {
    const { membership, isStrict, memberId, isActiveSince, askConnections } = this.#parts;
    const ids = votersOf(membership.list()).map((voter) => voter.id);
    // If only one voter remains, it is a quorum by itself, so connections do not matter.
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

  /** Returns why no member may be added now. The quorum check assumes that the new member is unreachable. */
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
    // The last voter is never removed, since nothing could be committed again. Without its strict check, etcd panics.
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
