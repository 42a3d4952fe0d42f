/** Tests that show a fault which the manual states as a known limit. */
import { readFileSync } from "node:fs";

const PAGE = "docs/reference/known-limits.md";

/** Returns the line that reports an expected failure, which the CI scripts list. Throws if no limit has this title. */
export function expectedFailureOf(title: string): string {
  const page = readFileSync(new URL(`../../${PAGE}`, import.meta.url), "utf8");
  if (!page.includes(`\n### ${title}\n`)) throw new Error(`${PAGE} has no limit "${title}"`);
  return `expected failure: ${title}`;
}

/**
 * Runs `work`, which must fail with an error that matches `symptom`. Any other error is passed on. Success is an error
 * too, since the manual would then state a limit that is gone. If the fault depends on timing, `work` is repeated until
 * it fails, at most `attemptsMax` times.
 */
export async function expectFailure(
  title: string,
  symptom: RegExp,
  work: () => Promise<unknown>,
  { attemptsMax = 1 } = {},
): Promise<string> {
  const line = expectedFailureOf(title);
  for (let attempt = 1; attempt <= attemptsMax; attempt++) {
    try {
      await work();
    } catch (error) {
      if (!(error instanceof Error && symptom.test(error.message))) throw error;
      return attemptsMax === 1 ? line : `${line} (in attempt ${attempt} of at most ${attemptsMax})`;
    }
  }
  throw new Error(`this has passed, although ${PAGE} states the limit "${title}"`);
}
