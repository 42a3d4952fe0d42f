import { expect, test } from "bun:test";
import { harmlessJson } from "../../../src/terminal/output/mod.ts";

test("JSON has no raw control characters or bidirectional controls, and keeps its values", () => {
  const value = { text: "a\u009b31m\u202eb\u007f\u001b\n\u00e9" };
  expect(harmlessJson(value)).toBe('{"text":"a\\u009b31m\\u202eb\\u007f\\u001b\\n\u00e9"}');
  expect(JSON.parse(harmlessJson(value))).toEqual(value);
});
