import type { Membership } from "../../cluster/membership/mod.ts";
import { type ConfState, EMPTY_CONF_STATE } from "../../cluster/raft/mod.ts";

/** Derives the Raft configuration from the membership, as etcd does. */
export function confStateOf(membership: Membership): ConfState {
  const members = membership.list();
  return {
    ...EMPTY_CONF_STATE,
    voters: members.filter(({ isLearner }) => !isLearner).map(({ id }) => id),
    learners: members.filter(({ isLearner }) => isLearner).map(({ id }) => id),
  };
}
