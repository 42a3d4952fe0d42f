import { expect, test } from "bun:test";
import { sleep } from "../../src/io/clock.ts";
import { TaskGroup } from "../../src/io/tasks.ts";
import { SimulatedClock } from "../harness/simulated_clock.ts";

test("a group's timers run until it stops, and none starts afterwards", async () => {
  const clock = new SimulatedClock();
  const tasks = new TaskGroup(clock);
  const seen: string[] = [];
  tasks.after(10, () => seen.push("once"));
  tasks.after(10, () => seen.push("canceled")).cancel();
  tasks.after(100, () => seen.push("late"));
  tasks.every(20, () => seen.push("tick"));
  await clock.advance(50);
  tasks.defer(() => seen.push("deferred"));
  tasks.stop();
  tasks.every(1, () => seen.push("after the stop"));
  tasks.run(async () => seen.push("task"));
  expect(clock.timerCount).toBe(0);
  await clock.advance(200);
  expect(seen).toEqual(["once", "tick", "tick"]);
});

test("a stop ends a task at its sleep, and calls the listeners in order", async () => {
  const clock = new SimulatedClock();
  const tasks = new TaskGroup(clock);
  const seen: string[] = [];
  tasks.onStop(() => seen.push("first"));
  tasks.run(async () => {
    try {
      for (;;) await tasks.sleep(10);
    } catch (error) {
      seen.push((error as Error).message);
      throw error;
    }
  });
  await clock.advance(35);
  tasks.stop(new Error("the reason"));
  tasks.onStop(() => seen.push("second"));
  await clock.settle();
  expect(seen).toEqual(["first", "second", "the reason"]);
  expect(clock.timerCount).toBe(0);
  expect(() => tasks.throwIfStopped()).toThrow("the reason");
});

test("a sleep does not begin once its signal is aborted", async () => {
  const clock = new SimulatedClock();
  await expect(sleep(clock, 10, AbortSignal.abort(new Error("early")))).rejects.toThrow("early");
  expect(clock.timerCount).toBe(0);
});
