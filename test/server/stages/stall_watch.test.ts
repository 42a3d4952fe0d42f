import { expect, test } from "bun:test";
import type { Clock } from "../../../src/io/clock.ts";
import { Bell, bellEnds } from "../../../src/io/stages/mod.ts";
import { watchForStall } from "../../../src/server/stages/stall_watch.ts";
import { wakerBy } from "../../harness/relay.ts";

test("a thread is stalled after two checks without an answer, and runs again with its next one", async () => {
  const due: (() => void)[] = [];
  const waker = wakerBy((wake) => due.push(wake));
  const [bell] = bellEnds().map((end) => new Bell(end, waker));
  let check = (): void => {};
  const clock = { every: (_ms: number, callback: () => void) => void (check = callback) } as unknown as Clock;
  let isStalled = false;
  watchForStall(clock, bell, (is) => isStalled = is);
  const states = [];
  for (const runs of [true, false, true, false, false, false, true, true]) {
    await Promise.resolve();
    while (runs && due.length > 0) due.shift()!();
    check();
    states.push(isStalled);
  }
  expect(states).toEqual([false, false, false, false, true, true, false, false]);
});
