/** An executable with leaks, which shows that the search can find one. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildVariant } from "../../runner/mod.ts";

const FILE = "state/apply/access.ts";

export interface SeededLeak {
  readonly name: string;
  /** The permission check that is skipped. It must occur exactly once in `FILE`. */
  readonly check: string;
  /** What the search must report. */
  readonly report: RegExp;
}

/** There is one leak for each way in which the search notices one, and one for each option that returns values. */
export const SEEDED_LEAKS: readonly SeededLeak[] = [
  {
    // The response has no private text, so only the difference between the twins shows this leak.
    name: "comparison",
    check: "auth.checkRead(requester, comparison.key, comparison.rangeEnd)",
    report: /^(?!.* discloses ).*\/Txn .*"compare".*only twin \d: /s,
  },
  {
    name: "range",
    check: "auth.checkRead(requester, operation.range.key, operation.range.rangeEnd)",
    report: /twin \d discloses /,
  },
  { name: "put", check: "auth.checkRead(requester, key, EMPTY_BYTES)", report: /"prevKv":true.*twin \d discloses /s },
  { name: "delete", check: "auth.checkRead(requester, key, rangeEnd)", report: /"prevKv":true.*twin \d discloses /s },
];

/** Builds in `directory`, and returns a function that gives the command with one leak. One build serves all leaks. */
export function buildLeaking(directory: string): (leak: SeededLeak) => string {
  const executable = buildVariant(directory, (sources) => {
    const path = join(sources, FILE);
    writeFileSync(path, SEEDED_LEAKS.reduce(seed, readFileSync(path, "utf8")));
  });
  return ({ name }) => `env SEEDED_LEAK=${name} ${executable}`;
}

function seed(source: string, { name, check }: SeededLeak): string {
  const count = source.split(check).length - 1;
  if (count !== 1) throw new Error(`src/${FILE} has \`${check}\` ${count} times; update ${import.meta.filename}`);
  return source.replace(check, `(process.env["SEEDED_LEAK"] === "${name}" ? undefined : $&)`);
}
