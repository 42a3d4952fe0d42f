import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { RECORD_FULL, SlabPool, Store } from "../../../src/state/mvcc/mod.ts";
import { EventCache } from "../../../src/state/watch/batch.ts";
import { TestDisk } from "../mvcc/test_disk.ts";
import { put } from "../mvcc/support.ts";

test("the event buffer is not reused while a read from the disk may still write to it", () => {
  const store = new Store(new SlabPool(32_000));
  const disk = new TestDisk(store, 0);
  const [row] = Array.from({ length: 100 }, (_, i) => put(store, utf8(`k${i}`), new Uint8Array(2000).fill(7)));
  disk.checkpoint();
  const cache = new EventCache();
  const size = store.recordSize(row, RECORD_FULL);
  const nextOffset = () => {
    cache.recycle();
    return cache.defer(store, size).bytes.byteOffset;
  };

  const copy = cache.defer(store, size);
  copy.copyRecord(row, RECORD_FULL, copy.bytes, 0);
  expect(copy.start("scan").isComplete).toBe(false);
  expect(nextOffset()).toBe(size);
  disk.endReads();
  expect([copy.isComplete, copy.bytes.at(-1)]).toEqual([true, 7]);
  expect(nextOffset()).toBe(0);
});
