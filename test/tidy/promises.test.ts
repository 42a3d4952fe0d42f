/** The table of promises in test/README.md names only tests that exist. */

import { expect, test } from "bun:test";
import { existsSync, globSync, readFileSync } from "node:fs";

const read = (path: string): string => readFileSync(path, "utf8");
const CASE_SOURCES = globSync("test/{interop,robustness}/cases/**/*.ts").map(read);

/** A reference is "case `NAME`", or a path below `test` with any number of quoted texts that its file must contain. */
function exists(reference: string): boolean {
  const caseName = /^case `(\w+)`$/.exec(reference)?.[1];
  if (caseName !== undefined) return CASE_SOURCES.some((source) => source.includes(`\n  name: "${caseName}",\n`));
  const [, name, quotes] = /^`([\w/.]+)`(?:: "(.+)")?$/.exec(reference) ?? [];
  if (name === undefined) return false;
  const path = name.endsWith(".ts") ? `test/${name}` : `test/${name}.test.ts`;
  return existsSync(path) && (quotes?.split('", "') ?? []).every((text) => read(path).includes(text));
}

test("each promise names tests that exist", () => {
  const [section] = /^## Which test guards a promise$.*?^## /ms.exec(read("test/README.md"))!;
  const rows = section.split("\n").filter((line) => line.startsWith("|")).slice(2);
  expect(rows.length).toBeGreaterThan(20);
  const references = rows.flatMap((row) => row.split("|")[2].trim().split("; "));
  expect(references.filter((reference) => !exists(reference))).toEqual([]);
});

test.each([
  "",
  "the kill case",
  "case `no_such_case`",
  "`member/no_such_file`",
  "`simulation/checkers/no_such_file.ts`",
  '`member/cluster`: "no such test"',
  '`member/cluster`: "linearizable reads", "no such test"',
])("the reference '%s' is rejected", (reference) => {
  expect(exists(reference)).toBe(false);
});
