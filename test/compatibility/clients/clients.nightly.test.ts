/** Programs of the last released client behave the same with the current one. See main.ts. */

import { beforeAll, expect, test } from "bun:test";
import { join } from "node:path";
import { seeds } from "../../harness/seeds.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { engineEnvironment } from "../../simulation/engine.ts";
import type { Difference } from "./compare.ts";
import { CORRECTED, FIXED_SEEDS, isIntended } from "./intended.ts";

const SEEDS = [...FIXED_SEEDS, ...seeds([])];
const TIMEOUT_MS = 600_000;

let differences: Difference[];

// The simulation replaces globals, so it needs a process of its own.
beforeAll(async () => {
  const { stdout } = await executeOrThrow(process.execPath, [
    join(import.meta.dirname, "main.ts"),
    ...SEEDS.map(String),
  ], {
    environment: engineEnvironment(SEEDS.length) as Record<string, string>,
    timeoutMs: TIMEOUT_MS,
  });
  differences = stdout.split("\n").filter(Boolean).map((line) => JSON.parse(line));
}, TIMEOUT_MS);

test.each(SEEDS)("the clients differ only as intended in the program of seed %i", (seed) => {
  expect(differences.filter((one) => one.seed === seed && !isIntended(one)).map((one) => JSON.stringify(one))).toEqual(
    [],
  );
});

for (const [fault, matches] of Object.entries(CORRECTED)) {
  test(`the programs find that ${fault}`, () => expect(differences.some(matches)).toBe(true));
}
