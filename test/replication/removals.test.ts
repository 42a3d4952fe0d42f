import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { OTHER_REMOVALS } from "./group/removals.ts";

test("each removal of a rule without a number still fits the sources", () => {
  const read = (file: string) => readFileSync(`${import.meta.dirname}/../../${file}`, "utf8");
  const stale = Object.values(OTHER_REMOVALS).flat().filter(([file, before]) => read(file).split(before).length !== 2);
  expect(stale).toEqual([]);
});
