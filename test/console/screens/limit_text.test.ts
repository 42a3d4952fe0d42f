import { expect, test } from "bun:test";
import { parseLimit } from "../../../src/console/screens/namespaces/limit_text.ts";

test("a limit is read as the console prints it, and is empty if there is none", () => {
  expect(["", "7", "1,000", "12,345,678"].map((text) => parseLimit(text, "count", "Keys")))
    .toEqual([0n, 7n, 1000n, 12_345_678n]);
  expect(parseLimit("1,500 MB", "size", "Quota")).toBe(1_500_000_000n);
});

test.each(["1,5", "0,500", "1,0000", "1,000,0", ",100", "-1", "1.5"])("%s is not a number of keys", (text) => {
  expect(() => parseLimit(text, "count", "Keys")).toThrow("Keys must be a whole number, or empty.");
});

test("a limit of 0 is refused, because it would mean no limit", () => {
  expect(() => parseLimit("0", "count", "Keys")).toThrow("Keys must be more than 0, or empty for no limit.");
  expect(() => parseLimit("0 MB", "size", "Quota")).toThrow("Quota must be more than 0");
});
