import { expect, test } from "bun:test";
import { pause, systemClock, timeoutSignal } from "../../../src/io/system/clock/mod.ts";

test("a timer does not run before its delay", async () => {
  for (const delayMs of [0, 0.5, 3.7]) {
    const startMs = systemClock.monotonicMs();
    await new Promise<void>((resolve) => systemClock.after(delayMs, resolve));
    expect(systemClock.monotonicMs() - startMs).toBeGreaterThanOrEqual(delayMs);
  }
});

test("a delay beyond what the runtime's timers hold does not run at once", async () => {
  let hasRun = false;
  const timer = systemClock.after(9_000_000_000_000, () => hasRun = true);
  await new Promise<void>((resolve) => systemClock.after(20, resolve));
  timer.cancel();
  expect(hasRun).toBe(false);
});

test("what is overdue runs at once, and nothing is printed about it", async () => {
  const warnings: string[] = [];
  const listener = (warning: Error) => warnings.push(warning.message);
  process.on("warning", listener);
  await new Promise<void>((resolve) => systemClock.after(-10, resolve));
  await new Promise<void>((resolve) => systemClock.after(10, resolve));
  process.off("warning", listener);
  expect(warnings).toEqual([]);
});

test("a cancelled timer does not run", async () => {
  let count = 0;
  systemClock.after(1, () => count++).cancel();
  const interval = systemClock.every(1, () => count++);
  interval.cancel();
  await new Promise<void>((resolve) => systemClock.after(10, resolve));
  expect(count).toBe(0);
});

test("what is deferred runs after the promises that are already settled", async () => {
  const order: string[] = [];
  const deferred = new Promise<void>((resolve) => {
    systemClock.defer(() => {
      order.push("deferred");
      resolve();
    });
  });
  await Promise.resolve().then(() => order.push("promise"));
  await deferred;
  expect(order).toEqual(["promise", "deferred"]);
});

test("a periodic timer that shares wake-ups repeats until its own callback cancels it", async () => {
  let count = 0;
  await new Promise<void>((resolve) => {
    const timer = systemClock.every(100, () => {
      if (++count < 2) return;
      timer.cancel();
      systemClock.after(150, resolve);
    });
  });
  expect(count).toBe(2);
});

test("an interval, a pause and a timeout of 90 days do not end at once", async () => {
  const delayMs = 90 * 86_400_000;
  const stop = new AbortController();
  const ended: string[] = [];
  const timer = systemClock.every(delayMs, () => ended.push("interval"));
  const paused = pause(delayMs, stop.signal).then(() => ended.push("pause"));
  timeoutSignal(delayMs).onabort = () => ended.push("timeout");
  await pause(20);
  expect(ended).toEqual([]);
  timer.cancel();
  stop.abort();
  await paused;
});
