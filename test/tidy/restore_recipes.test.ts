/** With the old token a restored cluster keeps its ID, and clients that remember its Raft term refuse it. */

import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";

/** The command with its arguments, up to the end of its line; not a mere mention of its name. */
const RECIPE = /snapshot,? restore,? (?:--skip-hash-check|\S*(?:db|path\}))(?:\\\n|.)*/g;

test("every recipe for snapshot restore passes a token", () => {
  const recipes = ["README.md", "{docs,deploy,src}/**/*.{md,yaml,yml,tpl,txt,ts,tsx}"]
    .flatMap((pattern) => [...new Bun.Glob(pattern).scanSync()])
    .flatMap((path) => [...readFileSync(path, "utf8").matchAll(RECIPE)].map(([recipe]) => `${path}: ${recipe}`));
  expect(recipes.length).toBeGreaterThan(9);
  expect(recipes.filter((recipe) => !recipe.includes("--initial-cluster-token"))).toEqual([]);
});
