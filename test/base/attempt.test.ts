import { expect, test } from "bun:test";
import { attempt } from "../../src/base/errors/attempt.ts";

const failing = (error: Error) => () => {
  throw error;
};

test("attempt returns the result, or undefined for any error", () => {
  expect(attempt(() => 0)).toBe(0);
  expect(attempt(failing(new TypeError("any")))).toBeUndefined();
});

test("attempt throws an error that is not of the expected class", () => {
  expect(attempt(failing(new RangeError("expected")), RangeError)).toBeUndefined();
  expect(() => attempt(failing(new TypeError("a bug")), RangeError)).toThrow("a bug");
});
