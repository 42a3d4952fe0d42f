/** The lives that CI repeats: short ones that cover the common events, and those that have found a fault. */
import { type Plan, planOf, withSteps } from "./plan.ts";

export interface Kept {
  readonly tier: "ci" | "nightly";
  readonly seed: number;
  /** The names let a test notice when a new event has taken the place of one of these. */
  readonly steps: Readonly<Record<number, string>>;
  readonly about: string;
}

export const KEPT: readonly Kept[] = [];

export function planOfKept({ seed, steps }: Kept): Plan {
  return withSteps(planOf(seed), Object.keys(steps).map(Number));
}
