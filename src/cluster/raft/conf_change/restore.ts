import type { ConfState } from "../types.ts";
import { ascending, type ChangeResult } from "./draft.ts";
import { checkConfiguration } from "./invariants.ts";

/**
 * The configuration that a snapshot or the start of a log describes, as a change from the empty one, in which every
 * member is new. An error if no sequence of changes leads to it.
 */
export function restoreConfiguration(state: ConfState): ChangeResult {
  const configuration = normalised(state);
  const { voters, votersOutgoing, learners } = configuration;
  const added = ascending(new Set([...voters, ...votersOutgoing, ...learners]));
  if (voters.length === 0 && added.length > 0) return { error: "removed all voters" };
  const error = checkConfiguration(configuration);
  return error === undefined ? { configuration, added } : { error };
}

function normalised({ voters, votersOutgoing, learners, learnersNext, autoLeave }: ConfState): ConfState {
  return {
    voters: ascending(new Set(voters)),
    learners: ascending(new Set(learners)),
    votersOutgoing: ascending(new Set(votersOutgoing)),
    learnersNext: ascending(new Set(learnersNext)),
    autoLeave,
  };
}
