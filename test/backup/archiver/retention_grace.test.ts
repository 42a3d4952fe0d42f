import { expect, test } from "bun:test";
import { RecordingLog } from "../../harness/recording_log.ts";
import { BackupWorld } from "../support.ts";

const SHORT = { retentionMs: 5000, retentionGraceMs: 30_000 };
const REMOVED = "removed old backups";

async function start() {
  const log = new RecordingLog();
  const world = await BackupWorld.start(3, { baseIntervalMs: 4000, log });
  /** Runs a new archiver for some seconds, and returns whether any archiver has removed backups so far. */
  const run = async (seconds: number, options: Parameters<BackupWorld["makeArchiver"]>[0] = SHORT) => {
    world.archiver = world.makeArchiver(options);
    await world.pass(seconds, 1);
    await world.server.clock.run(world.archiver.close());
    return log.with(REMOVED).length > 0;
  };
  return { world, log, run };
}

test("a short retention deletes only after its grace, which restarts neither skip nor prolong for ever", async () => {
  const { world, log, run } = await start();
  for (let count = 0; count < 3; count++) {
    expect(await run(8)).toBe(false);
    // No one is warned while the archiver is down, so that time does not count.
    await world.server.clock.advance(30_000);
  }
  expect(log.with("the retention may be a mistake")).not.toEqual([]);
  await run(8);
  expect(await run(8)).toBe(true);
  expect(world.failures).toEqual([]);
  await world.server.stop();
});

test("the grace also passes for an archiver on standby", async () => {
  const { world, run } = await start();
  await run(12);
  expect(await run(35, { ...SHORT, source: world.source(() => false) })).toBe(false);
  expect(await run(12)).toBe(true);
  await world.server.stop();
});

test.each([
  ["a plausible one", {}],
  ["another short one", { ...SHORT, retentionMs: 6000 }],
])("the grace begins again after the retention was %s", async (_, between) => {
  const { world, run } = await start();
  await run(20);
  await run(2, between);
  expect(await run(25)).toBe(false);
  await world.server.stop();
});

const HOUR_MS = 3_600_000;
const DEFAULT = { retentionMs: HOUR_MS, isRetentionSet: false, retentionGraceMs: 30_000 };

/** Returns a backup with an hour of history and a retention of `hours`. Each `run` adds an hour, and then a base. */
async function startWithHistory(hours: number) {
  const started = await start();
  const long = { ...DEFAULT, retentionMs: hours * HOUR_MS, isRetentionSet: true };
  const run = async (seconds: number, options: typeof DEFAULT) => {
    started.world.archiver = started.world.makeArchiver({ ...options, baseIntervalMs: HOUR_MS });
    await started.world.pass(seconds - 4, 1);
    started.world.jumpClock(HOUR_MS);
    await started.world.pass(4, 1);
    await started.world.server.clock.run(started.world.archiver.close());
    return started.log.with(REMOVED).length > 0;
  };
  expect(await run(12, long)).toBe(false);
  return { ...started, run };
}

test.each([
  ["a default that replaces a longer retention", 19, DEFAULT],
  ["a twentieth of the earlier retention", 20, { ...DEFAULT, isRetentionSet: true }],
])("%s is reported, and deletes only after its grace", async (_, hours, options) => {
  const { world, log, run } = await startWithHistory(hours);
  for (let count = 0; count < 2; count++) expect(await run(10, options)).toBe(false);
  expect(world.archiver.statistics.retentionWarning?.facts.earlierMs).toBe(hours * HOUR_MS);
  expect(log.with(`down from ${hours}h`)).toHaveLength(2);
  expect(await run(25, options)).toBe(true);
  expect(world.archiver.statistics.retentionWarning).toBeUndefined();
  await world.server.stop();
});

test("a smaller reduction applies at once if it is set, and may then be left to the default", async () => {
  const { world, run } = await startWithHistory(19);
  expect(await run(5, DEFAULT)).toBe(false);
  expect(await run(10, { ...DEFAULT, isRetentionSet: true })).toBe(true);
  await run(5, DEFAULT);
  expect(world.archiver.statistics.retentionWarning).toBeUndefined();
  await world.server.stop();
});

test("the warning about a short retention ends with its grace, and stays away after a restart", async () => {
  const { world, run } = await start();
  const short = { retentionMs: 60_000, isRetentionSet: true, retentionGraceMs: 30_000 };
  await run(10, short);
  expect(world.archiver.statistics.retentionWarning?.code).toBe("BACKUP_RETENTION_SHORT");
  for (const seconds of [60, 1]) {
    await run(seconds, short);
    expect(world.archiver.statistics.retentionWarning).toBeUndefined();
  }
  await world.server.stop();
});
