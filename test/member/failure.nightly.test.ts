import { expect, test } from "bun:test";
import { runLifetimes } from "./lifetimes.ts";

/** This timeout only catches a hang, because all time in these tests is simulated. */
const TIMEOUT_MS = 600_000;

/**
 * The preallocation of the next segment may fail, since the WAL continues in its current one. Storing the times of
 * revisions may fail too.
 */
const DISPENSABLE = /^(create|allocate) data\/member\/wal\/\d+\.tmp|data\/member\/times/;
/** Creating the preallocation mark may fail, because a WAL without it is only checked less strictly. */
const MARK = /^create data\/member\/snap\/tmp\.wal-is-preallocated/;
/** Writing the failover log may fail, because it is derived from the WAL. */
const FAILOVER = /data\/member\/(tmp-)?failover/;
/** A refresh of the database may fail. It can begin before the start has ended. */
const REFRESH = /^(write|sync) data\/member\/snap\/db\b/;
/** Freeing the blocks beyond a database's end may fail, because that changes none of its bytes. */
const TRIM = /^truncate data\/member\/snap\/(tmp-)?db\b/;
/** Once the member serves, any step of a checkpoint may fail, because checkpoints and purges are repeated later. */
const DISPENSABLE_LATER = /^([a-z-]+ data\/member\/snap($|\/|:)|remove data\/member\/wal\/.*\.wal)/;

test.each([1, 2])(
  "an operation that fails ends the member, which says why and acknowledges nothing more (seed %d)",
  async (seed) => {
    const whole = await runLifetimes({ seed, firstEnd: { operation: Infinity, fault: "crash-after", kind: "kill" } });
    for (let operation = 1; operation <= whole.trace.length; operation++) {
      const kind = (operation + seed) % 2 === 0 ? "kill" : "power loss";
      const firstEnd = { operation, fault: { fail: "EIO" }, kind } as const;
      const { violation, failure, trace, startOperationCount } = await runLifetimes({ seed, firstEnd });
      const failed = trace.find((line) => line.endsWith("EIO"))!;
      expect(`${failed}: ${violation}`).toBe(`${failed}: undefined`);
      const isLater = operation > startOperationCount && startOperationCount > 0;
      // The sync of a directory belongs to the rename before it.
      const subject = failed.startsWith("sync-directory") ? trace[trace.indexOf(failed) - 1] : failed;
      const isDispensable = [DISPENSABLE, MARK, REFRESH, TRIM].some((kind) => kind.test(failed)) ||
        FAILOVER.test(subject);
      if (isDispensable || (isLater && DISPENSABLE_LATER.test(failed))) expect(failure).toBeUndefined();
      else expect(failure?.message ?? `no failure after ${failed.replace("EIO", "")}`).toContain("EIO");
    }
  },
  TIMEOUT_MS,
);

test("a full disk ends the member, and with more room nothing is lost", async () => {
  const firstEnd = { operation: Infinity, fault: "crash-after", kind: "kill" } as const;
  const failures = new Set<string>();
  for (let capacity = 0; capacity < 45_000; capacity += 1009) {
    const { violation, failure } = await runLifetimes({ seed: 1, capacity, firstEnd });
    expect(`${capacity}: ${violation}`).toBe(`${capacity}: undefined`);
    if (failure === undefined) continue;
    expect(failure.message).toMatch(/ENOSPC|no space left/);
    failures.add(failure.message.includes("cannot append") ? "while running" : "at the start");
  }
  expect([...failures].sort()).toEqual(["at the start", "while running"]);
}, TIMEOUT_MS);
