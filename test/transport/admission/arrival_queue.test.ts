import { expect, test } from "bun:test";
import { BEGINNING_CONNECTIONS_MAX } from "../../../src/transport/admission/arrival_queue.ts";
import { ArrivalQueue, Scheduler, TimeAccount } from "../../../src/transport/admission/mod.ts";
import { ManualClock } from "../rpc/clock.ts";

test("the newest address goes first, then addresses take turns, and a closed connection is left out", async () => {
  const clock = new ManualClock();
  const queue = new ArrivalQueue(clock);
  const served: string[] = [];
  for (let i = 0; i < BEGINNING_CONNECTIONS_MAX; i++) queue.noteBegun(new TimeAccount());
  for (const address of ["proxy:1", "proxy:2", "proxy:3", "closed:1", "page:1", "probe:1"]) {
    const leave = queue.add(address, () => served.push(address));
    if (address === "closed:1") leave();
  }
  await clock.settle();
  expect(served).toEqual(["probe:1", "proxy:1", "page:1", "proxy:2", "proxy:3"]);
  expect(queue.isOpen).toBe(true);
});

test("a burst begins only as fast as its connections get their turns", async () => {
  const clock = new ManualClock();
  const scheduler = Scheduler.of(clock);
  const queue = new ArrivalQueue(clock);
  let begunCount = 0;
  let doneCount = 0;
  let openCountMax = 0;
  const serve = (): void => {
    const account = new TimeAccount();
    openCountMax = Math.max(openCountMax, ++begunCount - doneCount);
    scheduler.later(account, () => doneCount++);
    queue.noteBegun(account);
  };
  for (let i = 0; i < 500; i++) {
    if (queue.isOpen) serve();
    else queue.add(`host${i}:1`, serve);
  }
  await clock.settle();
  expect([doneCount, openCountMax]).toEqual([500, BEGINNING_CONNECTIONS_MAX]);
});
