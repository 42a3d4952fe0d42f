import { expect, test } from "bun:test";
import { updateCrc32c } from "../../../src/base/crc32c.ts";
import { DiskError, WriteGivenUp } from "../../../src/io/disk.ts";
import type { Stage, StageMemory } from "../../../src/io/stages/mod.ts";
import { ArrayCursor, ContinuedCursor } from "../../../src/storage/bolt/mod.ts";
import { Database, type WritePace } from "../../../src/storage/database.ts";
import { SimulatedDisk, SimulatedRandom } from "../../harness/simulated_disk.ts";
import { simulatedStage } from "../../harness/simulated_stage.ts";
import { difference, GROWING, locatedSourceOf, type Location, mixedRows, readAll, sourceOf } from "./support.ts";

const PACE: WritePace = { turn: async () => {}, check() {} };
const random = new SimulatedRandom(1);
const [first, second] = [mixedRows(random, 0), mixedRows(random, 10_000)];

async function open(stage: Stage | undefined, disk: SimulatedDisk = new SimulatedDisk({ seed: 1 })) {
  await disk.makeDirectory("snap");
  return { database: await Database.open(disk, "snap", stage), bytes: () => disk.contents().get("snap/db")! };
}

/** Rewrites and appends, checks what the cursors were told, and returns a hash of the file. */
async function written(stage: Stage | undefined): Promise<number | bigint> {
  const { database, bytes } = await open(stage);
  const locations: Location[] = [];
  await database.rewrite([locatedSourceOf(first, locations)], PACE);
  await database.append(locatedSourceOf(second, locations), [], PACE);
  const file = bytes();
  const rows = [...first, ...second];
  const expected = rows.map(({ value }) => updateCrc32c(0, value));
  const found = locations.map(({ position }, i) => updateCrc32c(0, file, position, position + rows[i].value.length));
  expect([locations.map(({ checksum }) => checksum), found]).toEqual([expected, expected]);
  await (await database.read())!.verifyAll();
  return Bun.hash(file);
}

function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

test("the file and the checksums of its values are the same, whichever jobs a stage takes", async () => {
  let count = 0;
  const expected = await written(undefined);
  expect(await written(simulatedStage({ later: queueMicrotask }))).toBe(expected);
  // The jobs of the caller overtake those of this stage.
  expect(await written(simulatedStage({ later: setImmediate, isRunning: () => ++count % 2 === 0 }))).toBe(expected);
  expect(count).toBeGreaterThan(8);
});

test("a cursor that another one continues gets the checksums that arrive after its end", async () => {
  const locations: Location[] = [];
  const source = locatedSourceOf(first, locations);
  const continued = { ...source, open: () => new ContinuedCursor(source.open(), new ArrayCursor(second.slice(0, 1))) };
  await (await open(undefined)).database.rewrite([continued], PACE);
  expect(locations.map(({ checksum }) => checksum)).toEqual(first.map(({ value }) => updateCrc32c(0, value)));
});

test("writes reuse two buffers, and leave nothing of their earlier contents in the file", async () => {
  const stage = simulatedStage({ later: queueMicrotask });
  const buffers = new Set<StageMemory>();
  const run: Stage["run"] = (job, input, memory, file) => (buffers.add(memory), stage.run(job, input, memory, file));
  const [used, fresh] = [await open({ ...stage, run }), await open(undefined)];
  await used.database.rewrite([sourceOf(GROWING, first)], PACE);
  for (const { bytes } of buffers) bytes.fill(0xee);
  for (const { database } of [used, fresh]) await database.rewrite([sourceOf(GROWING, second)], PACE);
  expect([Bun.hash(used.bytes()), buffers.size]).toEqual([Bun.hash(fresh.bytes()), 2]);
});

test("a small transaction does not start the stage", async () => {
  let askedCount = 0;
  const { database } = await open(simulatedStage({ later: queueMicrotask, isRunning: () => ++askedCount > 0 }));
  await database.rewrite([sourceOf(GROWING, first.slice(0, 2000))], PACE);
  await database.append(sourceOf(GROWING, second.slice(0, 2000)), [], PACE);
  expect(askedCount).toBe(0);
});

test.each(["append", "rewrite"])("an abandoned %s keeps its file until a stalled job has ended", async (kind) => {
  let stalled: (() => void) | undefined;
  let stalls = false;
  const disk = new SimulatedDisk({ seed: 1, latency: async () => {} });
  const { database, bytes } = await open(simulatedStage({ later: (run) => stalls ? stalled = run : run() }), disk);
  await database.rewrite([sourceOf(GROWING, first)], PACE);
  const before = Bun.hash(bytes());
  const abandoned = Promise.withResolvers<void>();
  const check = (): void => {
    if (stalled === undefined) return;
    abandoned.resolve();
    throw new WriteGivenUp("the member stops");
  };
  stalls = true;
  const source = sourceOf(GROWING, second);
  const pace = { ...PACE, check };
  const ended = (kind === "append" ? database.append(source, [], pace) : database.rewrite([source], pace))
    .catch((error) => error);
  await abandoned.promise;
  const { operationCount } = disk;
  expect([await Promise.race([ended, nextTurn()]), disk.operationCount]).toEqual([undefined, operationCount]);
  stalls = false;
  stalled!();
  expect(await ended).toBeInstanceOf(WriteGivenUp);
  expect([Bun.hash(bytes()), await disk.list("snap")]).toEqual([before, ["db"]]);
  await database.append(source, [], PACE);
  expect(difference(new Map([[GROWING, [...first, ...second]]]), await readAll(database.state!))).toBeUndefined();
});

test.each([["ENOSPC", true], ["EIO", false]] as const)(
  "a job that fails with %s leaves the old state, and a file that can be appended to: %p",
  async (code, isAppendable) => {
    let writesLeft = Infinity;
    const disk = new SimulatedDisk({
      seed: 1,
      fault: ({ kind }) => kind === "write" && --writesLeft === 0 ? { fail: code } : undefined,
    });
    const { database } = await open(simulatedStage({ later: setImmediate }), disk);
    await database.rewrite([sourceOf(GROWING, first)], PACE);
    writesLeft = 2;
    const error = await database.append(sourceOf(GROWING, second), [], PACE).catch((error) => error);
    expect([error instanceof DiskError, error.code, database.isAppendable]).toEqual([true, code, isAppendable]);
    expect(difference(new Map([[GROWING, first]]), await readAll((await database.read())!))).toBeUndefined();
  },
);
