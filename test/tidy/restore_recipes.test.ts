/** With the old token a repeated restore of several members repeats the cluster ID, and etcdutl keeps the old one. */

import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";

/** The command with its arguments, up to the end of its line; not a mere mention of its name. */
const RECIPE = /(?:etcdutl )?snapshot,? restore,? (?:--skip-hash-check|\S*(?:db|path\}))(?:\\\n|.)*/g;

test("every recipe for etcdutl or for several members passes a token", () => {
  const recipes = ["README.md", "{docs,deploy,src}/**/*.{md,yaml,yml,tpl,txt,ts,tsx}"]
    .flatMap((pattern) => [...new Bun.Glob(pattern).scanSync()])
    .flatMap((path) => [...readFileSync(path, "utf8").matchAll(RECIPE)].map(([recipe]) => `${path}: ${recipe}`));
  const needingToken = recipes.filter((recipe) => /etcdutl|--initial-cluster (?:\$|\.\.\.|\S+,)/.test(recipe));
  expect(needingToken.length).toBeGreaterThan(3);
  expect(needingToken.filter((recipe) => !recipe.includes("--initial-cluster-token"))).toEqual([]);
});
