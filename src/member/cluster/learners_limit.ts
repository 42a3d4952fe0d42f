import type { ClusterMember } from "../../cluster/membership/mod.ts";

/** Returns an error message if the cluster has more learners than this member's `--max-learners` allows. */
export function learnersProblem(members: readonly ClusterMember[], learnersMax: number): string | undefined {
  const count = members.filter(({ isLearner }) => isLearner).length;
  if (count <= learnersMax) return undefined;
  return `membership: too many learner members in cluster: it has ${count}, and --max-learners is ${learnersMax}; set it ` +
    "as the other members have it";
}
