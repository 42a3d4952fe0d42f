/** Random lives of a database file under `planOf`, on disks from far too small to ample. Sizes are in bytes. */
import { expect, test } from "bun:test";
import {
  blocksBase,
  fitsRewrite,
  type Ledger,
  planOf,
  rewriteCapacity,
} from "../../../../src/member/database/checkpoint/ledger.ts";
import { seeds } from "../../../harness/seeds.ts";
import { Random } from "../../../state/mvcc/support.ts";

const DATA_SIZE = 100e6;
const RECOMMENDED_FACTOR = 3.3;
const PUT_SIZE_MAX = 1e6;

function ledgerOf(random: Random, factor: number): Ledger {
  const capacity = factor * DATA_SIZE;
  const walGrowthSize = random.pick([0, 256e6]);
  const files = { size: DATA_SIZE, heldSize: 0, keptSize: 0, freeingSize: 0, indexSize: 0 };
  const limits = { quotaSize: Infinity, baseReserveSize: Infinity };
  const needs = {
    pendingSize: 0,
    pendingRowsSize: 0,
    freshSize: DATA_SIZE,
    usedSize: 0.9 * DATA_SIZE,
    overheadSize: 0,
  };
  return { capacity, reserveSize: 0.05 * capacity, walGrowthSize, ...limits, ...files, ...needs };
}

test.each(seeds([1, 2, 3]))(
  "with slow readers, every checkpoint is written, and a rewrite always fits (seed %p)",
  (seed) => {
    const random = new Random(seed);
    const counts = { append: 0, rewrite: 0, wait: 0, ended: 0 };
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
        const indexSize = indexSpareSize < 0 ? 0 : ledger.indexSize;
        const addedSize = action === "append" ? pendingSize : freshSize;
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
    const random = new Random(seed);
    const upTo = (factor: number) => random.below(factor * DATA_SIZE);
    for (let i = 0; i < 10_000; i++) {
      const sizes = { size: DATA_SIZE + upTo(2), heldSize: upTo(2), pendingSize: upTo(0.5), indexSize: upTo(0.2) };
      const ledger = { ...ledgerOf(random, 1 + random.below(70) / 10), ...sizes };
      const { action, endsReaders } = planOf(ledger);
      const { capacity, size, heldSize, pendingSize, reserveSize } = ledger;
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
    const random = new Random(seed);
    const upTo = (factor: number) => random.below(factor * DATA_SIZE);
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

/** Returns the real size of what the ledger estimates: up to 5% more, or up to 10% less. */
function realSizeOf(estimate: number, random: Random): number {
  return estimate * random.pick([0.9, 1, 1.05, 0.9 + random.below(150) / 1000]);
}

/** Returns a ledger whose sizes are unrelated to each other, on a disk that may be far too small. */
function anyLedger(random: Random): Ledger {
  const upTo = (factor: number) => random.below(factor * DATA_SIZE);
  const pendingSize = upTo(random.pick([0.05, 0.5]));
  const files = { size: DATA_SIZE + upTo(random.pick([0.1, 1])), heldSize: random.pick([0, upTo(2)]) };
  const ledger = ledgerOf(random, 1.5 + random.below(400) / 100);
  return { ...ledger, ...files, indexSize: upTo(0.2), pendingSize, pendingRowsSize: pendingSize };
}

test.each(seeds([1, 2, 3]))(
  "with inexact sizes, an append takes the last space of a rewrite only if that would free little (seed %p)",
  (seed) => {
    const random = new Random(seed);
    let lastCount = 0;
    for (let i = 0; i < 10_000; i++) {
      const ledger = anyLedger(random);
      const { capacity, size, pendingSize, freshSize } = ledger;
      const freeSize = capacity - size - realSizeOf(freshSize, random);
      if (freeSize <= 0 || freeSize >= realSizeOf(pendingSize, random)) continue;
      lastCount++;
      if (planOf(ledger).action === "append") expect(size + pendingSize - freshSize).toBeLessThan(freshSize / 16);
    }
    expect(lastCount).toBeGreaterThan(100);
  },
);

test.each(seeds([1, 2, 3]))(
  "a rewrite that has run out of space is tried again only once there is more (seed %p)",
  (seed) => {
    const random = new Random(seed);
    let retryCount = 0;
    for (let i = 0; i < 10_000; i++) {
      const before = { ...anyLedger(random), heldSize: 0 };
      if (planOf(before).action !== "rewrite") continue;
      const failed = { ...before, overheadSize: before.capacity - before.size - before.usedSize + 1 };
      expect(planOf(failed).action).toBe("append");
      if (planOf({ ...failed, capacity: failed.capacity + 1000 }).action === "rewrite") retryCount++;
    }
    expect(retryCount).toBeGreaterThan(100);
  },
);

test.each(seeds([1, 2, 3]))(
  "beside a running rewrite, neither an append nor the index files take the space of the new file (seed %p)",
  (seed) => {
    const random = new Random(seed);
    const counts = { append: 0, rewrite: 0, wait: 0 };
    for (let i = 0; i < 10_000; i++) {
      const rewrite = { size: DATA_SIZE + random.below(0.5 * DATA_SIZE), isPassed: random.below(2) === 0 };
      const ledger = { ...anyLedger(random), rewrite };
      const { action, endsReaders, indexSpareSize } = planOf(ledger);
      const leftSize = rewriteCapacity(ledger) - ledger.size - ledger.heldSize - realSizeOf(rewrite.size, random);
      counts[action]++;
      expect(endsReaders).toBe(false);
      if (action === "append") expect(realSizeOf(ledger.pendingSize, random)).toBeLessThanOrEqual(leftSize);
      if (indexSpareSize >= 0) expect(ledger.indexSize + indexSpareSize).toBeLessThanOrEqual(leftSize + 1);
    }
    expect([counts.append > 100, counts.wait > 100, counts.rewrite]).toEqual([true, true, 0]);
  },
);

test.each(seeds([1, 2, 3]))(
  "with inexact sizes and puts during each rewrite, the files never exceed the disk (seed %p)",
  (seed) => {
    const random = new Random(seed);
    const counts = { rewrite: 0, passed: 0, held: 0 };
    const withPuts = (ledger: Ledger, size: number): Ledger => ({
      ...ledger,
      pendingSize: size,
      pendingRowsSize: size,
    });
    const appended = (ledger: Ledger): Ledger =>
      withPuts({ ...ledger, size: ledger.size + realSizeOf(ledger.pendingSize, random) }, 0);
    for (let life = 0; life < 40; life++) {
      let ledger = ledgerOf(random, random.pick([2.3, 2.6, RECOMMENDED_FACTOR, 4, 8]));
      const { capacity } = ledger;
      const walSizeMax = capacity - rewriteCapacity(ledger);
      for (let step = 0; step < 30; step++) {
        ledger = withPuts(ledger, ledger.pendingSize + random.below(0.2 * DATA_SIZE));
        if (planOf(ledger).action === "append") {
          ledger = appended(ledger);
          continue;
        }
        counts.rewrite++;
        // The new file gets the later rows only if an append has passed it. A WAL on the same disk gets them all.
        let isPassed = false;
        let addedSize = 0;
        const firstSize = realSizeOf(DATA_SIZE, random);
        const newSize = () => firstSize + (isPassed ? addedSize : 0);
        for (let turn = random.below(300); turn >= 0; turn--) {
          const rewrite = { size: DATA_SIZE + addedSize, isPassed };
          const { action, holdsPuts } = planOf({ ...ledger, rewrite });
          if (action === "append" && random.below(20) === 0) {
            [ledger, isPassed] = [appended(ledger), true];
            counts.passed++;
          } else if (holdsPuts) counts.held++;
          else {
            const putSize = random.below(PUT_SIZE_MAX);
            addedSize += putSize;
            ledger = withPuts(ledger, ledger.pendingSize + putSize);
          }
        }
        // Puts are held only after the one that has crossed the limit.
        const walSize = Math.min(addedSize, walSizeMax);
        expect(ledger.size + newSize() + walSize).toBeLessThanOrEqual(capacity + PUT_SIZE_MAX);
        ledger = withPuts({ ...ledger, size: newSize() }, isPassed ? 0 : addedSize);
      }
    }
    expect(Object.values(counts).filter((count) => count < 100)).toEqual([]);
  },
);

test.each(seeds([1, 2, 3]))(
  "on a disk of the recommended size, the backup's copy fits after every checkpoint (seed %p)",
  (seed) => {
    const random = new Random(seed);
    const counts = { append: 0, rewrite: 0, wait: 0 };
    for (let life = 0; life < 100; life++) {
      const empty = ledgerOf(random, RECOMMENDED_FACTOR);
      const baseReserveSize = empty.reserveSize;
      let ledger: Ledger = { ...empty, baseReserveSize, indexSize: random.pick([0, 0.25, 0.5]) * DATA_SIZE };
      for (let step = 0; step < 100; step++) {
        const pendingSize = random.below(0.3 * DATA_SIZE);
        const { action } = planOf({ ...ledger, pendingSize });
        ledger = { ...ledger, size: action === "append" ? ledger.size + pendingSize : DATA_SIZE };
        counts[action]++;
        expect(2 * ledger.size + ledger.indexSize + baseReserveSize).toBeLessThanOrEqual(ledger.capacity);
        // The copy takes its space from the capacity while it exists, which is no reason for a rewrite.
        const copying = { ...ledger, capacity: ledger.capacity - ledger.size, keptSize: ledger.size };
        expect(blocksBase(ledger.size, copying)).toBe(false);
      }
    }
    expect([counts.append > 1000, counts.rewrite > 1000, counts.wait]).toEqual([true, true, 0]);
  },
);

test.each(seeds([1, 2, 3]))("a backup changes no plan if its copy can never fit, or fits anyway (seed %p)", (seed) => {
  const random = new Random(seed);
  for (let i = 0; i < 1000; i++) {
    const small = anyLedger(random);
    const large = { ...small, capacity: 20 * DATA_SIZE };
    expect(planOf({ ...small, baseReserveSize: small.capacity })).toEqual(planOf(small));
    expect(planOf({ ...large, baseReserveSize: DATA_SIZE }).action).toBe(planOf(large).action);
  }
});
