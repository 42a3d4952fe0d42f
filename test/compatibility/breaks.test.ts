import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { sectionOf } from "../docs/page.ts";
import { BREAKS } from "./breaks.ts";

const unreleased = sectionOf(readFileSync("CHANGELOG.md", "utf8"), "Unreleased");
const section = unreleased.split(/^### /m).find((part) => part.startsWith("Breaks\n")) ?? "";
const entries = section.split(/^- /m).slice(1).map((entry) => entry.replace(/\s+/g, " "));

test("the changelog lists exactly the intended breaks", () => {
  const titles = entries.map((entry) => /^\*\*(.*?)\*\*/.exec(entry)?.[1] ?? entry);
  expect(titles.sort()).toEqual(BREAKS.map(({ title }) => title).sort());
});

test("each break in the changelog states its gain and its upgrade step", () => {
  expect(entries.filter((entry) => !/ Gain: \S.* Step: \S/.test(entry))).toEqual([]);
});
