/** Runs silence/stories.ts: a client tells a silent endpoint from an idle one, and leaves it. */

import { expect, test } from "bun:test";
import { join } from "node:path";
import { seeds } from "../harness/seeds.ts";
import { executeOrThrow } from "../processes/execute.ts";
import { engineEnvironment } from "../simulation/engine.ts";
import type { Outcome } from "./silence/run.ts";

/** Each seed gives `fetch` another kind of connection pool. */
const SEEDS = seeds([1, 2, 3]);

// The simulation replaces globals, so it needs a process of its own.
test("every story passes on a simulated clock", async () => {
  const args = [join(import.meta.dirname, "silence/main.ts"), ...SEEDS.map(String)];
  const environment = engineEnvironment(SEEDS.length) as Record<string, string>;
  const { stdout } = await executeOrThrow(process.execPath, args, { environment });
  const outcomes: Outcome[] = stdout.trim().split("\n").map((line) => JSON.parse(line));
  expect(new Set(outcomes.map(({ seed }) => seed))).toEqual(new Set(SEEDS));
  expect(outcomes.filter(({ verdict }) => verdict !== "passed")).toEqual([]);
});
