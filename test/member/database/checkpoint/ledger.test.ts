/** Random lives of a database file under `planOf`, on disks from far too small to ample. Sizes are in bytes. */
import { expect, test } from "bun:test";
import {
  fitsRewrite,
  type Ledger,
  planOf,
  rewriteCapacity,
} from "../../../../src/member/database/checkpoint/ledger.ts";
import { seeds } from "../../../harness/seeds.ts";
import { Random } from "../../../state/mvcc/support.ts";

const DATA_SIZE = 100e6, RECOMMENDED_FACTOR = 3.3;

function ledgerOf(random: Random, factor: number): Ledger {
  const capacity = factor * DATA_SIZE, walGrowthSize = random.pick([0, 256e6]);
  const files = { size: DATA_SIZE, heldSize: 0, keptSize: 0, freeingSize: 0, indexSize: 0 };
  const needs = {
    pendingSize: 0,
    pendingRowsSize: 0,
    freshSize: DATA_SIZE,
    usedSize: 0.9 * DATA_SIZE,
    overheadSize: 0,
  };
  return { capacity, reserveSize: 0.05 * capacity, walGrowthSize, quotaSize: Infinity, ...files, ...needs };
}

test.each(seeds([1, 2, 3]))(
  "with slow readers, every checkpoint is written, and a rewrite always fits (seed %p)",
  (seed) => {
    const random = new Random(seed), counts = { append: 0, rewrite: 0, wait: 0, ended: 0 };
    for (let life = 0; life < 100; life++) {
      let ledger = ledgerOf(random, random.pick([2.3, 2.6, RECOMMENDED_FACTOR, 8]));
      for (let waitCount = 0, step = 0; step < 100; step++) {
        if (waitCount === 0) ledger = { ...ledger, pendingSize: random.below(0.3 * DATA_SIZE) };
        const { capacity, size, heldSize, freeingSize, pendingSize, freshSize } = ledger;
        const { action, endsReaders, indexSpareSize } = planOf(ledger);
        counts[action]++;
        if (action === "wait") {
          // Ending the readers and freeing their files lifts any wait.
          expect(++waitCount).toBeLessThanOrEqual(2);
          if (endsReaders) counts.ended++;
          ledger = endsReaders ? { ...ledger, heldSize: 0, freeingSize: heldSize } : { ...ledger, freeingSize: 0 };
          continue;
        }
        waitCount = 0;
        const indexSize = indexSpareSize < 0 ? 0 : ledger.indexSize,
          addedSize = action === "append" ? pendingSize : freshSize;
        expect(size + heldSize + freeingSize + indexSize + addedSize).toBeLessThanOrEqual(capacity);
        const isRead = random.below(2) === 0;
        const replaced = isRead ? { heldSize: heldSize + size } : { freeingSize: freeingSize + size };
        const written = action === "append" ? { size: size + pendingSize } : { size: freshSize, ...replaced };
        ledger = { ...ledger, ...written, indexSize: random.pick([0, 0.2 * DATA_SIZE]) };
        expect(fitsRewrite(ledger)).toBe(true);
      }
    }
    expect(Object.values(counts).filter((count) => count < 100)).toEqual([]);
  },
);

test.each(seeds([1, 2, 3]))(
  "a reader is ended only if an append would take the reserve or the space of a rewrite (seed %p)",
  (seed) => {
    const random = new Random(seed), upTo = (factor: number) => random.below(factor * DATA_SIZE);
    for (let i = 0; i < 10_000; i++) {
      const sizes = { size: DATA_SIZE + upTo(2), heldSize: upTo(2), pendingSize: upTo(0.5), indexSize: upTo(0.2) };
      const ledger = { ...ledgerOf(random, 1 + random.below(70) / 10), ...sizes };
      const { action, endsReaders } = planOf(ledger), { capacity, size, heldSize, pendingSize, reserveSize } = ledger;
      if (action === "append" && fitsRewrite(ledger)) {
        expect(fitsRewrite({ ...ledger, size: size + pendingSize }))
          .toBe(true);
      }
      if (!endsReaders) continue;
      const takesReserve = size + heldSize + 1.05 * pendingSize + reserveSize > capacity;
      expect(takesReserve || size + 1.05 * (pendingSize + DATA_SIZE) > rewriteCapacity(ledger)).toBe(true);
    }
  },
);

test.each(seeds([1, 2, 3]))(
  "no append takes the space in which a rewrite fits once a peer or the backup has read its file (seed %p)",
  (seed) => {
    const random = new Random(seed), upTo = (factor: number) => random.below(factor * DATA_SIZE);
    let waitCount = 0;
    for (let i = 0; i < 10_000; i++) {
      const sizes = { size: DATA_SIZE + upTo(1), keptSize: upTo(2), pendingSize: upTo(0.5) };
      const ledger = { ...ledgerOf(random, 1 + random.below(30) / 10), ...sizes };
      const { action, endsReaders, holdsPuts } = planOf(ledger);
      const later = { ...ledger, capacity: ledger.capacity + ledger.keptSize, keptSize: 0 };
      if (action === "append" && fitsRewrite(later)) {
        expect(fitsRewrite({ ...later, size: later.size + later.pendingSize })).toBe(true);
      }
      if (action !== "wait") continue;
      waitCount++;
      expect([endsReaders, holdsPuts, planOf(later).action]).toEqual([false, true, "rewrite"]);
    }
    expect(waitCount).toBeGreaterThan(100);
  },
);
