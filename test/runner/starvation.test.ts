import { expect, test } from "bun:test";
import { stallDuring } from "./starvation.ts";

test.each([
  ["long before", 14, false],
  ["one election before", 16, true],
  ["during", 25, true],
  ["at the end of", 30.5, true],
  ["after", 32, false],
])("a stall %s an operation (second %d) can have delayed it: %p", (_, second, isCause) => {
  const stalls = [{ beganMs: second * 1000 - 1000, endedMs: second * 1000, evidence: "" }];
  const stall = stallDuring({ beganMs: 20_000, endedMs: 30_000 }, stalls);
  expect(stall !== undefined).toBe(isCause);
});
