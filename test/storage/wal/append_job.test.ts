import { expect, test } from "bun:test";
import { silentLogger } from "../../../src/io/log.ts";
import type { Stage } from "../../../src/io/stages/mod.ts";
import { Wal, WalError } from "../../../src/storage/wal/mod.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";
import { simulatedStage } from "../../harness/simulated_stage.ts";
import { stoppedClock } from "./lifetimes.ts";

const options = { directory: "wal", clock: stoppedClock, log: silentLogger, segmentSize: 512 * 1024 };
const metadata = { memberId: 7n, clusterId: 9n };

const entry = (index: number, size: number, term = 1) =>
  ({ term, index, type: 0, data: new Uint8Array(size).fill(1 + index % 255) }) as const;
const entries = (first: number, count: number, size: number) =>
  Array.from({ length: count }, (_, i) => entry(first + i, size));
const state = (commit: number, term = 1) => ({ term, vote: 7n, commit });

/** Returns the segments, and the durable commit index after each append. */
async function written(stage: Stage | undefined) {
  const disk = new SimulatedDisk({ seed: 1 });
  const wal = await Wal.create(disk, { ...options, metadata, stage });
  const appends: Parameters<Wal["append"]>[] = [
    [state(0), entries(1, 200, 300), true],
    // This commit index stays in the buffer, and is written with the next entries.
    [state(100), [], false],
    [undefined, [entry(201, 0), entry(202, 70_000)], true],
    // A commit index that covers entries of its own write waits for the next.
    [state(210), entries(203, 20, 4000), true],
    [undefined, entries(223, 2, 10), true],
    [state(222, 2), [entry(225, 40_000), entry(226, 10), entry(226, 20, 2)], true],
    // This append fills the segment, so the stage does not get it.
    [undefined, [entry(227, 300_000, 2)], true],
    [state(227, 2), [entry(228, 50_000, 2)], true],
  ];
  const commits = [];
  for (const append of appends) commits.push(await wal.append(...append).then(() => wal.durableCommit));
  await wal.close();
  const segments = await Promise.all((await disk.list("wal")).map(async (name) => {
    const file = await disk.open(`wal/${name}`);
    const bytes = new Uint8Array(await file.size());
    await file.read(bytes, 0);
    return [name, Bun.hash(bytes)];
  }));
  return { segments, commits, writtenSize: wal.writtenSize };
}

test("a stage writes the bytes that the WAL would write itself", async () => {
  let jobCount = 0;
  const staged = await written(simulatedStage({ later: queueMicrotask, onJob: () => jobCount++ }));
  expect(staged).toEqual(await written(undefined));
  expect([jobCount, staged.segments.length]).toEqual([5, 2]);
});

test("after a write has failed on the stage, nothing is written again", async () => {
  let isFailing = false;
  const disk = new SimulatedDisk({ seed: 1, fault: () => isFailing ? { fail: "EIO" } : undefined });
  const wal = await Wal.create(disk, { ...options, metadata, stage: simulatedStage({ later: queueMicrotask }) });
  await wal.append(state(0), entries(1, 1, 10), true);
  isFailing = true;
  await expect(wal.append(state(1), entries(2, 10, 10_000), true)).rejects.toBeInstanceOf(WalError);
  isFailing = false;
  await expect(wal.append(state(1), entries(2, 1, 10), true)).rejects.toBeInstanceOf(WalError);
  expect(wal.durableCommit).toBe(0);
});

test("an append on the stage survives a power loss", async () => {
  const disk = new SimulatedDisk({ seed: 1 });
  const wal = await Wal.create(disk, { ...options, metadata, stage: simulatedStage({ later: queueMicrotask }) });
  await wal.append(state(0), entries(1, 100, 4000), true);
  const from = { index: 0, term: 0 };
  const opened = await Wal.open(disk.crash({ seed: 2 }), { ...options, from }, { metadata() {}, entry() {} });
  expect(opened.tail).toEqual(entries(1, 100, 4000));
});
