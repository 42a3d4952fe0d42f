import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { AssertionError } from "../../src/base/assert.ts";
import { faultText } from "../../src/terminal/fault_text.ts";
import { FAULT_TEXT, QUARANTINE_TEXT } from "./fault_texts.ts";

test("a failed assertion is recognized in a log field, and any fault in the error of a command", () => {
  expect(new AssertionError("a chunk extends its timeline").message).toMatch(FAULT_TEXT);
  expect(faultText(new RangeError("offset is out of bounds"))).toMatch(FAULT_TEXT);
  expect(() => JSON.parse("{}").missing.field).toThrow(FAULT_TEXT);
  expect("the connection was lost before the response").not.toMatch(FAULT_TEXT);
});

test("the server log of a member that enters quarantine is recognized", () => {
  const source = readFileSync(new URL("../../src/member/integrity/quarantine.ts", import.meta.url), "utf8");
  const lines = source.split("\n").filter((line) => /log\.error\(".*serves no clients/.test(line));
  expect(lines.map((line) => QUARANTINE_TEXT.test(line))).toEqual([true, true]);
});
