/** Chooses, from the seeds that follow, the lives that meet the most missing pairs with the least work. */
import { Random } from "../robustness/context.ts";
import { isPossibleAt } from "./events/event.ts";
import { pairsOf } from "./pairs.ts";
import { type Plan, planOf } from "./plan.ts";

/** The initial and the maximum number of seeds that are compared. */
const POOL_SIZE = 1000;
const POOL_SIZE_MAX = 5000;
/** The work of a founding and of an episode's verification, in steps. */
const FOUNDING_COST = 3;
const EPISODE_COST = 1;
/** If this many lives should have met a pair and did not, the search gives the pair up and the report lists it. */
const ATTEMPTS_MAX = 4;
/** Most events take longer. */
const EVENT_MS = 1000;

export interface Choice {
  /** The plan omits the episodes that meet no missing pair. */
  readonly plan: Plan;
  /** The missing pairs that it should meet. */
  readonly pairs: ReadonlySet<string>;
}

export class Coverage {
  readonly #firstSeed: number;
  readonly #pool = new Map<number, Plan>();
  readonly #attempts = new Map<string, number>();
  #seedCount = 0;

  constructor(firstSeed: number) {
    this.#firstSeed = firstSeed;
  }

  /** Undefined if no seed promises one of these pairs. A seed is chosen once. */
  choose(missing: ReadonlySet<string>): Choice | undefined {
    const wanted = new Set([...missing].filter((pair) => (this.#attempts.get(pair) ?? 0) < ATTEMPTS_MAX));
    while (wanted.size > 0) {
      let best: Choice | undefined;
      for (const plan of this.#pool.values()) {
        const choice = forecast(plan, wanted);
        if (valueOf(choice) > (best === undefined ? 0 : valueOf(best))) best = choice;
      }
      if (best !== undefined) {
        this.#pool.delete(best.plan.seed);
        for (const pair of best.pairs) this.#attempts.set(pair, (this.#attempts.get(pair) ?? 0) + 1);
        return best;
      }
      if (this.#seedCount === POOL_SIZE_MAX) break;
      for (let i = 0; i < POOL_SIZE; i++) {
        const seed = this.#firstSeed + this.#seedCount++;
        this.#pool.set(seed, planOf(seed));
      }
    }
    return undefined;
  }
}

/** It expects events to overlap only without locks, and if they begin close together. A life may meet other pairs. */
function forecast(plan: Plan, wanted: ReadonlySet<string>): Choice {
  const { setup } = plan;
  const pairs = new Set<string>();
  let size = setup.size;
  const episodes = plan.episodes.filter((steps) => {
    let sizeNow = size;
    const occurrences = steps.toSorted((a, b) => a.delayMs - b.delayMs).flatMap(({ event, seed, delayMs }) => {
      const endedMs = delayMs + (setup.features.has("no locks") ? EVENT_MS : 0);
      const occurrence = { name: event.name, size: sizeNow, beganMs: delayMs, endedMs };
      if (!isPossibleAt(event, setup, sizeNow)) return [];
      sizeNow = event.sizeAfter?.(sizeNow, new Random(seed)) ?? sizeNow;
      return [occurrence];
    });
    const countBefore = pairs.size;
    for (const pair of pairsOf(occurrences, setup)) if (wanted.has(pair)) pairs.add(pair);
    if (pairs.size > countBefore) size = sizeNow;
    return pairs.size > countBefore;
  });
  return { plan: { ...plan, episodes }, pairs };
}

function valueOf({ plan: { episodes }, pairs }: Choice): number {
  return pairs.size / episodes.reduce((cost, steps) => cost + EPISODE_COST + steps.length, FOUNDING_COST);
}
