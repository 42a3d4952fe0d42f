/** The database's stage on a real thread and a real disk. */

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { utf8 } from "../../../src/base/bytes.ts";
import { JOB_STEP_BUDGET, STAGE_THREAD_SIZE } from "../../../src/base/limits.ts";
import type { Clock } from "../../../src/io/clock.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { CHECKSUM_JOB, ChecksumBatches, type Stage, StageMemory } from "../../../src/io/stages/mod.ts";
import { systemClock, systemDisk } from "../../../src/io/system/mod.ts";
import { measuredDisk, Statistics } from "../../../src/member/common/mod.ts";
import { Stages } from "../../../src/server/stages/mod.ts";
import { StageWorker } from "../../../src/server/stages/stage_worker.ts";
import { Store } from "../../../src/state/mvcc/mod.ts";
import { Database, type WritePace } from "../../../src/storage/database.ts";
import { SimulatedRandom } from "../../harness/simulated_disk.ts";
import { until } from "../../harness/until.ts";
import { finishHash, put } from "../../state/mvcc/support.ts";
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

test("hashes that run side by side get the main thread's result, even if one is abandoned", async () => {
  await until(() => stages.database.takes(), "the thread runs");
  let jobCount = 0;
  const batches = new ChecksumBatches({
    takes: () => true,
    run: (...job) => (jobCount++, stages.database.run(...job)),
  });
  const store = new Store();
  const sizes = [0, 30, 1000, 4000, 70_000];
  for (let i = 0; i < 500; i++) put(store, utf8(`key/${i % 70}`), new Uint8Array(sizes[i % sizes.length]).fill(i));
  put(store, utf8("larger than a batch"), new Uint8Array(2 << 20).fill(1));
  const hash = async (revision: number, stepsMax: number) => {
    const job = store.hashKv(revision);
    if (typeof job === "string") throw new Error(job);
    for (let steps = 0; steps < stepsMax; steps++) {
      if (job.step(JOB_STEP_BUDGET, batches) === "done") return job.result;
      await job.wait;
    }
    job.close();
    return undefined;
  };
  const [whole, older] = [0, 300].map((revision) => finishHash(store.hashKv(revision)));
  expect(await Promise.all([hash(0, 2), hash(0, Infinity), hash(300, Infinity)])).toEqual([undefined, whole, older]);
  expect(jobCount).toBeGreaterThan(0);
  expect(await hash(0, Infinity)).toEqual(whole);
  expect(store.pinCount).toBe(0);
});

test("a thread that does not answer during a job is failing, and takes no other until that job ends", async () => {
  const checks = new Set<() => void>();
  const every = (_ms: number, check: () => void) => (checks.add(check), { cancel: () => checks.delete(check) });
  const worker = new StageWorker("database", silentLogger, { every } as unknown as Clock);
  await until(() => worker.takes(), "the thread runs");
  const job = worker.run(CHECKSUM_JOB, { size: 0, wordCount: 0 }, new StageMemory(1024));
  // The bell rings only after this synchronous code, so the thread cannot answer between the checks.
  for (const check of [...checks, ...checks]) check();
  expect([worker.isFailing, worker.takes()]).toEqual([true, false]);
  await job;
  expect([worker.isFailing, worker.takes(), checks.size]).toEqual([false, true, 0]);
  await worker.terminate();
});
