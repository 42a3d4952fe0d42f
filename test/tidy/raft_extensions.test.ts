/** The specification of the extensions of Raft agrees with the models, the sources and the tests. */

import { expect, test } from "bun:test";
import { globSync, readFileSync } from "node:fs";
import { OUTSIDE, REMOVALS } from "../replication/group/removals.ts";

const read = (path: string): string => readFileSync(path, "utf8");
const captures = (text: string, pattern: RegExp): string[][] =>
  [...text.matchAll(pattern)].map((match) => match.slice(1));

/** Each section of the page names its model, and has a table of rules. */
const SECTIONS = read("docs/internals/raft-extensions.md").split(/^## /m).slice(1).map((text) => ({
  model: /test\/models\/\w+\.pml/.exec(text)![0],
  rules: captures(text, /^\| [A-Z]\d+ +\| `(\w+)` +\|[^|]+\|([^|]+)\|([^|]+)\|$/gm)
    .map(([name, functions, tests]) => ({ name, functions, tests })),
}));
const RULES = SECTIONS.flatMap(({ rules }) => rules);

test("the page lists exactly the rules that each model can remove", () => {
  const modeled = globSync("test/models/*.pml").map((path) => [
    path,
    [...new Set(captures(read(path), /^#ifn?def WITHOUT_(\w+)/gm).flat())].sort(),
  ]);
  const listed = SECTIONS.map(({ model, rules }) => [model, rules.map(({ name }) => name).sort()]);
  expect(Object.fromEntries(listed)).toEqual(Object.fromEntries(modeled));
});

test("the random test of replication can remove each rule, unless the rule lies outside its reach", () => {
  expect([...Object.keys(REMOVALS), ...OUTSIDE].sort()).toEqual(RULES.map(({ name }) => name).sort());
  const stale = Object.values(REMOVALS).flat().filter(([file, before]) => read(file).split(before).length !== 2);
  expect(stale).toEqual([]);
});

test("each rule names functions that exist", () => {
  const sources = globSync("src/{cluster,member,replication,storage}/**/*.ts").map((path) => ({
    path,
    text: read(path),
  }));
  const exists = ([symbol, file = ".ts"]: string[]): boolean => {
    const [owner, member] = symbol.split(".");
    const patterns = member === undefined
      ? [new RegExp(`function\\*? ${owner}\\(`)]
      : [new RegExp(`class ${owner}\\b`), new RegExp(`^  (async |get )?${member}\\(`, "m")];
    return sources.some(({ path, text }) => path.endsWith(file) && patterns.every((pattern) => pattern.test(text)));
  };
  const broken = RULES.filter(({ functions }) => {
    const named = captures(functions, /`([\w.#]+)`(?: in `(\w+\.ts)`)?/g);
    return named.length === 0 || !named.every(exists);
  });
  expect(broken).toEqual([]);
});

test("each rule names tests that exist", () => {
  const broken = RULES.filter(({ tests }) => {
    const named = captures(tests, /`([\w/.]+)`: "([^"]+)"/g);
    return named.length === 0 || !named.every(([file, part]) => read(`test/${file}.test.ts`).includes(part));
  });
  expect(broken).toEqual([]);
});
