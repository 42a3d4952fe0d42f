import { expect, test } from "bun:test";
import type { Common } from "../../../src/member/common/mod.ts";
import { loadBeside } from "../../../src/member/database/load_beside.ts";
import { revisionKey } from "../../../src/state/mvcc/mod.ts";
import { seededEntropy } from "../../harness/member.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";
import { fileOf, opened } from "../../storage/bolt/support.ts";

/** Loads a database of these revisions, on a clock that advances by 5 s whenever it is read. */
async function load(revisions: number[]): Promise<RecordingLog> {
  const rows = revisions.map((main) => ({ key: revisionKey(main), value: Uint8Array.of(0x0a, 1, 97) }));
  const database = await opened(await fileOf(new Map([["key", rows]])));
  const log = new RecordingLog();
  const clock = new SimulatedClock({ readingMs: 5000 });
  const options = { electionTicks: 10, tickMs: 100, entropy: seededEntropy(1) };
  const common = { options, log, clock, tasks: { throwIfStopped() {} } } as unknown as Common;
  await clock.run(loadBeside(common, database, undefined));
  return log;
}

test("a slow load of a received database logs its progress", async () => {
  const log = await load(Array.from({ length: 20_000 }, (_, i) => i + 2));
  expect(log.with("loading the database").length).toBeGreaterThan(0);
});

test("etcd's revisions beyond 2^53 are not called damage", async () => {
  await expect(load([2, 1.7e18])).rejects.toThrow("has a revision beyond 2^53, which only etcd can serve");
});
