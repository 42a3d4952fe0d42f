/** What either kind of world is given for a seed, and what it reports. */

import type { Coverage } from "./world/coverage.ts";

export interface SeedOptions {
  readonly seed: number;
  /** Write down what happens for people. */
  readonly tellsStory: boolean;
}

export interface SeedResult {
  readonly seed: number;
  readonly violations: readonly string[];
  readonly story: readonly string[];
  readonly coverage: Coverage;
  readonly simulatedMs: number;
  /** Milliseconds of CPU time that the seed took, in all threads of its process. */
  readonly processorMs: number;
  readonly operationCount: number;
  readonly faultCount: number;
  /** By the number of a probed mutant: how many decisions it would have changed. */
  readonly probeCounts?: Readonly<Record<number, number>>;
}

export type RunSeed = (options: SeedOptions) => SeedResult;
