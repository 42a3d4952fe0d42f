import { expect, test } from "bun:test";
import { RevisionTimes } from "../../../src/member/times/revision_times.ts";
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
    isFollowing: () => true,
    catchUp: (settle) => settle(true),
    countMax: 1000,
  });
  await clock.run(times.start(Promise.resolve()));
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
  // Revisions are written while no times are recorded.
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
    // With 1,000 samples, the error of a revision's time is at most 1/62 of its age.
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
  const here = world();
  const { clock } = here;
  const wallMs = clock.wallMs.bind(clock);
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
  const aged = (times: RevisionTimes) => [5, 15, 25, 35, 45].map((seconds) => times.revisionBefore(seconds * 1000));
  expect(aged(times)).toEqual([5, 4, 3, 2, 0]);
  await clock.run(times.stop());
  expect(aged(await startTimes(here))).toEqual([5, 4, 3, 2, 0]);
});

const MINUTE_MS = 60_000;
const YEAR_MS = 365 * 86_400_000;

/** Runs a process that writes one revision a minute. Returns the revision that is `ageMs` old at its end. */
async function live(here: World, minutes: number, ageMs: number, afterFirst = () => {}): Promise<number> {
  const times = await startTimes(here);
  for (let i = 0; i < minutes; i++) {
    here.revision++;
    await here.clock.advance(MINUTE_MS);
    if (i === 0) afterFirst();
    expect(times.revisionBefore(ageMs)).toBeLessThanOrEqual(Math.max(0, here.revision - ageMs / MINUTE_MS + 1));
  }
  const revision = times.revisionBefore(ageMs);
  await here.clock.run(times.stop());
  return revision;
}

test("a clock that is a year ahead at a start ages no revision, and stops none from aging", async () => {
  const here = world();
  const ageMs = 30 * MINUTE_MS;
  expect(await live(here, 5, ageMs)).toBe(0);
  for (let boot = 0; boot < 2; boot++) {
    here.clock.wallOffsetMs = YEAR_MS;
    await live(here, 12, ageMs, () => here.clock.wallOffsetMs = 0);
  }
  for (let restart = 0; restart < 10; restart++) await live(here, 5, ageMs);
  expect(await live(here, 5, ageMs)).toBeGreaterThanOrEqual(here.revision - 31);
});

test("neither downtime nor a clock that stays ahead through several starts counts as age", async () => {
  const here = world();
  const ageMs = 60 * MINUTE_MS;
  await live(here, 3, ageMs);
  await here.clock.advance(86_400_000);
  here.clock.wallOffsetMs = YEAR_MS;
  for (let start = 0; start < 3; start++) expect(await live(here, 15, ageMs)).toBe(0);
  expect(await live(here, 15, ageMs)).toBeGreaterThanOrEqual(3);
});

test("history expires under more restarts than the file keeps, and under crashes of an idle member", async () => {
  const here = world();
  for (let start = 0; start < 300; start++) await live(here, 1, 200 * MINUTE_MS);
  expect(await live(here, 1, 200 * MINUTE_MS)).toBeGreaterThan(1);
  for (let start = 0; start < 5; start++) {
    await startTimes(here);
    await here.clock.advance(MINUTE_MS);
    // The process ends without a stop, since its clock no longer runs.
    Object.assign(here, { clock: new SimulatedClock() });
  }
  expect((await startTimes(here)).revisionBefore(2 * MINUTE_MS)).toBe(here.revision);
});

/** Returns the revision at `ms`, or "refused" if `momentAt` would refuse that time. */
function revisionAt(times: RevisionTimes, ms: number): number | "refused" {
  const { before, after } = times.around(ms);
  return before === undefined || after?.ms === 0 ? "refused" : before.revision;
}

test.each(
  [
    // The machine has slept, or its clock was an hour behind. So revisions 2 to 4 may be from the minutes 60 to 62.
    [60, [[1.5, "refused"], [30, "refused"], [61.5, "refused"], [62.5, 4], [63.5, 5], [64.5, 6]]],
    // The minutes 1 to 3 have occurred twice.
    [-2, [[1.5, "refused"], [2.5, 6], [3.5, 7]]],
  ] as const,
)("after a jump by %d minutes, a time is refused only if the jump matters", async (minutes, expected) => {
  const here = world();
  await live(here, 2, YEAR_MS);
  const earlier = { ms: here.clock.wallMs() - 1000, revision: here.revision };
  await here.clock.advance(10 * MINUTE_MS);
  const beganMs = here.clock.wallMs();
  const times = await startTimes(here);
  // The table counts this process's revisions from 2.
  const offset = here.revision - 1;
  for (let minute = 0; minute < 6; minute++) {
    if (minute === 3) here.clock.wallOffsetMs = minutes * MINUTE_MS;
    if (minute === 3) await here.clock.advance(1000);
    here.revision++;
    await here.clock.advance(MINUTE_MS);
  }
  const check = (times: RevisionTimes) => {
    expect(expected.map(([minute]) => revisionAt(times, beganMs + minute * MINUTE_MS)))
      .toEqual(expected.map(([, found]) => found === "refused" ? found : found + offset));
    expect(revisionAt(times, earlier.ms)).toBe(earlier.revision);
    expect(Math.round((times.timeOf(offset + 2) - beganMs) / 1000)).toBe(1);
  };
  check(times);
  await here.clock.run(times.stop());
  check(await startTimes(here));
});

test("no time is refused because of an ordinary restart", async () => {
  const here = world();
  const expected: [number, number][] = [];
  for (let start = 0; start < 3; start++) {
    await live(here, 1, YEAR_MS);
    expected.push([here.clock.wallMs() - 30_000, here.revision], [here.clock.wallMs() + 30_000, here.revision]);
    await here.clock.advance(60 * MINUTE_MS);
  }
  const times = await startTimes(here);
  expect(expected.map(([ms]) => [ms, revisionAt(times, ms)])).toEqual(expected);
});

test("a run whose clock was behind does not pass for the state of an earlier time", async () => {
  const here = world();
  await live(here, 3, YEAR_MS);
  const ms = here.clock.wallMs() - 90_000;
  here.clock.wallOffsetMs = -86_400_000;
  await live(here, 1, YEAR_MS);
  here.clock.wallOffsetMs = 0;
  expect(revisionAt(await startTimes(here), ms)).toBe("refused");
});

test("a run whose clock was never corrected does not keep later revisions young", async () => {
  const here = world();
  const ageMs = 12 * MINUTE_MS;
  here.clock.wallOffsetMs = YEAR_MS;
  await live(here, 2, ageMs);
  here.clock.wallOffsetMs = 0;
  for (let restart = 0; restart < 4; restart++) await live(here, 5, ageMs);
  expect(await live(here, 5, ageMs)).toBeGreaterThanOrEqual(here.revision - 13);
});

test("a time before a start with a late clock still gives the revision of that time", async () => {
  const here = world();
  await live(here, 3, YEAR_MS);
  const ms = here.clock.wallMs();
  const { revision } = here;
  here.clock.wallOffsetMs = -86_400_000;
  await live(here, 1, YEAR_MS, () => here.clock.wallOffsetMs = 0);
  expect((await startTimes(here)).around(ms).before?.revision).toBe(revision);
});

test.each([1, 2])("%d runs whose clock was behind throughout make their possible times uncertain", async (count) => {
  const here = world();
  await live(here, 1, YEAR_MS);
  const earlierMs = here.clock.wallMs() - 30_000;
  await here.clock.advance(10 * MINUTE_MS);
  const downMs = here.clock.wallMs() - MINUTE_MS;
  here.clock.wallOffsetMs = -60 * MINUTE_MS;
  for (let start = 0; start < count; start++) await live(here, 1, YEAR_MS);
  here.clock.wallOffsetMs = 0;
  await live(here, 1, YEAR_MS);
  const times = await startTimes(here);
  expect([earlierMs, downMs, here.clock.wallMs() - 30_000].map((ms) => revisionAt(times, ms)))
    .toEqual(["refused", "refused", here.revision]);
});

test("a run whose clock was ahead throughout does not hide its writes from their true time", async () => {
  const here = world();
  await live(here, 1, YEAR_MS);
  here.clock.wallOffsetMs = 60 * MINUTE_MS;
  await live(here, 3, YEAR_MS);
  here.clock.wallOffsetMs = 0;
  const ms = here.clock.wallMs() - 90_000;
  await here.clock.advance(10 * MINUTE_MS);
  await live(here, 1, YEAR_MS);
  await here.clock.advance(120 * MINUTE_MS);
  expect(revisionAt(await startTimes(here), ms)).toBe("refused");
});
