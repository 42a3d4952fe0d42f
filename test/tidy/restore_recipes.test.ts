/** A restore of several members needs a revision, and with the old token etcdutl keeps the cluster ID. */

import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";

/** The command with its arguments, up to the end of its line; not a mere mention of its name. */
const RECIPE = /(?:etcdutl )?snapshot,? restore,? (?:--skip-hash-check|\S*(?:db|path\}))(?:\\\n|.)*/g;

test("every recipe for etcdutl passes a token, and every one for several members a revision", () => {
  const recipes = ["README.md", "{docs,deploy,src}/**/*.{md,yaml,yml,tpl,txt,ts,tsx}"]
    .flatMap((pattern) => [...new Bun.Glob(pattern).scanSync()])
    .flatMap((path) => [...readFileSync(path, "utf8").matchAll(RECIPE)].map(([recipe]) => `${path}: ${recipe}`));
  const forEtcdutl = recipes.filter((recipe) => recipe.includes("etcdutl"));
  const forSeveral = recipes.filter((recipe) => /--initial-cluster (?:\$|\.\.\.|\S+,)/.test(recipe));
  expect([forEtcdutl.length > 0, forSeveral.length > 1]).toEqual([true, true]);
  expect(forEtcdutl.filter((recipe) => !recipe.includes("--initial-cluster-token"))).toEqual([]);
  expect(forSeveral.filter((recipe) => !recipe.includes("--continue-at"))).toEqual([]);
});
