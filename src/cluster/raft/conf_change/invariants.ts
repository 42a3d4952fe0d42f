import type { ConfState } from "../types.ts";

/** Returns the error text of etcd's Raft for the first violated invariant (see mod.ts), or undefined. */
export function checkConfiguration(configuration: ConfState): string | undefined {
  const { voters, votersOutgoing, learners, learnersNext, autoLeave } = configuration;
  for (const id of learnersNext) {
    if (!votersOutgoing.includes(id)) return `${id} is in LearnersNext, but not Voters[1]`;
    if (voters.includes(id)) return `${id} is in LearnersNext and Voters[0]`;
  }
  for (const id of learners) {
    if (votersOutgoing.includes(id)) return `${id} is in Learners and Voters[1]`;
    if (voters.includes(id)) return `${id} is in Learners and Voters[0]`;
  }
  if (votersOutgoing.length === 0 && autoLeave) return "AutoLeave must be false when not joint";
  return undefined;
}
