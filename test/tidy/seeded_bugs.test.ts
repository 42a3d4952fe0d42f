import { readFileSync } from "node:fs";
import { expect, test } from "bun:test";
import { HOLES } from "../api/access_oracle/holes.ts";
import { seededBugs } from "../simulation/mutants/seeded.ts";

test("every seeded bug of the simulation still finds the lines that it replaces", () => {
  const names = seededBugs().map(({ name }) => name);
  expect(names).toContain("without-stillHeld");
  expect(new Set(names).size).toBe(names.length);
});

test("every seeded hole in access control still finds the check that it leaves out", () => {
  for (const { name, file, preceding = "", check } of HOLES) {
    const count = readFileSync(file, "utf8").split(preceding + check).length - 1;
    expect({ name, file, count }).toEqual({ name, file, count: 1 });
  }
});
