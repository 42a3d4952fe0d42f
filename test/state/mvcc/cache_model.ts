/** A store with a cache of a few values, whose reads end late and out of order, beside the naive model. */
import { expect } from "bun:test";
import { equalBytes, utf8 } from "../../../src/base/bytes.ts";
import { type CompactionJob, type Load, type Pin, RECORD_FULL, SlabPool, Store } from "../../../src/state/mvcc/mod.ts";
import { frameKvs, ModelStore } from "./model.ts";
import { TestDisk } from "./test_disk.ts";
import { put, Random, remove } from "./support.ts";

const KEYS = Array.from({ length: 12 }, (_, i) => utf8(`k${i}`));
/** Around the smallest evictable value, and around the largest that shares a slab. */
const SIZES = [0, 10, 40, 41, 300, 1100, 1500, 2100, 5000, 17_000];
const SLAB_SIZE = 16_384;

interface Reader {
  readonly load: Load;
  /** Undefined: a compaction may remove the rows under it. */
  readonly pin: Pin | undefined;
  readonly rows: readonly number[];
  readonly records: readonly Uint8Array[];
  callCount: number;
}

export function runCacheModel(seed: number, stepCount: number): void {
  const random = new Random(seed);
  const store = new Store(new SlabPool(SLAB_SIZE));
  const model = new ModelStore();
  // This store has the same rows without a file, so that the sizes can be compared.
  const whole = new Store(new SlabPool(SLAB_SIZE));
  const disk = new TestDisk(store, [1, 4000, 12_000, 50_000][seed % 4]);
  disk.isCached = () => random.below(4) === 0;
  const readers: Reader[] = [];
  let compaction: CompactionJob | undefined;
  let eviction = store.evict(0);

  function write(): void {
    const key = random.pick(KEYS);
    model.begin();
    if (random.below(8) === 0) {
      model.deleteRange(key, new Uint8Array(0));
      for (const each of [store, whole]) remove(each, key);
    } else {
      const value = new Uint8Array(random.pick(SIZES)).fill(random.below(256));
      const lease = BigInt(random.below(2));
      model.put(key, value, lease);
      for (const each of [store, whole]) put(each, key, value, lease);
    }
    model.commit();
  }

  function beginRead(): void {
    const oldest = Math.max(1, store.compactRevision);
    const revision = random.below(2) === 0 ? store.revision : oldest + random.below(store.revision - oldest + 1);
    const keys = Array.from({ length: 1 + random.below(6) }, () => random.pick(KEYS));
    const kvs = keys.flatMap((key) => model.at(key, revision) ?? []);
    const rows = kvs.map(({ key }) => store.getRow(key, revision));
    const load = store.load(rows, random.pick(["point", "scan"] as const), () => {
      expect([load.isDone, load.isReleased, reader.callCount++]).toEqual([true, false, 0]);
    });
    const pin = random.below(2) === 0 ? store.pin(revision) : undefined;
    const reader = { load, pin, rows, records: kvs.map((kv) => frameKvs([kv])), callCount: load.isDone ? 1 : 0 };
    readers.push(reader);
  }

  function endRead({ load, pin, rows, records, callCount }: Reader): void {
    expect([callCount, load.error]).toEqual([load.isDone ? 1 : 0, undefined]);
    for (const [i, row] of rows.entries()) {
      if (!load.isDone || !store.hasRow(row)) continue;
      const bytes = new Uint8Array(store.recordSize(row, RECORD_FULL));
      expect(store.isResident(row)).toBe(true);
      store.copyRecord(row, RECORD_FULL, bytes, 0);
      expect(equalBytes(bytes, records[i])).toBe(true);
    }
    load.release();
    pin?.release();
  }

  function compact(): void {
    if (compaction?.isDone === false) return void compaction.step(random.below(40));
    const revision = store.revision - random.below(20);
    if (revision < 1 || model.compact(revision) !== undefined) return;
    // As in a member, the file has the rows before a compaction removes them.
    disk.append();
    compaction = store.compact(revision) as CompactionJob;
    (whole.compact(revision) as CompactionJob).step(Infinity);
  }

  const actions: [weight: number, act: () => void][] = [
    [20, write],
    [14, beginRead],
    [14, () => readers.splice(random.below(readers.length + 1), 1).forEach(endRead)],
    [20, () => disk.pending.splice(random.below(disk.pending.length + 1), 1)[0]?.()],
    [12, () => eviction = eviction.step(random.below(30)) ? store.evict(store.revision - random.below(4)) : eviction],
    [8, compact],
    [5, () => disk.append()],
    [1, () => disk.rewrite()],
    [1, () => store.load(store.writtenRows(random.below(store.endRow), 9000), "verify", () => {}).release()],
  ];
  const lots = actions.flatMap(([weight, act]) => Array<() => void>(weight).fill(act));
  for (let step = 0; step < stepCount; step++) {
    random.pick(lots)();
    if (!store.isCompacting && store.storedSize !== whole.storedSize) expect(store.storedSize).toBe(whole.storedSize);
  }

  disk.endReads();
  readers.forEach(endRead);
  compaction?.step(Infinity);
  disk.checkpoint();
  expect(store.compactionHashes).toEqual(model.hashes);
  expect([store.hasStubs, store.valueCounts.blockingReads, disk.damages, disk.openCount]).toEqual([true, 0, [], 1]);
  const { cached, loaded, slabLive, unevictable } = store.sizes();
  expect([loaded, store.unwrittenSize]).toEqual([0, 0]);
  expect(cached).toBeWithin(0, disk.cacheSizeMax + 1);
  expect(slabLive).toBeLessThanOrEqual(unevictable + cached);
}
