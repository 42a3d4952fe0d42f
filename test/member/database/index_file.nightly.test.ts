/** Whatever happens to the index file, the next start has the same state. */
import { expect, test } from "bun:test";
import { type Fault, SimulatedDisk } from "../../harness/simulated_disk.ts";
import {
  checkpoint,
  diskWith,
  filesOf,
  filled,
  INDEX,
  indexedCount,
  NEXT_INDEX,
  start,
  stateOf,
  write,
} from "./index_support.ts";

const TIMEOUT_MS = 300_000;
/**
 * test/storage/index_file.test.ts damages every byte. This test starts a whole member, so it damages one byte in this
 * many.
 */
const STEP = 97;

test("a flipped bit, a zeroed sector or a missing end costs only the rows from there on", async () => {
  const { server } = await filled();
  const state = await stateOf(server);
  const files = filesOf(server);
  const index = files.get(INDEX)!;
  const counts = new Set<number>();
  const damaged: Uint8Array[] = [];
  for (let at = 0; at < index.length; at += STEP) {
    damaged.push(index.slice(0, at), index.with(at, index[at] ^ 1 << at % 8));
  }
  for (let at = 0; at < index.length; at += 512) damaged.push(index.slice().fill(0, at, at + 512));
  for (const bytes of damaged) {
    const again = await start(diskWith(files, bytes));
    expect(again.log.with("cannot read the index file")).toHaveLength(1);
    expect(await stateOf(again.server)).toEqual(state);
    counts.add(indexedCount(again));
    await again.server.stop();
  }
  expect([...counts].sort((a, b) => a - b)).toEqual([0, 7, 14]);
}, TIMEOUT_MS);

const FAULTS: Fault[] = ["crash-before", "crash-after", { fail: "EIO" }, { fail: "ENOSPC" }];

test.each(["extended", "replaced"])("a crash or failure at every disk operation while the index is %s", async (how) => {
  const { server: origin } = await filled();
  await write(origin, "d");
  const state = await stateOf(origin);
  const files = filesOf(origin);
  let count = 0;
  for (let isReached = true; isReached; count++) {
    for (const [seed, fault] of FAULTS.entries()) {
      let left = Infinity;
      const disk = new SimulatedDisk({
        seed: count * FAULTS.length + seed,
        fault: ({ path }) => [INDEX, NEXT_INDEX, "data/member"].includes(path) && left-- === 0 ? fault : undefined,
      });
      for (const [path, bytes] of files) disk.place(path, bytes);
      const { server } = await start(disk);
      left = count;
      const { member, clock } = server;
      const written = how === "replaced" ? member.defragment() : member.openSnapshot().then((view) => view.close());
      await clock.run(Promise.race([written, disk.crashed]));
      isReached = left < 0;
      left = Infinity;
      expect(server.fatal).toEqual([]);
      // The power fails, and some or all of what was not synced survives.
      for (const survival of typeof fault === "string" ? [0.3, 1] : [1]) {
        const after = disk.crash({ seed }, survival);
        const again = await start(after);
        expect(await stateOf(again.server)).toEqual(state);
        await checkpoint(again.server);
        const last = await start(after.kill({ seed }));
        expect(last.log.with("the index file does not match")).toEqual([]);
        expect(indexedCount(last)).toBeGreaterThan(0);
        expect(await stateOf(last.server)).toEqual(state);
        await last.server.stop();
      }
    }
  }
  // Blocks, sync and header. A replacement is also created, given an order block, renamed, its name synced, and then extended by no block.
  expect(count - 1).toBe(how === "replaced" ? 9 : 3);
}, TIMEOUT_MS);

test("a kill at any disk operation of a rewrite leaves an index that has all rows of the database", async () => {
  const { server: origin } = await filled();
  const state = await stateOf(origin);
  const files = filesOf(origin);
  const counts = new Set<number>();
  for (let count = 0, isReached = true; isReached; count++) {
    let left = Infinity;
    const disk = new SimulatedDisk({ seed: count, fault: () => left-- === 0 ? "crash-after" : undefined });
    for (const [path, bytes] of files) disk.place(path, bytes);
    const { server } = await start(disk);
    left = count;
    await server.clock.run(Promise.race([server.member.defragment(), disk.crashed]));
    isReached = left < 0;
    left = Infinity;
    const again = await start(disk.kill({ seed: count }));
    counts.add(indexedCount(again));
    expect(filesOf(again.server).has(NEXT_INDEX)).toBe(false);
    expect(await stateOf(again.server)).toEqual(state);
    await again.server.stop();
  }
  expect([...counts]).toEqual([21, origin.member.keyspace.store.sizes().rowCount]);
}, TIMEOUT_MS);
