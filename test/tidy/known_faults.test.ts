/** Each tolerated fault has a known limit in the manual, and only one file that tolerates it. */
import { expect, test } from "bun:test";
import { globSync, readFileSync } from "node:fs";
import { KNOWN_FAULTS } from "../harness/known_faults.ts";

const PAGE = readFileSync("docs/reference/known-limits.md", "utf8");
const SOURCES = globSync("**/*.ts", { cwd: "test" }).filter((file) => !file.endsWith(".test.ts"))
  .map((file) => ({ file, text: readFileSync(`test/${file}`, "utf8") }));
const TOLERANCE = /(?:expectedFailureOf\(|expectFailure\(|knownFault:|the known fault)\s*"([^"]+)"/g;

test.each(Object.keys(KNOWN_FAULTS))("the manual states the limit %j", (title) => {
  expect(PAGE.includes(`\n### ${title}\n`)).toBe(true);
});

test("a known fault is tolerated exactly where the list says", () => {
  const found = SOURCES.flatMap(({ file, text }) =>
    [...text.matchAll(TOLERANCE)].map(([, title]) => `${file}: ${title}`)
  );
  const listed = Object.entries(KNOWN_FAULTS).map(([title, { file }]) => `${file}: ${title}`);
  expect(found.sort()).toEqual(listed.sort());
});
