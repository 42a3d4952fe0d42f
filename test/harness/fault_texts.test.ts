import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { AssertionError } from "../../src/base/assert.ts";
import { faultText } from "../../src/terminal/fault_text.ts";
import { FAULT_TEXT, QUARANTINE_TEXT } from "./fault_texts.ts";

test("a failed assertion is recognized in a log field, and any fault in the error of a command", () => {
  expect(new AssertionError("a chunk extends its timeline").message).toMatch(FAULT_TEXT);
  expect(faultText(new RangeError("offset is out of bounds"))).toMatch(FAULT_TEXT);
  expect("the connection was lost before the response").not.toMatch(FAULT_TEXT);
});

const { missing, one } = JSON.parse('{"one":1}');
const recurse = (): number => 1 + recurse();

test.each<[string, () => unknown]>([
  ["a field of undefined", () => missing.field],
  ["a call of a number", () => one()],
  ["destructuring undefined", () => (({ field }) => field)(missing)],
  ["spreading a number", () => [...one]],
  ["endless recursion", recurse],
  ["a read beyond a view", () => new DataView(new ArrayBuffer(1)).getUint32(0)],
  ["a copy beyond an array", () => new Uint8Array(1).set([1, 2])],
  ["a view beyond its buffer", () => new Uint8Array(new ArrayBuffer(1), 0, 2)],
  ["a negative length", () => new Uint8Array(-1)],
  ["the sum of a bigint and a number", () => 1n + one],
  ["a bigint from undefined", () => BigInt(missing)],
  ["a bigint from NaN", () => BigInt(NaN)],
  ["a date from NaN", () => new Date(NaN).toISOString()],
])("%s is recognized by its message alone", (_what, fail) => {
  expect(fail).toThrow(FAULT_TEXT);
});

test("the server log of a member that enters quarantine is recognized", () => {
  const source = readFileSync(new URL("../../src/member/integrity/quarantine.ts", import.meta.url), "utf8");
  const lines = source.split("\n").filter((line) => /log\.error\(".*serves no clients/.test(line));
  expect(lines.map((line) => QUARANTINE_TEXT.test(line))).toEqual([true, true]);
});
