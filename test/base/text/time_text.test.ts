import { expect, test } from "bun:test";
import fc from "fast-check";
import { timeText } from "../../../src/base/text/time_text.ts";

test("times are written as every other program writes them", () => {
  const times = fc.integer({ min: -62_000_000_000_000, max: 250_000_000_000_000 });
  fc.assert(fc.property(times, (ms) => {
    expect(timeText(ms)).toBe(new Date(Math.floor(ms / 1000) * 1000).toISOString().replace(".000Z", "Z"));
  }));
});
