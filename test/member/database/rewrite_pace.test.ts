import { expect, test } from "bun:test";
import { silentLogger } from "../../../src/io/log.ts";
import { RewritePace } from "../../../src/member/database/checkpoint/rewrite_pace.ts";

/** Steps copy 256 KB in 1 ms, under requests that saturate the member and put `putRate` bytes per millisecond. */
async function copyRate(putRate: number): Promise<number> {
  let nowMs = 0;
  const operations = { ranges: 0, putSize: 0 };
  const pass = (ms: number) => {
    nowMs += ms;
    operations.ranges += 5 * ms;
    operations.putSize += putRate * ms;
  };
  const clock = { monotonicMs: () => nowMs, after: (ms: number, done: () => void) => (pass(ms), done()) };
  const replica = { appliedIndex: 0, keyspace: { store: { operations, isCompacting: false } } };
  const links = { canAppend: () => true, isAwaited: () => false, checkpointIfDue: () => undefined };
  const base = { turn: () => Promise.resolve(), check: () => {} };
  const pace = new RewritePace({ clock, log: silentLogger } as never, replica as never, base, links);
  let size = 0;
  while (nowMs < 30_000) {
    pace.measure(() => pass(1));
    pace.onProgress(size += 256_000, Infinity);
    await pace.turn();
  }
  return size / nowMs;
}

test("a rewrite takes its least share of a saturated member", async () => {
  expect(await copyRate(1000)).toBeWithin(0.06 * 256_000, 0.08 * 256_000);
});

test("a rewrite copies twice as fast as clients write, so that it catches up", async () => {
  expect(await copyRate(30_000)).toBeWithin(59_000, 62_000);
});
