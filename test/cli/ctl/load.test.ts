import { expect, test } from "bun:test";
import { verdict } from "../../../src/cli/ctl/check.ts";
import { Latencies } from "../../../src/cli/ctl/latencies.ts";
import { Measured, runLoad } from "../../../src/cli/ctl/load.ts";
import { EtcdError } from "../../../src/client/mod.ts";

test("percentiles are right within one percent, the slowest exactly", () => {
  const latencies = new Latencies();
  for (let ms = 1; ms <= 1000; ms++) latencies.add(ms);
  for (const percent of [10, 50, 90, 99]) {
    expect(Math.abs(latencies.percentileMs(percent) / (percent * 10) - 1)).toBeLessThan(0.011);
  }
  expect([latencies.count, latencies.slowestMs, latencies.percentileMs(100)]).toEqual([1000, 1000, 1000]);
  expect(latencies.meanMs).toBeCloseTo(500.5);
  expect(latencies.deviationMs).toBeCloseTo(288.67, 1);
  expect([new Latencies().percentileMs(99), new Latencies().deviationMs]).toEqual([0, 0]);
});

test("a load asks as often as it should, with all its clients, and counts errors", async () => {
  const clients = new Set<number>();
  let count = 0;
  const measured = await runLoad(
    { clientCount: 5, requestCount: 100, signal: new AbortController().signal },
    async (client) => {
      clients.add(client);
      await Promise.resolve();
      if (++count % 10 === 0) throw new EtcdError("UNAVAILABLE", "away");
    },
    () => {},
  );
  expect([clients.size, measured.latencies.count, [...measured.errors]]).toEqual([5, 90, [["away", 10]]]);
});

test("a rate is never exceeded", async () => {
  const plan = { clientCount: 10, rate: 200, durationMs: 200, signal: new AbortController().signal };
  const { latencies } = await runLoad(plan, () => Promise.resolve(), () => {});
  // A timer may fire a fraction of a millisecond early.
  expect(latencies.count).toBeLessThanOrEqual(41);
});

/** The verdict of `check perf` for this many responses a second, with these latencies in milliseconds. */
function verdictOn(perSecond: number, latencies: number[], errors: [string, number][] = []) {
  const measured = new Measured();
  for (const ms of latencies) measured.latencies.add(ms);
  for (const [text, count] of errors) measured.errors.set(text, count);
  Object.defineProperty(measured, "perSecond", { value: perSecond });
  return verdict(measured, 150);
}

test("check perf judges throughput, the slowest request and how much they vary, in etcdctl's words", () => {
  expect(verdictOn(149.7, [1, 2, 3])).toEqual({
    isPassed: true,
    lines: [
      "PASS: Throughput is 150 writes/s",
      "PASS: Slowest request took 0.003000s",
      "PASS: Stddev is 0.000816s",
      "PASS",
    ],
  });
  const slow = verdictOn(100, [1, 900], [["away", 3]]);
  expect(slow.isPassed).toBe(false);
  expect(slow.lines).toEqual([
    "FAIL: too many errors",
    "FAIL: ERROR(away) -> 3",
    "FAIL: Throughput too low: 101 writes/s",
    "Slowest request took too long: 0.900000s",
    "Stddev too high: 0.449500s",
    "FAIL",
  ]);
});
