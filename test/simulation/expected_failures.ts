/**
 * The known limits that a seed may meet without failing. Each has a ceiling, so that a new fault cannot hide behind one.
 * expected_failures.nightly.test.ts notices if one no longer occurs in its example.
 */
import type { Feature } from "./deployment/setup.ts";
import type { Coverage } from "./world/coverage.ts";

interface ExpectedFailure {
  /** The most seeds of a hundred that may meet it. That is several times the usual number, so chance does not exceed it. */
  readonly ceiling: number;
  /** A seed that meets it. A deployment may have all features, unless some are named. */
  readonly example: { readonly kind: "members" | "deployments"; readonly seed: number; readonly features?: Feature[] };
}

/** By their titles in the manual's known limits. */
const BY_TITLE = {
  "A write times out although its member is healthy": { ceiling: 5, example: { kind: "members", seed: 1799424230 } },
  "A member takes another's entry of the list": { ceiling: 15, example: { kind: "deployments", seed: 29 } },
  "A copy writes to the original's backup": {
    ceiling: 6,
    example: { kind: "deployments", seed: 10, features: ["processes", "network", "restores", "backup"] },
  },
  "A restore cannot choose a timeline": {
    ceiling: 6,
    example: { kind: "deployments", seed: 27, features: ["backup"] },
  },
} satisfies Record<string, ExpectedFailure>;

export const EXPECTED_FAILURES: Readonly<Record<string, ExpectedFailure>> = BY_TITLE;

/**
 * Returns the name under which a seed counts a known limit. A compiled worker cannot read the manual, so
 * expected_failures.test.ts checks the titles.
 */
export function expectedFailureName(title: keyof typeof BY_TITLE): string {
  return `expected failure: ${title}`;
}

/** In fewer seeds, chance alone could exceed a ceiling. */
const SEEDS_MIN = 50;

/** The titles that one seed has counted with `expectedFailureName`. */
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
