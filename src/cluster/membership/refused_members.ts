/**
 * Corrects the membership during a replay of the WAL.
 *
 * Whether a committed request to add a learner takes effect depends on `--max-learners`, which is not in the WAL. A
 * replay with another value can refuse a learner that the cluster accepted. It can also accept one that the cluster
 * refused, and then refuse the member that later got the same peer URL. Later entries settle it: only a real member
 * publishes its name, and only a real learner is proposed for promotion.
 */

import { type ChangeError, ChangeType, type MembershipChange } from "./change.ts";
import type { ClusterMember } from "./member.ts";
import type { Membership } from "./membership.ts";

/** The members that a replay has refused to add, and that the cluster may have accepted. */
export class RefusedMembers {
  readonly #membership: Membership;
  readonly #refused = new Map<bigint, ClusterMember>();

  constructor(membership: Membership) {
    this.#membership = membership;
  }

  get isEmpty(): boolean {
    return this.#refused.size === 0;
  }

  /** Records a change that the replay has refused. */
  record({ type, id, context }: MembershipChange, error: ChangeError): void {
    const known = this.#refused.get(id);
    if (context === undefined) this.#refused.delete(id);
    else if (type === ChangeType.UPDATE_NODE) {
      if (known !== undefined) this.#refused.set(id, { ...known, peerUrls: context.member.peerUrls });
    } else if (error === "too_many_learners" || error === "peer_url_exists") {
      this.#refused.set(id, { ...context.member, isLearner: type === ChangeType.ADD_LEARNER_NODE });
    }
  }

  /** The WAL shows that `id` was a member. Adds it if the replay has refused it, and returns whether it did. */
  admit(id: bigint): boolean {
    const member = this.#refused.get(id);
    if (member === undefined) return false;
    this.#refused.delete(id);
    // Peer URLs are unique, so the cluster must have refused the members that share a URL with this one.
    const conflicting = this.#membership.list().filter(({ peerUrls }) =>
      peerUrls.some((url) => member.peerUrls.includes(url))
    );
    if (conflicting.some(({ name }) => name !== "")) return false;
    for (const other of conflicting) this.#membership.discard(other.id);
    this.#membership.add(member);
    return true;
  }
}
