/** Runs seeds of the autopilot's simulation. */

import { Violation } from "./checkers.ts";
import { World } from "./world.ts";

const EPISODES = 8;

export interface Outcome {
  /** "RULE: what happened". Undefined: the seed is clean. */
  readonly violation: string | undefined;
  readonly story: readonly string[];
  /** How often each fault and each action occurred. */
  readonly counts: ReadonlyMap<string, number>;
}

export function runSeed(seed: number): Outcome {
  const world = new World(seed), { story, counts } = world;
  try {
    for (let episode = 0; episode < EPISODES; episode++) world.operator.playEpisode();
    return { violation: undefined, story, counts };
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    return { violation: error.message, story, counts };
  }
}

export function runSeeds(first: number, count: number): { failures: string[]; counts: Map<string, number> } {
  const failures: string[] = [], counts = new Map<string, number>();
  for (let seed = first; seed < first + count; seed++) {
    const outcome = runSeed(seed);
    if (outcome.violation !== undefined) failures.push(`seed ${seed}: ${outcome.violation}`);
    for (const [name, count] of outcome.counts) counts.set(name, (counts.get(name) ?? 0) + count);
  }
  return { failures, counts };
}
