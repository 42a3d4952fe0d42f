/** A rewrite never replaces the database by a file that lacks what the checkpoints beside it have recorded. */
import { expect, test } from "bun:test";
import { SimulatedCluster } from "../../harness/cluster.ts";
import type { Operation } from "../../harness/simulated_disk.ts";
import { put, valueAt } from "../cluster_support.ts";

const isOfNewFile = ({ path }: Operation) => path.endsWith("/tmp-db");
const isOfOldFile = ({ path }: Operation) => path.endsWith("/snap/db");
const isReplacement = (operation: Operation) => operation.kind === "rename" && isOfNewFile(operation);

/** One member, for which each `write` makes a checkpoint due. */
async function start() {
  const cluster = await SimulatedCluster.start(1, { snapshotCount: 10, checkpointLogSize: 1 });
  const [only] = cluster.machines;
  const stalls = new Map<(operation: Operation) => boolean, Promise<void>>();
  let isReplaced = false;
  const latency = async (operation: Operation) => {
    // The disk stops once the replacement is durable, since a later record or checkpoint would hide its effect.
    if (isReplaced && operation.kind !== "sync-directory") await new Promise(() => {});
    for (const [isStalled, resumed] of stalls) if (isStalled(operation)) await resumed;
    isReplaced ||= isReplacement(operation);
  };
  cluster.crash(only, { seed: 1, latency });
  await cluster.restart(only);
  await cluster.ready();

  /** Stalls the selected operations, and returns the function that resumes them. */
  const stall = (isStalled: (operation: Operation) => boolean) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    stalls.set(isStalled, promise);
    return resolve;
  };
  const beginRewrite = async () => {
    only.running.defragment().catch(() => {});
    await cluster.clock.advance(1000);
  };
  const write = async (value: string) => {
    for (let i = 0; i < 20; i++) await put(cluster, only, `key${i}`, value);
    await cluster.clock.advance(2000);
  };
  /** Lets the power fail once the new file has replaced the database, and returns the last value after the restart. */
  const valueAfterCrash = async () => {
    await cluster.until(() => isReplaced);
    await cluster.clock.advance(100);
    cluster.crash(only);
    await cluster.restart(only);
    await cluster.ready();
    const value = valueAt(only, "key19");
    await cluster.stopAll();
    return value;
  };
  await write("old");
  return { cluster, stall, beginRewrite, write, valueAfterCrash, isReplaced: () => isReplaced };
}

test("a rewrite catches up with a checkpoint that has passed it", async () => {
  const { stall, beginRewrite, write, valueAfterCrash } = await start();
  const resume = stall(isOfNewFile);
  await beginRewrite();
  await write("new");
  resume();
  expect(await valueAfterCrash()).toBe("new");
});

test("a rewrite waits for a checkpoint that is passing it", async () => {
  const { cluster, stall, beginRewrite, write, valueAfterCrash, isReplaced } = await start();
  // The rewrite also pauses between its steps, so it is stalled in its last one.
  const resumeNew = stall((operation) => operation.kind === "truncate" && isOfNewFile(operation));
  await beginRewrite();
  const resumeOld = stall(isOfOldFile);
  await write("new");
  resumeNew();
  await cluster.clock.advance(1000);
  expect(isReplaced()).toBe(false);
  resumeOld();
  expect(await valueAfterCrash()).toBe("new");
});

test("no checkpoint passes a rewrite whose file is replacing the database", async () => {
  const { stall, beginRewrite, write, valueAfterCrash } = await start();
  const resume = stall(isReplacement);
  await beginRewrite();
  await write("new");
  resume();
  expect(await valueAfterCrash()).toBe("new");
});
