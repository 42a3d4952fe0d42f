import { expect, test } from "bun:test";
import { silentLogger } from "../../../src/io/log.ts";
import { FrontSupervisor } from "../../../src/server/fronts/supervisor.ts";
import { ManualClock } from "../../transport/rpc/clock.ts";

function superviseTwo() {
  const clock = new ManualClock();
  const fronts = [{ progress: 0 }, { progress: 0 }];
  const lines: unknown[] = [];
  const note = (message: string, fields: unknown) => void lines.push([message, fields]);
  const supervisor = new FrontSupervisor(fronts, clock, { ...silentLogger, info: note, error: note });
  const run = async (seconds: number, running: number[]) => {
    for (let i = 0; i < seconds; i++) {
      for (const number of running) fronts[number].progress++;
      await clock.advance(1000);
    }
  };
  return { supervisor, lines, run };
}

test("a thread without progress is reported once, and only until it runs again", async () => {
  const { supervisor, lines, run } = superviseTwo();
  await run(12, [0]);
  expect(supervisor.stall).toMatchObject({ code: "FRONT_THREAD_STALLED", text: expect.stringContaining("1 front") });
  await run(1, [0, 1]);
  expect(supervisor.stall).toBeUndefined();
  expect(lines).toEqual(["has stalled", "runs again"].map((text) => [expect.stringContaining(text), { front: 1 }]));
});

test("threads that are busy for seconds at a time have not stalled", async () => {
  const { lines, run } = superviseTwo();
  for (let i = 0; i < 5; i++) {
    await run(9, []);
    await run(1, [0, 1]);
  }
  expect(lines).toEqual([]);
});
