import { expect, test } from "bun:test";
import { RevisionTimes } from "../../../src/member/facade/revision_times.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";

interface World {
  revision: number;
  readonly clock: SimulatedClock;
  readonly disk: SimulatedDisk;
}

async function startTimes(world: World, path = "times"): Promise<RevisionTimes> {
  const { clock, disk } = world;
  const revision = () => world.revision;
  const times = new RevisionTimes({
    clock,
    disk,
    log: silentLogger,
    path,
    revision,
    whenDurable: () => Promise.resolve(),
    countMax: 1000,
  });
  await clock.run(times.start());
  return times;
}

function world(): World {
  return { revision: 1, clock: new SimulatedClock(), disk: new SimulatedDisk({ seed: 1 }) };
}

test("each change has the second in which it was made, after a restart too", async () => {
  const here = world();
  const times = await startTimes(here);
  const beganMs = here.clock.wallMs();
  for (let i = 0; i < 30; i++) {
    here.revision += 2;
    await here.clock.advance(1000);
  }
  const secondsOf = (times: RevisionTimes, revision: number) => Math.round((times.timeOf(revision) - beganMs) / 1000);
  expect([2, 3, 4, 21, 61].map((revision) => secondsOf(times, revision))).toEqual([1, 1, 2, 10, 30]);
  expect(times.timeOf(1)).toBe(0);
  await here.clock.run(times.stop());
  // Something happens while nobody takes notes.
  here.revision += 10;
  await here.clock.advance(5000);
  const again = await startTimes(here);
  expect([2, 21, 61].map((revision) => secondsOf(again, revision))).toEqual([1, 10, 30]);
  expect(again.timeOf(70)).toBe(0);
  here.revision++;
  expect(secondsOf(again, 72)).toBe(35);
  await here.clock.run(again.stop());
});

test("notes are bounded, and reach back to the beginning more and more roughly", async () => {
  const here = world();
  const times = await startTimes(here);
  const beganMs = here.clock.wallMs();
  for (let i = 0; i < 3000; i++) {
    here.revision++;
    await here.clock.advance(1000);
  }
  for (const revision of [2, 100, 1500, 2999]) {
    const offMs = times.timeOf(revision) - beganMs - (revision - 1) * 1000;
    expect(offMs).toBeGreaterThanOrEqual(0);
    // 1000 notes tell a time to a part in 62 of its age.
    expect(offMs).toBeLessThanOrEqual(1000 + (3000 - revision) * 1000 / 62);
  }
  await here.clock.run(times.stop());
});

test("a file that holds something else, or breaks off, is no harm", async () => {
  const here = world();
  const file = await here.clock.run(here.disk.open("times", { write: true, create: true }));
  await here.clock.run(file.write(new Uint8Array(100).fill(0xff), 0));
  await here.clock.run(file.close());
  const times = await startTimes(here);
  expect(times.timeOf(1)).toBe(0);
  here.revision = 5;
  await here.clock.advance(1000);
  await here.clock.run(times.stop());
  expect((await startTimes(here)).timeOf(5)).toBeGreaterThan(0);
});

test.each([3_600_000, -3_600_000])("a step of the clock by %i ms makes no revision older", async (stepMs) => {
  const here = world(), { clock } = here, wallMs = clock.wallMs.bind(clock);
  /** A revision every 10 s. */
  const write = async (...revisions: number[]) => {
    for (here.revision of revisions) await clock.advance(10_000);
  };
  const first = await startTimes(here);
  await write(2, 3);
  await clock.run(first.stop());
  const times = await startTimes(here);
  clock.wallMs = () => wallMs() + stepMs;
  await write(4, 5);
  expect([5, 15, 25, 35, 45].map((seconds) => times.revisionBefore(seconds * 1000))).toEqual([5, 4, 3, 2, 0]);
  await clock.run(times.stop());
  // The step back is in the file too.
  if (stepMs < 0) clock.wallMs = wallMs;
  expect((await startTimes(here)).revisionBefore(35_000)).toBe(stepMs < 0 ? 2 : 3);
});

test("a time gives the last revision noted by then, and is exact only where the notes prove it", async () => {
  const here = world();
  const times = await startTimes(here);
  const beganMs = here.clock.wallMs();
  const at = (times: RevisionTimes, seconds: number) => {
    const { before, after, isExact } = times.around(beganMs + seconds * 1000);
    return [before?.revision, after?.revision, isExact];
  };
  for (const revision of [5, 9]) {
    await here.clock.advance(9500);
    here.revision = revision;
    await here.clock.advance(10_500);
  }
  expect([-1, 3, 9.7, 15, 35].map((seconds) => at(times, seconds))).toEqual([
    [undefined, 5, false],
    [1, 5, true],
    [1, 5, false],
    [5, 9, true],
    [9, undefined, true],
  ]);
  here.revision = 10;
  expect(at(times, 35)).toEqual([9, 10, true]);
  await here.clock.run(times.stop());
  here.revision = 20;
  await here.clock.advance(60_000);
  const again = await startTimes(here);
  await here.clock.advance(5000);
  expect([15, 70, 102].map((seconds) => at(again, seconds))).toEqual([[5, 9, false], [10, 20, false], [
    20,
    undefined,
    true,
  ]]);
  expect(again.around(beganMs + 70_000).after!.ms).toBe(0);
  await here.clock.run(again.stop());
});
