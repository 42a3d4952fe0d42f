import { expect, test } from "bun:test";
import { MetricsPage } from "../../../src/observability/metrics/mod.ts";
import { gauge, type Metric } from "../../../src/observability/prometheus/mod.ts";
import type { Clock } from "../../../src/io/clock.ts";
import { systemClock } from "../../../src/io/system/mod.ts";

/** A metric with as many samples as a thousand peers have. */
const LARGE: Metric = gauge("b", "B.", Array.from({ length: 20_000 }, (_, i) => ({ labels: { n: `${i}` }, value: i })));

test("a long page is written in many turns, whole, and by name", async () => {
  let turnCount = 0;
  let nowMs = 0;
  // Each reading advances this clock by a millisecond.
  const clock: Clock = {
    ...systemClock,
    monotonicMs: () => nowMs++,
    defer: (callback) => {
      turnCount++;
      setImmediate(callback);
    },
  };
  const page = new MetricsPage(clock, () => [LARGE, gauge("a", "A.", 1)]);
  const text = new TextDecoder().decode(await page.read());
  expect(text).toStartWith("# HELP a A.\n# TYPE a gauge\na 1\n# HELP b B.\n");
  expect(text).toEndWith('b{n="19999"} 19999\n');
  const pieceCount = text.length / 8192;
  expect(turnCount).toBeGreaterThan(pieceCount / 4);
});

test("all who ask at once get one page, and the next one is new", async () => {
  let count = 0;
  const page = new MetricsPage(systemClock, () => [gauge("a", "A.", ++count)]);
  const [first, second] = await Promise.all([page.read(), page.read()]);
  expect(second).toBe(first);
  expect(new TextDecoder().decode(await page.read())).toContain("a 2\n");
});
