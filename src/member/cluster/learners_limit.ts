import type { ClusterMember } from "../../cluster/membership/mod.ts";

/** Why a member must not take part in a cluster with more learners than its own `--max-learners`; undefined: it may. */
export function learnersProblem(members: readonly ClusterMember[], learnersMax: number): string | undefined {
  const count = members.filter(({ isLearner }) => isLearner).length;
  if (count <= learnersMax) return undefined;
  return `membership: too many learner members in cluster: it has ${count}, and --max-learners is ${learnersMax}; set it ` +
    "as the other members have it";
}
