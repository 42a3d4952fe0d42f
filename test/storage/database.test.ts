import { expect, test } from "bun:test";
import { measuredDisk, Statistics } from "../../src/member/common/mod.ts";
import { BoltDatabase } from "../../src/storage/bolt/mod.ts";
import { encodeMeta } from "../../src/storage/bolt/format.ts";
import { Database, type WritePace } from "../../src/storage/database.ts";
import { NoSpace, WRITE_BACK_SIZE } from "../../src/storage/free_space.ts";
import { writeReceived } from "../../src/storage/received_file.ts";
import { SimulatedClock } from "../harness/simulated_clock.ts";
import { SimulatedDisk, type SimulatedDiskOptions, SimulatedRandom } from "../harness/simulated_disk.ts";
import { simulatedStage } from "../harness/simulated_stage.ts";
import {
  appended,
  type Contents,
  difference,
  fileOf,
  GROWING,
  mixedRows,
  opened,
  readAll,
  sourceOf,
  sourcesOf,
  successiveRows,
} from "./bolt/support.ts";

const PACE: WritePace = { turn: async () => {}, check() {} };
const MIB = 1024 * 1024;
const random = new SimulatedRandom(1);
const small: Contents = new Map([["meta", successiveRows(random, 0, 2)]]);
const first = appended(new Map(), small, successiveRows(random, 0, 30));
const rows = successiveRows(random, 30, 10);
const second = appended(first, small, rows);
const appendix = { growing: sourceOf(GROWING, rows), others: sourcesOf(small) };

/** `first` without checksums, with these transaction ids in its two meta pages, and space allocated ahead. */
async function foreignFile(txids: readonly number[], spareSize: number): Promise<Uint8Array> {
  const own = await fileOf(first);
  const { meta, size } = await opened(own);
  const bytes = new Uint8Array(size + spareSize);
  bytes.set(own.subarray(0, size));
  txids.forEach((txid, page) => bytes.set(encodeMeta(page, { ...meta, txid }, undefined), page * meta.pageSize));
  return bytes;
}

function diskWith(bytes: Uint8Array, options: SimulatedDiskOptions = { seed: 1 }): SimulatedDisk {
  const disk = new SimulatedDisk(options);
  disk.place("snap/db", bytes);
  return disk;
}

async function open(disk: SimulatedDisk): Promise<Database> {
  const database = await Database.open(disk, "snap", simulatedStage({ later: setImmediate }));
  await database.read();
  return database;
}

async function expectState(state: BoltDatabase, contents: Contents): Promise<void> {
  expect([state.damage, await state.check()]).toEqual([undefined, []]);
  expect(difference(contents, await readAll(state))).toBeUndefined();
  await state.verifyAll();
}

/** Cuts the power before and after every operation of `act`, and yields the database that a restart finds. */
async function* afterCrashes(
  bytes: Uint8Array,
  act: (database: Database) => Promise<unknown>,
): AsyncGenerator<Database> {
  for (let number = 1;; number++) {
    for (const moment of ["crash-before", "crash-after"] as const) {
      const disk = diskWith(bytes, {
        seed: number,
        fault: (operation) => operation.number === number ? moment : undefined,
      });
      const isDone = await Promise.race([open(disk).then(act).then(() => true), disk.crashed.then(() => false)]);
      yield await open(disk.crash({ seed: number }));
      if (isDone) return;
    }
  }
}

// The first two are the orders that bbolt writes, and the third is that of a snapshot.
test.each([[8, 7], [8, 9], [9, 8]])(
  "a power loss while sealing (ids %i, %i) leaves the state, sealed or sealable",
  async (txid0, txid1) => {
    const outcomes = new Set<string>();
    for await (
      const database of afterCrashes(await foreignFile([txid0, txid1], 20_000), (each) => each.seal(PACE))
    ) {
      await expectState(database.state!, first);
      outcomes.add(database.state!.checksums);
      if (!database.isAppendable) await database.seal(PACE);
      await database.append(appendix.growing, appendix.others, PACE);
      await expectState((await database.read())!, second);
      expect(database.isAppendable).toBe(true);
    }
    expect([...outcomes].sort()).toEqual(["absent", "verified"]);
  },
);

test("a power loss while a rewrite catches up never leaves a file that is behind the old one", async () => {
  let isAppended = false;
  const rewrite = (database: Database) => {
    isAppended = false;
    return database.rewrite(sourcesOf(first), PACE, async () => {
      if (isAppended) return undefined;
      await database.append(appendix.growing, appendix.others, PACE);
      isAppended = true;
      return appendix;
    });
  };
  let count = 0;
  for await (const { state } of afterCrashes(await fileOf(first), rewrite)) {
    await expectState(state!, isAppended || state!.txid > 2 ? second : first);
    if (isAppended) count++;
  }
  expect(count).toBeGreaterThan(10);
});

test("a power loss while a stage writes several buffers leaves the old state or the new one", async () => {
  const many = mixedRows(random, 0);
  const append = (database: Database) => database.append(sourceOf(GROWING, many), appendix.others, PACE);
  const txids = new Set<number>();
  for await (const { state } of afterCrashes(await fileOf(first), append)) {
    await expectState(state!, state!.txid > 2 ? appended(first, small, many) : first);
    txids.add(state!.txid);
  }
  expect([...txids]).toEqual([2, 3]);
});

const value = new Uint8Array(MIB);
const large = [sourceOf(GROWING, Array.from({ length: 12 }, (_, i) => ({ key: Uint8Array.of(i + 1), value })))];

test("a rewrite that does not fit writes nothing, and one that fits may use the reserve", async () => {
  const disk = diskWith(await fileOf(first), { seed: 1, capacity: 12 * MIB });
  const database = await open(disk);
  await expect(database.rewrite(large, PACE)).rejects.toThrow(/no space left on device \(13 MB needed/);
  expect([await disk.list("snap"), disk.trace.filter((line) => line.startsWith("write"))]).toEqual([["db"], []]);
  disk.capacity = database.size + 12.1 * MIB;
  expect((await database.rewrite(large, PACE)).isRewrite).toBe(true);
});

test("a rewrite syncs as it goes, and gives up when the disk fills up meanwhile", async () => {
  const disk = diskWith(await fileOf(first), { seed: 1, capacity: 100 * MIB });
  const database = await open(disk);
  let writtenSize = 0;
  const onProgress = (size: number): void => {
    writtenSize = size;
    disk.capacity = 12 * MIB;
  };
  await expect(database.rewrite(large, { ...PACE, onProgress })).rejects.toBeInstanceOf(NoSpace);
  expect(writtenSize).toBeWithin(WRITE_BACK_SIZE, WRITE_BACK_SIZE + MIB);
  expect(disk.trace.filter((line) => line.startsWith("sync snap/tmp-db"))).toHaveLength(1);
  expect([await disk.list("snap"), database.isAppendable]).toEqual([["db"], true]);
});

test("a gentle writer syncs after each megabyte", async () => {
  const disk = diskWith(await fileOf(first), { seed: 1 });
  await (await open(disk)).rewrite(large, { ...PACE, isGentle: () => true });
  expect(disk.trace.filter((line) => line.startsWith("sync snap/tmp-db")).length).toBeWithin(12, 16);
});

test("a received database can be appended to, and one that does not fit is refused at its first block", async () => {
  async function* piecesOf(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < bytes.length; at += 50_001) yield bytes.subarray(at, at + 50_001);
  }
  const disk = diskWith(new Uint8Array(0), { seed: 1, capacity: 50 * MIB });
  const file = await disk.open("snap/db", { write: true });
  const bytes = await foreignFile([9, 8], 0);
  const huge = new Uint8Array(MIB);
  huge.set(encodeMeta(0, { ...(await opened(bytes)).meta, highWater: 48 * MIB / 4096 }, undefined));
  await expect(writeReceived(disk, file, piecesOf(huge))).rejects.toBeInstanceOf(NoSpace);
  expect(await file.size()).toBe(0);
  expect(await writeReceived(disk, file, piecesOf(bytes))).toBe(bytes.length);
  const database = await open(disk);
  await database.append(appendix.growing, appendix.others, PACE);
  await expectState((await database.read())!, second);
});

test("errors name a rewritten file by its final name", async () => {
  const disk = diskWith(await fileOf(first));
  const database = await Database.open(measuredDisk(disk, new SimulatedClock(), new Statistics()), "snap");
  await database.rewrite(sourcesOf(second), PACE);
  const { file } = database.state!;
  await database.close();
  expect(file.path).toBe("snap/db");
  expect(() => file.readNow(new Uint8Array(1), 0)).toThrow("snap/db:");
});
