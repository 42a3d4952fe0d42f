import { expect, test } from "bun:test";
import { AgeClock, SETTLING_MS } from "../../src/io/age_clock.ts";
import { SimulatedClock } from "../harness/simulated_clock.ts";

const YEAR_MS = 365 * 86_400_000;

/** Starts a process with a wall clock that is `aheadMs` ahead, an hour after the last one. */
function start(aheadMs: number) {
  const clock = new SimulatedClock();
  const lastRunMs = clock.wallMs() - 3_600_000;
  clock.wallOffsetMs = aheadMs;
  const ages = new AgeClock(clock);
  return { clock, ageMs: () => ages.nowMs(lastRunMs) - lastRunMs };
}

test("downtime counts only after ten minutes", async () => {
  const { clock, ageMs } = start(0);
  await clock.advance(SETTLING_MS - 1);
  expect(ageMs()).toBe(SETTLING_MS - 1);
  await clock.advance(1);
  expect(ageMs()).toBe(3_600_000 + SETTLING_MS);
});

test.each([10_000, SETTLING_MS])("a clock that is a year ahead for %d ms adds no age", async (wrongMs) => {
  const { clock, ageMs } = start(YEAR_MS);
  expect(ageMs()).toBe(0);
  await clock.advance(wrongMs);
  clock.wallOffsetMs = 0;
  await clock.advance(SETTLING_MS);
  expect(ageMs()).toBe(3_600_000 + wrongMs + SETTLING_MS);
});

test("a later jump adds no age, and a step back stops it only while it lasts", async () => {
  const { clock, ageMs } = start(0);
  await clock.advance(SETTLING_MS);
  const trueMs = ageMs();
  clock.wallOffsetMs = -YEAR_MS;
  expect(ageMs()).toBeLessThan(0);
  clock.wallOffsetMs = YEAR_MS;
  expect(ageMs()).toBe(trueMs);
});
