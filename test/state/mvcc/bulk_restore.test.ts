import { expect, test } from "bun:test";
import { concatBytes, utf8 } from "../../../src/base/bytes.ts";
import { WireError } from "../../../src/base/varint.ts";
import { KeyTable, QUEUED_KEYS_MAX } from "../../../src/state/mvcc/restore/key_table.ts";
import { Places, Store } from "../../../src/state/mvcc/mod.ts";
import { compact, finishHash, open, put, Random, remove } from "./support.ts";

function restored(source: Store): Store {
  const store = new Store();
  store.beginBulkRestore();
  const batches = source.openBatches(source.openRevisions(0, source.endRow, 0), new Places());
  for (let batch = batches.next(); batch !== undefined; batch = batches.next()) store.restoreBatch(batch);
  store.endBulkRestore();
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

test("keys that all have one hash are restored through the B-tree", () => {
  // In each pair of words, the difference in the second cancels that in the first.
  const pairs = [Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0), Uint8Array.of(0, 0, 0, 0x80, 0, 0, 1, 0x80)];
  const keys = Array.from({ length: 512 }, (_, n) => concatBytes([...Array(9).keys()].map((i) => pairs[n >> i & 1])));
  const table = new KeyTable(keys, keys.length);
  let takenCount = 0;
  for (const [i, key] of keys.entries()) {
    table.add(i, 0, key.length, i + 1);
    if ((i + 1) % QUEUED_KEYS_MAX === 0) takenCount += table.flush();
  }
  expect(takenCount).toBeLessThan(keys.length);
  expectSameStore(keys);
});

test("links cross chunks of the history, and large values without a place stay in memory", () => {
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
  const batch = source.openBatches(source.openRevisions(0, source.endRow, 0), new Places()).next()!;
  const store = new Store();
  store.beginBulkRestore();
  const counts = [0, 1, 3, 200].map((count) => batch.with(-4, count));
  for (const bytes of [...counts, batch.with(1, batch[1] + 1), batch.subarray(0, 2)]) {
    expect(() => store.restoreBatch(bytes)).toThrow(WireError);
  }
  expect(store.restoreBatch(batch)).toBe(2);
  expect(() => store.restoreBatch(batch)).toThrow(WireError);
  store.endBulkRestore();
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
