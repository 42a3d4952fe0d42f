import { expect, test } from "bun:test";
import fc from "fast-check";
import { textToEdit, textToSave } from "../../../src/console/parts/editable_text.ts";

const EDITS: readonly (readonly [what: string, stored: string, from: string, to: string, saved: string])[] = [
  ["CRLF", "one\r\ntwo\r\n", "two\n", "two\nx\n", "one\r\ntwo\r\nx\r\n"],
  ["CR", "one\rtwo", "one", "1", "1\rtwo"],
  ["mixed line endings", "a\r\nb\nc\r\nd\n", "b\n", "B\nnew\n", "a\r\nB\nnew\nc\r\nd\n"],
  ["mixed line endings around a deleted line", "a\r\nb\r\nc\nd", "b\n", "", "a\r\nc\nd"],
  ["a byte order mark", "\ufeffa\n", "a", "b", "\ufeffb\n"],
  ["minified JSON with a final newline", '{"a":"x y","n":1.50}\n', "1.50", "2.50", '{"a":"x y","n":2.50}\n'],
  ["JSON with spaces", '{"a": 1, "b": [1, 2]}', '"a": 1', '"a": 3', '{"a": 3, "b": [1, 2]}'],
  ["JSON with tabs and CRLF", '{\r\n\t"a": 1\r\n}\r\n', "1", "2", '{\r\n\t"a": 2\r\n}\r\n'],
];

for (const [what, stored, from, to, saved] of EDITS) {
  test(`an edit keeps the rest of a value with ${what}`, () => {
    expect(textToSave(stored, textToEdit(stored).replace(from, to))).toBe(saved);
  });
}

test("minified JSON is edited indented", () => {
  expect(textToEdit('{"a":[1]}')).toBe('{\n  "a": [\n    1\n  ]\n}');
});

test("a value that was not edited is saved as it was", () => {
  const pieces = fc.array(fc.constantFrom("\r", "\n", "\r\n", " ", "a", "{", "}", "[", "]", "1", '"'));
  fc.assert(fc.property(fc.oneof(fc.json(), pieces.map((each) => each.join(""))), (stored) => {
    expect(textToSave(stored, textToEdit(stored))).toBe(stored);
  }));
});
