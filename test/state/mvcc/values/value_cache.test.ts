/** The value cache and loads of a store, on files in memory. */
import { describe, expect, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import {
  CompactedError,
  type LoadKind,
  RecordView,
  SlabPool,
  Store,
  ValueLocations,
} from "../../../../src/state/mvcc/mod.ts";
import { runCacheModel } from "../cache_model.ts";
import { TestDisk, TestFile } from "../test_disk.ts";
import { compact, put } from "../support.ts";

const VALUE_SIZE = 2000;
const key = (i: number) => utf8(`k${String(i).padStart(4, "0")}`);
const numbers = (count: number, first = 0) => Array.from({ length: count }, (_, i) => first + i);

/** A checkpointed store whose cache has space for about `cachedCount` values. Value i consists of the byte i. */
function filled(count: number, cachedCount: number, slabCount = 16) {
  const store = new Store(new SlabPool(slabCount * VALUE_SIZE));
  const disk = new TestDisk(store, cachedCount * (VALUE_SIZE + 30));
  const write = (i: number) => put(store, key(i), new Uint8Array(VALUE_SIZE).fill(i));
  const rows = numbers(count).map(write);
  disk.checkpoint();
  const load = (some: number[], kind: LoadKind) => store.load(some, kind, () => {});
  function read(some: number[], kind: LoadKind): void {
    const held = load(some, kind);
    disk.endReads();
    held.release();
    disk.evict();
  }
  return { store, disk, rows, write, load, read };
}

function byteOf(store: Store, row: number): number {
  const view = new RecordView();
  store.readRecord(row, view);
  expect(view.value().length).toBe(VALUE_SIZE);
  return view.value()[VALUE_SIZE - 1];
}

test.each([1, 2, 3, 4])(
  "a store with a small cache agrees with the model, seed %d",
  (seed) => runCacheModel(seed, 800),
);

test("the hash of what was written reads no file, and is the same whichever values are in memory", () => {
  const hashOf = (store: Store, kind: "hashRows" | "hashWritten"): number => {
    const job = store[kind](0);
    if (typeof job === "string") throw new Error(job);
    while (job.step(100) === "running");
    return job.result.hash;
  };
  const cached = filled(50, 100);
  const evicted = filled(50, 5);
  evicted.disk.file.error = new Error("damaged");
  for (const { write } of [cached, evicted]) write(50);
  expect(hashOf(evicted.store, "hashWritten")).toBe(hashOf(cached.store, "hashRows"));
  expect(hashOf(cached.store, "hashWritten")).toBe(hashOf(cached.store, "hashRows"));
  expect([evicted.store.hasStubs, evicted.disk.damages]).toEqual([true, []]);
  put(cached.store, key(0), new Uint8Array(VALUE_SIZE).fill(1));
  put(evicted.store, key(0), new Uint8Array(VALUE_SIZE).fill(2));
  expect(hashOf(evicted.store, "hashWritten")).not.toBe(hashOf(cached.store, "hashWritten"));
});

test("HashKV is the same if values are evicted after it has loaded them", () => {
  const hashOf = (cachedCount: number): number => {
    const { store, disk, write } = filled(10, cachedCount);
    numbers(10, 10).forEach(write);
    const job = store.hashKv(0);
    if (typeof job === "string") throw new Error(job);
    expect(job.step(1)).toBe("running");
    disk.endReads();
    disk.checkpoint();
    while (job.step(1) === "running") disk.endReads();
    return job.result.hash;
  };
  expect(hashOf(1)).toBe(hashOf(100));
});

describe("the value cache", () => {
  test("keeps a database that fits, and evicts the rest without reading", () => {
    expect(filled(50, 100).store.hasStubs).toBe(false);
    const { store, disk, rows } = filled(200, 40);
    expect(rows.filter((row) => store.isResident(row)).length).toBeWithin(30, 41);
    expect([disk.readCount, store.isEvictionDue]).toEqual([0, false]);
  });

  test("keeps values until a checkpoint has written them, and they displace no others", () => {
    const { store, disk, rows, write } = filled(10, 20);
    const later = numbers(100, 10).map(write);
    disk.evict();
    expect([...rows, ...later].every((row) => store.isResident(row))).toBe(true);
    expect(store.unwrittenSize).toBeGreaterThan(100 * VALUE_SIZE);
  });

  test("is unchanged by a scan of everything", () => {
    const { store, rows, read } = filled(200, 40);
    read(rows.slice(0, 10), "point");
    const resident = () => rows.filter((row) => store.isResident(row));
    const before = resident();
    for (let at = 0; at < rows.length; at += 20) read(rows.slice(at, at + 20), "scan");
    expect([resident(), before.includes(rows[0])]).toEqual([before, true]);
  });

  test.each([4, 16, 100])(
    "keeps hot keys while others are written or read once, with %d values a slab",
    (slabCount) => {
      const { store, disk, rows, write, read } = filled(200, 40, slabCount);
      for (const i of numbers(5)) read([rows[i]], "point");
      for (const round of numbers(60)) {
        expect(numbers(5).every((i) => store.isResident(store.getRow(key(i), 0)))).toBe(true);
        numbers(3, 200 + 3 * round).forEach(write);
        disk.checkpoint();
        for (const i of numbers(3, 10 + 3 * round)) read([rows[i]], "point");
      }
    },
  );

  test("evicts outdated values before older current ones, once watchers have had them", () => {
    const { store, disk, rows, write } = filled(80, 100);
    const delivered = store.revision;
    numbers(8, 64).forEach(write);
    disk.append();
    const rewritten = numbers(32, 32).map(write);
    disk.evict(delivered);
    expect(rows.every((row) => store.isResident(row))).toBe(true);
    disk.checkpoint();
    expect([...rows.slice(0, 32), ...rewritten].every((row) => store.isResident(row))).toBe(true);
    expect(rows.slice(32, 64).filter((row) => store.isResident(row)).length).toBeLessThan(16);
  });

  test("gives a compaction the same hash without a read", () => {
    const small = filled(100, 2);
    const large = filled(100, 1000);
    for (const { store } of [small, large]) compact(store, store.revision);
    expect([small.store.compactionHashes, small.disk.readCount]).toEqual([large.store.compactionHashes, 0]);
  });
});

describe("small values", () => {
  /** 500 values of 100 bytes. */
  function small(keyCount: number, cacheSize: number) {
    const store = new Store(new SlabPool(4096));
    const disk = new TestDisk(store, cacheSize);
    const rows = numbers(500).map((i) => put(store, key(i % keyCount), new Uint8Array(100).fill(i)));
    disk.checkpoint();
    return { store, disk, rows };
  }

  test("stay in memory while the cache has space, even if they are outdated", () => {
    const { store } = small(10, 80_000);
    expect([store.hasStubs, store.isEvictionDue]).toEqual([false, false]);
  });

  test("leave a full cache, the outdated ones first", () => {
    const { store, rows } = small(100, 20_000);
    expect(store.sizes().cached).toBeLessThan(20_000);
    expect(rows.slice(400).every((row) => store.isInMemory(row))).toBe(true);
  });

  test("enter the free space of the cache by a scan, which evicts nothing", () => {
    const { store: from, disk, rows } = small(500, 40_000);
    const store = new Store();
    store.addFile(disk.file, new ValueLocations(), -1);
    store.beginBulkRestore();
    store.restoreBatch(from.openBatches(from.openRevisions(0, from.endRow, 0), from.locations!).next()!);
    store.endBulkRestore(-1);
    disk.isCached = () => true;
    store.load(rows, "scan", () => {}).release();
    expect(rows.filter((row) => store.isInMemory(row)).length).toBeWithin(300, 400);
    expect(store.isEvictionDue).toBe(false);
  });
});

test.each(
  [
    ["a list caches larger values that are scattered over the file", "list", 5, true],
    ["a list does not cache larger values that are adjacent in the file", "list", 1, false],
    ["another scan, such as a rewrite's, caches no larger values", "scan", 5, false],
  ] as const,
)("%s", (_name, kind, stride, isCached) => {
  const { store: from, disk, rows } = filled(200, 400);
  const store = new Store();
  store.addFile(disk.file, new ValueLocations(), -1);
  store.beginBulkRestore();
  store.restoreBatch(from.openBatches(from.openRevisions(0, from.endRow, 0), from.locations!).next()!);
  store.endBulkRestore(-1);
  disk.isCached = () => true;
  const scanned = numbers(40).map((i) => rows[i * stride]);
  store.load(scanned, kind, () => {}).release();
  expect(scanned.map((row) => store.isInMemory(row))).toEqual(scanned.map(() => isCached));
});

describe("a load", () => {
  test("reads neighbours together, shares its read with a second load, and is done at once from the page cache", () => {
    const { store, disk, rows, load } = filled(100, 2);
    const loads = [load(rows.slice(0, 20).reverse(), "scan"), load([rows[3]], "point")];
    expect([disk.pending.length, store.isResident(rows[3])]).toEqual([1, false]);
    loads[0].release();
    disk.endReads();
    expect([loads[1].isDone, byteOf(store, rows[3])]).toEqual([true, 3]);
    disk.isCached = () => true;
    expect([load([rows[50]], "scan").isDone, byteOf(store, rows[50])]).toEqual([true, 50]);
    expect(store.valueCounts).toMatchObject({ misses: 21, blockingReads: 0 });
  });

  test("of one key does not queue behind a scan, which reads nothing more once it is released", () => {
    const { disk, rows, load } = filled(400, 2);
    const scan = load(rows.filter((_, i) => i % 3 === 0), "scan");
    const flightCount = disk.pending.length;
    const point = load([rows[300]], "point");
    disk.pending.pop()!();
    expect([point.isDone, scan.isDone]).toEqual([true, false]);
    scan.release();
    disk.endReads();
    expect([disk.readCount, flightCount < 20]).toEqual([flightCount + 1, true]);
  });

  test("of a scan proceeds while point reads use all their share", () => {
    const { disk, rows, load } = filled(400, 2);
    load(rows.filter((_, i) => i % 3 === 0), "point");
    const scan = load([rows[301]], "scan");
    disk.pending.pop()!();
    expect(scan.isDone).toBe(true);
  });

  test("holds a value that is evicted meanwhile", () => {
    const { store, disk, write, load } = filled(10, 1);
    const row = write(77);
    const held = load([row], "scan");
    disk.checkpoint();
    expect([byteOf(store, row), disk.readCount]).toEqual([77, 0]);
    held.release();
    expect([byteOf(store, row), store.valueCounts.blockingReads]).toEqual([77, 1]);
  });

  test("keeps a replaced file open only until its read ends, and completes on a store that is closed", () => {
    const { store, disk, rows, load } = filled(10, 1);
    load([rows[1]], "point");
    const [endFirst] = disk.pending.splice(0);
    // The rewrite must not wait for that read.
    store.addFile(disk.files[1] = Object.assign(new TestFile(disk), { bytes: disk.file.bytes }), store.locations!, -1);
    load([rows[2]], "point");
    store.closeFiles();
    expect(disk.openCount).toBe(2);
    endFirst();
    disk.endReads();
    expect([disk.openCount, byteOf(store, rows[1]), byteOf(store, rows[2])]).toEqual([0, 1, 2]);
    expect(load([rows[3]], "point")).toMatchObject({ isDone: true, error: expect.any(CompactedError) });
  });
});

describe("a damaged value", () => {
  test("is named and never served, its neighbours are, and a compaction gives no hash", () => {
    const { store, disk, rows, load } = filled(10, 1);
    const position = store.locations!.positionAt(4);
    disk.file.bytes[position + 500] ^= 1;
    const held = load(rows.slice(0, 8), "point");
    disk.endReads();
    expect(disk.damages).toMatchObject([{ key: key(4), main: 6, sub: 0, position, hasCopy: false }]);
    expect([held.error?.message, byteOf(store, rows[5])]).toEqual(["damaged", 5]);
    expect(() => byteOf(store, rows[4])).toThrow("damaged");
    held.release();
    expect(() => byteOf(store, rows[4])).toThrow("damaged");
    compact(store, store.revision);
    expect(store.compactionHashes).toEqual([]);
  });

  test.each([[[0]], [[1]], [[2]], [[4]], [[6]], [[8]], [[0, 1]], [[2, 4, 8]]])(
    "is found anywhere in a read of several runs: %j",
    (damaged) => {
      const { store, disk, rows, load } = filled(12, 1);
      for (const i of damaged) disk.file.bytes[store.locations!.positionAt(i) + 500] ^= 1;
      const loaded = [0, 1, 2, 4, 6, 7, 8];
      load(loaded.map((i) => rows[i]), "scan");
      disk.endReads();
      expect([disk.readCount, disk.damages.map(({ row }) => row)]).toEqual([1, damaged.map((i) => rows[i])]);
      const intact = loaded.filter((i) => !damaged.includes(i));
      expect(intact.map((i) => byteOf(store, rows[i]))).toEqual(intact);
    },
  );

  test("is not assumed because of the bytes between two values", () => {
    const { store, disk, rows, read } = filled(10, 1);
    disk.file.bytes[store.locations!.positionAt(4) - 10] ^= 1;
    read(rows.slice(0, 8), "scan");
    expect([disk.readCount, disk.damages]).toEqual([1, []]);
  });

  test("is reported with the error of its read", () => {
    const { disk, rows, read } = filled(10, 1);
    disk.file.error = new Error("EIO");
    read([rows[0]], "scan");
    expect(disk.damages).toMatchObject([{ key: key(0), reason: "EIO" }]);
  });

  test("stays in memory if a verification finds it there, until a rewrite has repaired the file", () => {
    const { store, disk, rows, write, read } = filled(10, 20);
    disk.file.bytes[store.locations!.positionAt(0) + 500] ^= 1;
    read(store.writtenRows(0, Infinity), "verify");
    expect(disk.damages).toMatchObject([{ key: key(0), hasCopy: true }]);
    numbers(100, 10).forEach(write);
    disk.checkpoint();
    expect([store.isResident(rows[0]), store.isResident(rows[1])]).toEqual([true, false]);
    disk.rewrite();
    read(store.writtenRows(0, Infinity), "verify");
    expect([store.damagedCount, disk.damages.length]).toEqual([0, 1]);
  });
});

describe("a restore", () => {
  function restored(addRow: (from: Store, to: Store, index: number, file: TestFile) => void): Store {
    const { store: from, disk, rows } = filled(100, 20);
    const to = new Store();
    to.addFile(disk.file, new ValueLocations(), -1);
    for (const index of numbers(100)) addRow(from, to, index, disk.file);
    to.finishRestore(from.revision, -1);
    expect([to.storedSize, disk.readCount]).toEqual([from.storedSize, 0]);
    expect(rows.map((_, i) => byteOf(to, to.getRow(key(i), 0)))).toEqual(numbers(100));
    return to;
  }

  test("from stubs has no value in memory", () => {
    const store = restored((from, to, index) => {
      if (index > 0) return;
      to.beginBulkRestore();
      expect(to.restoreBatch(from.openBatches(from.openRevisions(0, from.endRow, 0), from.locations!).next()!)).toBe(
        100,
      );
      to.endBulkRestore(-1);
    });
    expect(store.sizes().cached).toBe(0);
  });

  test("by a scan keeps values only while they fit", () => {
    const store = restored((from, to, index, file) => {
      const row = from.locations!.rowAt(index);
      const position = from.locations!.positionAt(index);
      const head = new RecordView();
      from.readHead(row, head);
      to.restoreRow(from.rowMain(row), 0, false, file.bytes, position, head.size, position);
    });
    expect(store.sizes().slabLive).toBeWithin(15 * VALUE_SIZE, 23 * VALUE_SIZE);
  });
});

test("places are found among many, dense or sparse", () => {
  const places = new ValueLocations();
  const rowAt = (i: number) => i < 20_000 ? 5 + i : 3 * i;
  for (const i of numbers(40_000)) places.add(rowAt(i), 2 ** 33 + i, i);
  const some = [0, 1, 16_383, 16_384, 19_999, 20_000, 39_999];
  expect(some.map((i) => places.positionAt(places.indexOf(rowAt(i))) - 2 ** 33)).toEqual(some);
  expect([4, 30_000, 60_001, 200_000].map((row) => places.indexOf(row))).toEqual([-1, -1, -1, -1]);
  expect([1, 30_000, 200_000].map((row) => places.seek(row))).toEqual([0, 20_000, 40_000]);
});
