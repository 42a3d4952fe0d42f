/**
 * How often a deployment may meet a fault of test/harness/known_faults.ts. A new fault thus cannot hide behind a known one.
 * expected_failures.nightly.test.ts notices if one no longer occurs in its example.
 */
import type { KnownFaultTitle } from "../harness/known_faults.ts";
import type { Feature } from "./deployment/setup.ts";
import type { Coverage } from "./world/coverage.ts";

interface ExpectedFailure {
  /** The most seeds of a hundred that may meet it. That is several times the usual number, so chance does not exceed it. */
  readonly ceiling: number;
  /** A seed that meets it. A deployment may have all features, unless some are named. */
  readonly example: { readonly seed: number; readonly features?: Feature[] };
}

export const EXPECTED_FAILURES: Readonly<Record<string, ExpectedFailure>> = {
  "A member takes another's entry of the list": { ceiling: 15, example: { seed: 29 } },
} satisfies Partial<Record<KnownFaultTitle, ExpectedFailure>>;

/** In fewer seeds, chance alone could exceed a ceiling. */
const SEEDS_MIN = 50;

/** The titles that one seed has counted with `expectedFailureOf`. */
export function expectedFailuresIn({ counts }: Coverage): string[] {
  return [...counts.keys()].flatMap((name) => /expected failure: (.*)/.exec(name)?.[1] ?? []);
}

/** `titles` has a title once for each seed that has met it. Returns a text for each that is too frequent. */
export function checkCeilings(titles: readonly string[], seedCount: number): string[] {
  if (seedCount < SEEDS_MIN) return [];
  return [...Map.groupBy(titles, (title) => title)].flatMap(([title, { length }]) => {
    const countMax = Math.ceil((EXPECTED_FAILURES[title]?.ceiling ?? 0) * seedCount / 100);
    return length > countMax
      ? [`met too often: "${title}" in ${length} of ${seedCount} seeds, at most ${countMax}`]
      : [];
  });
}
