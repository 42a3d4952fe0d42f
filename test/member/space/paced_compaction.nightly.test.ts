import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { COMPACTION_PAUSE_MS } from "../../../src/config/flags/table.ts";
import { pacedCompaction } from "../../../src/member/space/paced_compaction.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";
import { Store } from "../../../src/state/mvcc/mod.ts";

/** Writes 20 MB, half of it history, compacts it, and returns how many steps and milliseconds of pauses that takes. */
async function compact(valueSize: number, batchLimit: number, sleepMs: number) {
  const store = new Store();
  const value = new Uint8Array(valueSize);
  const count = 20_000_000 / valueSize;
  for (let i = 0; i < count; i++) {
    const transaction = store.beginWrite();
    transaction.put(utf8(`key/${i % (count / 2)}`), value, 0n);
    transaction.commit();
  }
  const job = store.compact(store.revision);
  if (typeof job === "string") throw new Error(job);
  const clock = new SimulatedClock();
  const startMs = clock.nowMs;
  let steps = 0;
  const paced = pacedCompaction(job, { clock, batchLimit, sleepMs, wake: () => {}, onStep: () => steps++ });
  while (paced.step() !== "done") await clock.advance(sleepMs);
  expect(job.removedCount).toBe(count / 2);
  return { steps, pausedMs: clock.nowMs - startMs };
}

test("a compaction is paced by its work: a gigabyte takes seconds, whatever the size of the values", async () => {
  for (const valueSize of [100, 1000, 100_000]) {
    const { pausedMs } = await compact(valueSize, 0, COMPACTION_PAUSE_MS);
    expect(pausedMs * 50).toBeLessThan(10_000);
  }
});

test("an operator bounds the revisions that one step removes", async () => {
  expect((await compact(1000, 100, 10)).steps).toBeGreaterThanOrEqual(100);
});
