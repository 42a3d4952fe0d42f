import { expect, test } from "bun:test";
import { exponentialBounds, Histogram, RecentQuantiles } from "../../src/base/histogram.ts";

test("bounds grow by their factor", () => {
  expect(exponentialBounds(1, 2, 5)).toEqual([1, 2, 4, 8, 16]);
});

test("an observation counts in the first bucket that holds it, its bound included", () => {
  const histogram = new Histogram([1, 2, 4]);
  for (const value of [0.5, 1, 1.5, 2, 4, 4.1, 100]) histogram.observe(value);
  expect(histogram.counts).toEqual([2, 2, 1, 2]);
  expect([histogram.count, histogram.sum]).toEqual([7, 113.1]);
});

test("a slow observation leaves the recent quantile after the window's steps", () => {
  const histogram = new Histogram([1, 100]);
  const recent = new RecentQuantiles(3);
  histogram.observe(100);
  const seen = [0, 1, 2].map(() => {
    recent.step(histogram);
    histogram.observe(1);
    return recent.quantile(histogram, 1);
  });
  expect(seen).toEqual([100, 100, 1]);
});
