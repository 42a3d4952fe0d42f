import { expect, test } from "bun:test";
import { timestampOf, timeText } from "../../../src/base/text/time_text.ts";

test("a time is written in UTC, and never rounded up", () => {
  const ms = Date.UTC(2024, 1, 29, 23, 59, 59, 999) + 0.9;
  expect(timestampOf(ms)).toBe("2024-02-29T23:59:59.999Z");
  expect(timeText(ms)).toBe("2024-02-29T23:59:59Z");
});

test.each([NaN, Infinity, -1e17])("%d is written as an invalid time", (ms) => {
  expect(timeText(ms)).toBe("an invalid time");
});
