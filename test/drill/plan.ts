/** What a seed decides before a life begins: the setup, and which events overlap. */
import { pick, randomFor } from "./choices.ts";
import { type Event, EVENTS } from "./events/mod.ts";
import { chooseSetup, type Feature, type Setup } from "./setup.ts";

const EPISODE_COUNT = 6;
const STEP_COUNTS = [2, 3, 4, 5];
const DELAY_MS_MAX = 2500;

export interface Step {
  /** Its position in the whole plan, from 1. It stays the same when other steps are removed. */
  readonly number: number;
  readonly event: Event;
  /** The delay from the start of the step's episode. */
  readonly delayMs: number;
  /** The seed of the event's own choices. It makes them independent of the other steps. */
  readonly seed: number;
}

export interface Plan {
  readonly seed: number;
  /** Options that the seed may not draw. */
  readonly without: readonly Feature[];
  readonly setup: Setup;
  /** The steps of an episode overlap. After each episode the cluster must heal, and its data is verified. */
  readonly episodes: readonly (readonly Step[])[];
}

export function planOf(seed: number, without: readonly Feature[] = []): Plan {
  const random = randomFor(seed, "episodes");
  const setup = chooseSetup(seed, without);
  const possible = EVENTS.filter((event) => event.isPossible?.(setup) ?? true);
  // Each event draws a random number, and the highest wins. The exponent makes an event's chance proportional to its
  // weight.
  const eventOf = (number: number) =>
    possible.map((event) => ({
      event,
      lot: randomFor(seed, number, event.name).next() ** (1 / (event.weight?.(setup) ?? 1)),
    })).sort((a, b) => b.lot - a.lot)[0]!.event;
  let number = 0;
  const episodes = Array.from(
    { length: EPISODE_COUNT },
    () =>
      Array.from({ length: pick(random, STEP_COUNTS) }, () => ({
        number: ++number,
        event: eventOf(number),
        delayMs: random.below(DELAY_MS_MAX),
        seed: random.below(2 ** 32),
      })),
  );
  return { seed, without, setup, episodes };
}

/** The plan with only these steps. */
export function withSteps(plan: Plan, numbers: readonly number[]): Plan {
  const episodes = plan.episodes.map((steps) => steps.filter(({ number }) => numbers.includes(number)));
  return { ...plan, episodes: episodes.filter((steps) => steps.length > 0) };
}

export function stepNumbersOf({ episodes }: Plan): number[] {
  return episodes.flat().map(({ number }) => number);
}
