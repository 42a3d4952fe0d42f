import { expect, test } from "bun:test";
import { silentLogger } from "../../../src/io/log.ts";
import { FrontSupervisor } from "../../../src/server/fronts/supervisor.ts";
import { ManualClock } from "../../transport/rpc/clock.ts";

function superviseTwo() {
  const clock = new ManualClock();
  const fronts = [0, 1].map((front) => ({ progress: 0, interruptConnections: () => note("interrupted", { front }) }));
  const lines: unknown[] = [];
  const note = (message: string, fields: unknown) => void lines.push([message, fields]);
  const supervisor = new FrontSupervisor(clock, { ...silentLogger, info: note, error: note });
  fronts.forEach((front, number) => supervisor.add(front, number));
  const run = async (seconds: number, running: number[]) => {
    for (let i = 0; i < seconds; i++) {
      for (const number of running) fronts[number].progress++;
      await clock.advance(1000);
    }
  };
  return { supervisor, fronts, lines, run };
}

test("a thread without progress loses its connections and is reported once, until it runs again", async () => {
  const { supervisor, fronts, lines, run } = superviseTwo();
  await run(12, [0]);
  expect(supervisor.stall).toMatchObject({ code: "FRONT_THREAD_STALLED", text: expect.stringContaining("1 front") });
  expect(fronts.map((front) => supervisor.isSilent(front))).toEqual([false, true]);
  await run(1, [0, 1]);
  expect(supervisor.stall).toBeUndefined();
  expect(lines).toEqual(
    ["has stalled", "interrupted", "runs again"].map((text) => [expect.stringContaining(text), { front: 1 }]),
  );
});

test("threads that are busy for seconds at a time have not stalled", async () => {
  const { lines, run } = superviseTwo();
  for (let i = 0; i < 5; i++) {
    await run(9, []);
    await run(1, [0, 1]);
  }
  expect(lines).toEqual([]);
});
