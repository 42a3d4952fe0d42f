import { expect, spyOn, test } from "bun:test";
import { concatBytes, utf8 } from "../../../src/base/bytes.ts";
import { WireError } from "../../../src/base/varint.ts";
import { KeyIndex } from "../../../src/state/mvcc/key_index.ts";
import { type CompactionJob, RowNumbers, Store, ValueLocations } from "../../../src/state/mvcc/mod.ts";
import { compact, finish, finishHash, open, put, Random, remove } from "./support.ts";

function restored(source: Store): Store {
  const store = new Store();
  store.beginBulkRestore();
  const batches = source.openBatches(source.openRevisions(0, source.endRow, 0), new ValueLocations());
  for (let batch = batches.next(); batch !== undefined; batch = batches.next()) store.restoreBatch(batch);
  store.endBulkRestore(-1);
  store.finishRestore(source.revision, -1);
  return store;
}

/** All rows in key order, now and earlier, and for each key its row and how many keys follow. */
function contents(store: Store, keys: readonly Uint8Array[]): unknown {
  const ranges = [0, Math.ceil(store.revision * 0.75)].map((revision) => {
    const job = open(store, { revision });
    while (job.step(1000) === "running");
    const bytes = Buffer.alloc(job.size);
    job.copyAll(bytes, 0);
    job.close();
    return bytes.toString("hex");
  });
  const counts = keys.map((key) => {
    const job = open(store, { key, countOnly: true });
    while (job.step(1000) === "running");
    job.close();
    return `${store.getRow(key, 0)} ${job.count}`;
  });
  return [ranges, counts.join(), store.keyCount, store.sizes().indexedCount, finishHash(store.hashKv(0))];
}

function churn(store: Store, keys: readonly Uint8Array[], seed: number): void {
  const random = new Random(seed);
  for (let i = 0; i < keys.length; i++) {
    if (random.below(3) === 0) remove(store, random.pick(keys));
    else put(store, random.pick(keys), utf8(`${i}`));
  }
}

function expectSameStore(keys: readonly Uint8Array[]): void {
  const source = new Store();
  for (const key of keys) put(source, key, key.subarray(0, 3));
  churn(source, keys, 1);
  const store = restored(source);
  expect(contents(store, keys)).toEqual(contents(source, keys));
  for (const each of [source, store]) {
    remove(each, Uint8Array.of(1), Uint8Array.of(0x80));
    compact(each, Math.floor(each.revision / 2) + 1);
    churn(each, keys, 2);
  }
  expect(contents(store, keys)).toEqual(contents(source, keys));
}

test.each([1, 5, 57, 3300])("a bulk restore of %d keys gives the store that wrote them", (count) => {
  const random = new Random(count);
  const prefixes = ["", "/registry/pods/", "\0\0\0\0\0", "long".repeat(50)].map(utf8);
  // Few distinct bytes, so that keys are prefixes of each other and end in zeros.
  const ending = () =>
    Uint8Array.from({ length: 1 + random.below(11) }, () => random.pick([0, 0, 1, 0x7f, 0x80, 0xff]));
  expectSameStore(Array.from({ length: count }, () => concatBytes([random.pick(prefixes), ending()])));
});

/** A store and its index file, through compactions that lag, new files, appends, and restarts from any part of the file. */
function runIndexedLife(seed: number): void {
  const random = new Random(seed);
  const keys = Array.from({ length: [8, 60, 400][seed % 3] }, (_, i) => utf8(`k${i}`));
  let store = new Store();
  let payloads: Uint8Array[] = [];
  let numbers = new RowNumbers();
  let indexedRevision = 0;
  let compaction: CompactionJob | undefined;

  function change(): void {
    if (random.below(3) === 0) remove(store, random.pick(keys));
    else put(store, random.pick(keys), new Uint8Array(random.pick([1, 100])));
    // As in a member, the file has the rows before a compaction removes them.
    if (compaction !== undefined && compaction.revision <= indexedRevision) compaction.step(random.below(4));
  }

  function writeIndex(isNew: boolean): void {
    const { revision, endRow, compactRevision } = store;
    const pin = store.pin(Math.max(compactRevision, 1));
    if (isNew) [payloads, numbers] = [[], new RowNumbers()];
    const cursor = store.openRevisions(isNew ? 0 : indexedRevision, endRow, isNew ? compactRevision : 0);
    const batches = store.openBatches(cursor, new ValueLocations(), numbers = numbers.copy());
    for (let payload = batches.next(); payload !== undefined; payload = batches.next()) {
      payloads.push(payload.slice());
      for (let i = random.below(20); i > 0; i--) change();
    }
    indexedRevision = revision;
    pin.release();
  }

  /** The rows that `someOf` lacks come from the database. Returns the number of rows that it has. */
  function restart(someOf: Uint8Array[]): [Store, number] {
    const next = new Store();
    next.beginBulkRestore();
    const count = someOf.reduce((sum, payload) => sum + next.restoreBatch(payload), 0);
    const [main, sub] = count === 0 ? [0, 0] : [next.rowMain(count), next.rowSub(count)];
    next.endBulkRestore(store.compactRevision);
    for (const cursor = store.openRevisions(0, store.endRow, 0); cursor.next();) {
      const { row, valueSize } = cursor;
      const value = new Uint8Array(valueSize);
      if ((store.rowMain(row) - main || store.rowSub(row) - sub) <= 0) continue;
      cursor.copyValue(value, 0, 0, valueSize);
      next.restoreRow(store.rowMain(row), store.rowSub(row), store.isTombstone(row), value);
    }
    next.finishRestore(store.revision, -1);
    return [next, count];
  }

  const observed = (each: Store) =>
    [0, Math.max(store.compactRevision, 1)].map((revision) => [
      finish(open(each, { revision })),
      keys.map((key) => each.getRow(key, revision)).map((row) => row && each.rowMain(row)),
      finishHash(each.hashKv(revision)),
    ]);

  for (let round = 0; round < 40; round++) {
    for (let i = random.below(60); i > 0; i--) change();
    const revision = store.revision - random.below(10);
    if (random.below(3) === 0 && revision > Math.max(store.compactRevision, 0)) {
      compaction = store.compact(revision, { cacheHash: false }) as CompactionJob;
    }
    writeIndex(round === 0 || random.below(8) === 0);
    if (random.below(3) > 0) continue;
    // A file that is cut short is followed by rows that a database would still have.
    const isCut = random.below(4) === 0 && store.finishedCompactRevision < 0 && !store.isCompacting;
    const [next, count] = restart(isCut ? payloads.slice(0, random.below(payloads.length)) : payloads);
    const resumed = store.compactRevision > 0 ? next.compact(store.compactRevision, { cacheHash: false }) : undefined;
    expect(observed(next)).toEqual(observed(store));
    if (isCut || random.below(2) === 0) continue;
    [store, numbers, compaction] = [next, new RowNumbers(count), resumed as CompactionJob | undefined];
  }
}

test.each([1, 2, 3, 4, 5, 6, 7, 8, 9])("links and order survive compactions and restarts, seed %d", runIndexedLife);

test("a start reads no key of an index file to find its position", () => {
  const source = new Store();
  const numbers = new RowNumbers();
  const store = new Store();
  store.beginBulkRestore();
  for (const round of [0, 1]) {
    const { revision } = source;
    for (let i = 0; i < 5000; i++) put(source, utf8(`k${(i * 7919 + round * 2500) % 7500}`), utf8("value"));
    const batches = source.openBatches(source.openRevisions(revision, source.endRow, 0), new ValueLocations(), numbers);
    for (let batch = batches.next(); batch !== undefined; batch = batches.next()) store.restoreBatch(batch);
  }
  using find = spyOn(KeyIndex.prototype, "find");
  store.endBulkRestore(-1);
  expect([store.keyCount, find.mock.calls.length]).toEqual([source.keyCount, 0]);
});

test("links cross chunks of the history, and evictable values without a place stay in memory", () => {
  const keys = Array.from({ length: 40 }, (_, i) => utf8(`key${i}`));
  const source = new Store();
  const random = new Random(1);
  for (let i = 0; i < 17_000; i++) put(source, random.pick(keys), new Uint8Array(i % 4000 === 0 ? 2000 : 1));
  const store = restored(source);
  for (let revision = 2; revision < source.revision; revision += 331) {
    expect(keys.map((key) => store.getRow(key, revision))).toEqual(keys.map((key) => source.getRow(key, revision)));
  }
  expect(contents(store, keys)).toEqual(contents(source, keys));
  expect(store.sizes().slabLive).toBe(source.sizes().slabLive);
});

test("a batch whose parts do not fit together, or that is out of order, adds no row", () => {
  const source = new Store();
  for (const key of ["a", "b"]) put(source, utf8(key), utf8("value"));
  const batch = source.openBatches(source.openRevisions(0, source.endRow, 0), new ValueLocations()).next()!;
  const store = new Store();
  store.beginBulkRestore();
  const order = new Uint8Array(Uint32Array.of(1, 0xffffffff).buffer);
  const counts = [0, 1, 3, 200].map((count) => batch.with(-4, count));
  for (const bytes of [...counts, batch.with(1, batch[1] + 1), batch.subarray(0, 2), batch.with(-8, 2), order]) {
    expect(() => store.restoreBatch(bytes)).toThrow(WireError);
  }
  expect(store.restoreBatch(batch)).toBe(2);
  expect(() => store.restoreBatch(batch)).toThrow(WireError);
  store.endBulkRestore(-1);
  expect(store.sizes().rowCount).toBe(2);
});

test("keys are written, deleted and compacted away in leaves that were never searched", () => {
  const keys = Array.from({ length: 3000 }, (_, i) => utf8(`key${String(i).padStart(4, "0")}`));
  const source = new Store();
  for (const key of keys) put(source, key, key);
  remove(source, keys[100], keys[400]);
  const store = restored(source);
  const added = keys.filter((_, i) => i % 131 === 0).map((key) => concatBytes([key, utf8("+")]));
  for (const each of [source, store]) {
    for (let i = 500; i < keys.length; i += 97) remove(each, keys[i]);
    for (const key of added) put(each, key, key);
    compact(each, each.revision);
  }
  const rows = (each: Store) => [...keys, ...added].map((key) => each.getRow(key, 0));
  expect([rows(store), store.sizes().indexedCount]).toEqual([rows(source), source.sizes().indexedCount]);
});
