import { expect, test } from "bun:test";
import { READ_THREADS_MAX, ReadThreads } from "../../../src/io/system/read_threads.ts";
import { RUNTIME_OPTIONS } from "../../../src/restart.ts";

test.each([[2, 1], [5, 1], [12, 8], [Infinity, 16]])("of a pool of %d threads, %d read values", async (pool, limit) => {
  const threads = new ReadThreads(pool);
  const started: number[] = [];
  let running = 0;
  let runningMax = 0;
  const results = await Promise.allSettled(Array.from({ length: 40 }, (_, i) =>
    threads.run(async () => {
      started.push(i);
      runningMax = Math.max(runningMax, ++running);
      await undefined;
      running--;
      if (i % 2 === 1) throw new Error("EIO");
    })));
  expect(runningMax).toBe(limit);
  expect(started).toEqual([...results.keys()]);
  expect(results.filter(({ status }) => status === "rejected").length).toBe(20);
});

test("reads of values leave half of a server's pool to the rest", () => {
  expect(Number(RUNTIME_OPTIONS["UV_THREADPOOL_SIZE"])).toBeGreaterThanOrEqual(2 * READ_THREADS_MAX);
});
