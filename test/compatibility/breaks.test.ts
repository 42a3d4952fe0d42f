import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { BREAKS } from "./breaks.ts";

/** The first section has the changes since the last release. It is "Unreleased" until the version is set. */
const newest = readFileSync("CHANGELOG.md", "utf8").split(/^## /m)[1];
const section = newest.split(/^### /m).find((part) => part.startsWith("Breaks\n")) ?? "";
const entries = section.split(/^- /m).slice(1).map((entry) => entry.replace(/\s+/g, " "));

test("the changelog lists exactly the intended breaks", () => {
  const titles = entries.map((entry) => /^\*\*(.*?)\*\*/.exec(entry)?.[1] ?? entry);
  expect(titles.sort()).toEqual(BREAKS.map(({ title }) => title).sort());
});

test("each break in the changelog states its gain and its upgrade step", () => {
  expect(entries.filter((entry) => !/ Gain: \S.* Step: \S/.test(entry))).toEqual([]);
});
