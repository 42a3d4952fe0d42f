import { expect, test } from "bun:test";
import { utf8, utf8Text } from "../../../../src/base/bytes.ts";
import { JsonValues } from "../../../../src/http/routes/json/mod.ts";

test("after a large value, a stream keeps only the beginning of the next one", () => {
  const values = new JsonValues();
  values.feed(utf8(`{"a":"${"x".repeat(100_000)}"}{"b"`));
  expect([values.next()?.length, values.next(), values.shrink()]).toEqual([100_008, undefined, 4]);
  values.feed(utf8(":1}"));
  expect(utf8Text(values.next()!)).toBe('{"b":1}');
});
