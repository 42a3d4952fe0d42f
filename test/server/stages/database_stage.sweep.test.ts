/** The database's stage on a real thread and a real disk. */

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { STAGE_THREAD_SIZE } from "../../../src/base/limits.ts";
import { silentLogger } from "../../../src/io/log.ts";
import type { Stage } from "../../../src/io/stages/mod.ts";
import { systemClock, systemDisk } from "../../../src/io/system/mod.ts";
import { measuredDisk, Statistics } from "../../../src/member/common/mod.ts";
import { Stages } from "../../../src/server/stages/mod.ts";
import { Database, type WritePace } from "../../../src/storage/database.ts";
import { SimulatedRandom } from "../../harness/simulated_disk.ts";
import { until } from "../../harness/until.ts";
import { locatedSourceOf, type Location, mixedRows } from "../../storage/bolt/support.ts";

const PACE: WritePace = { turn: async () => {}, check() {} };
const directory = mkdtempSync(join(tmpdir(), "keelson-stages-"));
const stages = new Stages(silentLogger);

afterAll(async () => {
  await stages.terminate();
  rmSync(directory, { recursive: true });
});

async function written(stage: Stage | undefined) {
  const random = new SimulatedRandom(1);
  const statistics = new Statistics();
  const disk = measuredDisk(systemDisk, systemClock, statistics);
  const database = await Database.open(disk, mkdtempSync(join(directory, "snap-")), stage);
  const locations: Location[] = [];
  await database.rewrite([locatedSourceOf(mixedRows(random, 0), locations)], PACE);
  await database.append(locatedSourceOf(mixedRows(random, 10_000), locations), [], PACE);
  await (await database.read())!.verifyAll();
  await database.close();
  return { hash: Bun.hash(readFileSync(database.path)), locations, timedCount: statistics.databaseWriteSeconds.count };
}

test("the thread writes what the main thread would, its writes are timed, and the log thread is not needed", async () => {
  const probe = await systemDisk.open(join(directory, "probe"), { write: true, create: true });
  await until(() => stages.database.takes(probe), "the thread runs");
  await probe.close();
  let jobCount = 0;
  const stage: Stage = {
    takes: (file) => stages.database.takes(file),
    run: (...job) => (jobCount++, stages.database.run(...job)),
  };
  expect(await written(stage)).toEqual(await written(undefined));
  expect(jobCount).toBe(10);
  expect(stages.memorySize).toBe(STAGE_THREAD_SIZE);
});
