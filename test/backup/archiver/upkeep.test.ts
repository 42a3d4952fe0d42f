import { expect, test } from "bun:test";
import { BACKUP_LAG_WARNING_MS } from "../../../src/base/limits.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { BackupWorld } from "../support.ts";

const WARNING = "cannot store a new base";

test("a later base follows as soon as there is space, and only a lack that lasts is reported", async () => {
  const log = new RecordingLog();
  const world = await BackupWorld.start(3, { baseIntervalMs: 4000, log });
  const report = () => {
    const { spaceWarning, isUpkeepFailing } = world.archiver.statistics;
    return [spaceWarning?.code, isUpkeepFailing, log.with(WARNING).length];
  };
  const expectBaseOnceFree = async () => {
    const { baseMs } = world.archiver.statistics;
    world.freeSize = 1e12;
    await world.pass(8, 1);
    expect(world.archiver.statistics.baseMs).toBeGreaterThan(baseMs);
  };
  await world.pass(2, 1);
  const firstMs = world.archiver.statistics.baseMs;
  world.freeSize = 3e8;
  await world.pass(10, 1);
  expect(world.archiver.statistics.baseMs).toBe(firstMs);
  expect(report()).toEqual([undefined, false, 0]);
  await expectBaseOnceFree();

  // The earlier lack of space does not count towards this one.
  world.freeSize = 3e8;
  await world.server.clock.advance(BACKUP_LAG_WARNING_MS);
  await world.pass(6, 1);
  expect(report()).toEqual([undefined, false, 0]);
  await world.server.clock.advance(BACKUP_LAG_WARNING_MS);
  await world.pass(3, 1);
  expect(report()).toEqual(["BACKUP_LACKS_SPACE", false, 1]);
  await expectBaseOnceFree();
  expect(report()).toEqual([undefined, false, 1]);
  expect(world.failures).toEqual([]);
  await world.server.stop();
});
