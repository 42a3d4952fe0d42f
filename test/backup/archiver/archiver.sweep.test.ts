import { expect, test } from "bun:test";
import type { Archiver } from "../../../src/backup/mod.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedRandom } from "../../harness/simulated_disk.ts";
import { FaultyObjects } from "../faulty_objects.ts";
import { BackupWorld } from "../support.ts";

async function spansOf(world: BackupWorld) {
  return (await world.recordings()).flatMap(({ spans }) => spans);
}

/** Expects a single timeline that has every revision. */
async function expectNoGap(world: BackupWorld): Promise<void> {
  expect((await spansOf(world)).map(({ after }) => after).filter((after) => after !== "pause")).toEqual(["start"]);
}

test("a store that is away for long costs nothing but the disk: no entry is missing afterwards", async () => {
  const world = await BackupWorld.start(1);
  await world.writeMany(5);
  await world.archive();
  world.objects.fault = "away";
  for (let minute = 0; minute < 24; minute++) {
    await world.writeMany(12);
    await world.server.clock.advance(60_000);
    await world.archive();
    // The archiver may end too, and its successor has none of its state.
    if (minute === 12) world.startArchiver();
  }
  const wal = (await world.server.disk.list("data/member/wal")).filter((name) => name.endsWith(".wal"));
  expect(wal[0]).not.toStartWith("0000000000000000-");
  expect(world.archiver.statistics.lagMs).toBeGreaterThanOrEqual(10 * 60_000);
  expect(world.failures.length).toBeGreaterThan(20);
  world.objects.fault = undefined;
  await world.archive(true);
  expect(world.archiver.statistics.lagMs).toBe(0);
  const spans = await spansOf(world);
  await expectNoGap(world);
  await world.expectNewest();
  // The archiver releases what it has held.
  await world.archive();
  expect(world.archiver.statistics.firstMs).toBe(spans[0].from[2]);
  const held = (await world.server.disk.list("data/backup")).find((name) => name.startsWith("log-"))!;
  expect((await world.server.disk.list(`data/backup/${held}`)).length).toBeLessThanOrEqual(4);
  await world.server.stop();
});

test("a slow store delays the backup, and no client", async () => {
  const world = await BackupWorld.start(3);
  const { clock } = world.server;
  await world.writeMany(5);
  world.objects.delay = () => new Promise((resolve) => void clock.after(30_000, resolve));
  const startMs = clock.monotonicMs();
  let isRunning = true;
  void world.archiver.round().then(() => isRunning = false);
  await world.writeMany(100);
  expect(clock.monotonicMs() - startMs).toBeLessThan(30_000);
  while (isRunning) await clock.advance(30_000);
  expect(clock.monotonicMs() - startMs).toBeGreaterThan(60_000);
  world.objects.delay = undefined;
  await world.archive(true);
  expect(world.failures).toEqual([]);
  expect(world.archiver.statistics.lagMs).toBe(0);
  await world.expectNewest();
  await world.server.stop();
});

test("where more log is kept than allowed, a new timeline begins after the gap", async () => {
  const world = await BackupWorld.start(2, { holdSize: 1 });
  await world.writeMany(5);
  await world.archive(true);
  const before = world.moments.at(-1)!;
  world.objects.fault = "full";
  await world.writeMany(250);
  await world.archive();
  world.objects.fault = undefined;
  await world.archive();
  await world.archive();
  await world.writeMany(3);
  await world.server.clock.advance(10_000);
  await world.archive(true);
  const spans = (await spansOf(world)).filter(({ after }) => after === "start");
  expect((await world.recordings()).map(({ bases }) => bases[0].origin.reason)).toEqual(["first", "gap"]);
  // The statistics that operators see must agree.
  expect(world.archiver.statistics.firstMs).toBe(spans[1].from[2]);
  expect(spans[0].lastRevision).toBe(before.revision);
  await world.expectNewest();
  const missing = before.revision + 5;
  await expect(world.restore({ kind: "revision", revision: missing })).rejects.toThrow(
    new RegExp(
      `the last state before it is revision ${before.revision} .* first one after it is revision ${
        spans[1].firstRevision
      } `,
    ),
  );
  await expect(world.restore({ kind: "revision", revision: 1 })).rejects.toThrow(
    "the oldest state that it holds is revision",
  );
  await expect(world.restore({ kind: "revision", revision: 1e6 })).rejects.toThrow("does not reach revision 1000000");
  await world.server.stop();
});

test("an archiver may be killed at any request to the store", async () => {
  const world = await BackupWorld.start(3, { baseIntervalMs: 5000 });
  await world.writeMany(10);
  let isWhole = false;
  let deaths = 0;
  for (let request = 1; !isWhole; request++) {
    world.objects = new FaultyObjects(new SimulatedRandom(request));
    world.objects.lastRequest = request;
    world.startArchiver();
    for (let round = 0; round < 3; round++) {
      await world.writeMany(2);
      await world.server.clock.advance(4000);
      await world.archive();
    }
    isWhole = world.objects.requestCount < request;
    deaths++;
    world.objects.lastRequest = Infinity;
    world.startArchiver();
    await world.archive(true);
    await expectNoGap(world);
    await world.expectNewest();
  }
  expect(deaths).toBeGreaterThan(10);
  await world.server.stop();
});

test("leaders may change at any moment, and two may think that they lead", async () => {
  const world = await BackupWorld.start(4);
  const { random, server } = world;
  const leads = [true, false];
  const archivers: Archiver[] = leads.map((_, i) =>
    world.makeArchiver({ source: world.source(() => leads[i]), workDirectory: `data/backup${i}` })
  );
  await world.writeMany(3);
  for (let round = 0; round < 60; round++) {
    await world.writeMany(random.below(5));
    await server.clock.advance(random.below(3000));
    if (random.chance(0.2)) leads.reverse();
    if (random.chance(0.1)) leads[random.below(2)] = true;
    for (const archiver of archivers) await server.clock.run(archiver.round());
    if (leads[0] === leads[1] && random.chance(0.3)) leads[0] = !leads[0];
  }
  leads[0] = true;
  await server.clock.run(archivers[0].finish());
  await expectNoGap(world);
  await world.expectNewest();
  await server.stop();
});

test.each([10, 11, 12, 13])(
  "a former leader's archiver yields after second %d, although it comes first",
  async (at) => {
    const world = await BackupWorld.start(6);
    const { server } = world;
    let leader = 0;
    const archivers = [0, 1].map((i) =>
      world.makeArchiver({ source: world.source(() => leader === i), workDirectory: `data/backup${i}` })
    );
    for (let second = 0; second < 30; second++) {
      if (second === at) leader = 1;
      await server.clock.advance(1000);
      await world.writeMany(1);
      for (const archiver of archivers) await server.clock.run(archiver.round());
    }
    expect(archivers.map(({ statistics }) => statistics.isOnDuty)).toEqual([false, true]);
    await server.clock.run(archivers[1].finish());
    await expectNoGap(world);
    await server.stop();
  },
);

test("an archiver beside a follower works only where no leader has one", async () => {
  const world = await BackupWorld.start(5);
  const { server } = world;
  let isLeaderThere = true;
  const follower = world.makeArchiver({ source: world.source(() => false), workDirectory: "data/other" });
  const rounds = async (count: number) => {
    for (let i = 0; i < count; i++) {
      await world.writeMany(1);
      await server.clock.advance(5000);
      if (isLeaderThere) await world.archive();
      await server.clock.run(follower.round());
    }
  };
  await rounds(40);
  expect(follower.statistics.isOnDuty).toBe(false);
  isLeaderThere = false;
  await rounds(30);
  expect(follower.statistics.isOnDuty).toBe(true);
  await server.clock.run(follower.finish());
  await world.expectNewest();
  isLeaderThere = true;
  await rounds(5);
  expect(follower.statistics.isOnDuty).toBe(false);
  await server.stop();
});

test("old backups go once a newer base is sound, and stay where they may not be removed", async () => {
  const log = new RecordingLog();
  const world = await BackupWorld.start(8, { baseIntervalMs: 60_000, retentionMs: 300_000, log });
  const { objects, server } = world;
  objects.isLocked = true;
  const rounds = async (count: number) => {
    for (let i = 0; i < count; i++) {
      await world.writeMany(1);
      await server.clock.advance(10_000);
      await world.archive();
    }
  };
  await rounds(60);
  const bases = (await world.recordings())[0].bases;
  expect(bases.length).toBeGreaterThan(7);
  expect(log.with("failed to remove old backups")).not.toEqual([]);
  expect(world.archiver.statistics.isUpkeepFailing).toBe(true);
  objects.isLocked = false;
  await rounds(20);
  expect(world.archiver.statistics.isUpkeepFailing).toBe(false);
  const kept = (await world.recordings())[0].bases;
  expect(kept.length).toBeLessThan(9);
  const limit = server.clock.wallMs() - 300_000;
  expect(kept[0].ms).toBeLessThanOrEqual(limit);
  expect(kept[1].ms).toBeGreaterThan(limit - 120_000);
  const oldest = world.moments.find(({ ms }) => ms > limit)!;
  const restored = await world.restore({ kind: "revision", revision: oldest.revision });
  expect(restored.text).toBe(world.textAt(restored.index));
  expect(world.failures).toEqual([]);
  await server.stop();
});

test("when the disk runs short, held segments are released and no base is copied, until there is space again", async () => {
  const world = await BackupWorld.start(9);
  const heldCount = () =>
    [...world.server.disk.contents().keys()].filter((path) => /backup\/.*\.wal$/.test(path)).length;
  await world.pass(2, 2);
  world.objects.fault = "away";
  await world.pass(8, 25);
  expect(heldCount()).toBeGreaterThan(3);
  world.freeSize = 3e8;
  // `observe` alone must release the segments, because a round may be waiting for the object store.
  await world.server.clock.run(world.archiver.observe());
  expect(heldCount()).toBe(0);
  await world.pass(4, 40);
  world.objects.fault = undefined;
  world.startArchiver();
  await world.pass(2);
  expect(world.failures.at(-1)).toContain("not enough free space for a base");
  expect(world.archiver.statistics.restorableMs).toBe(0);
  expect(world.archiver.statistics.spaceWarning).toMatchObject({
    code: "BACKUP_LACKS_SPACE",
    facts: { freeBytes: 3e8 },
  });
  world.freeSize = 1e12;
  await world.pass(1);
  expect(world.archiver.statistics.spaceWarning).toBeUndefined();
  await world.expectNewest();
  await world.server.stop();
});

test("at its stop an archiver stores all that its member has committed, as a follower, and after the member is gone", async () => {
  const world = await BackupWorld.start(10);
  const { clock } = world.server;
  const follower = world.makeArchiver({ source: world.source(() => false), workDirectory: "data/other" });
  await world.pass(1);
  await world.writeMany(5);
  await clock.run(follower.finish());
  await world.expectNewest();
  await world.writeMany(5);
  await world.stopMember();
  await clock.run(world.archiver.finish());
  await world.expectNewest();
});

test("a member without a quorum begins no timeline: its state may be stale", async () => {
  const world = await BackupWorld.start(11);
  world.isCurrent = false;
  await world.pass(2, 1);
  expect(world.failures.at(-1)).toContain("it has no quorum");
  expect(await world.recordings()).toEqual([]);
  await world.server.stop();
});

test("what idle archivers ask of the store does not grow with the archive", async () => {
  const costOf = async (seconds: number) => {
    const world = await BackupWorld.start(12, { intervalMs: 1000, baseIntervalMs: 1e9 });
    const { objects, server } = world;
    await world.pass(seconds, 1);
    // The daily base.
    world.archiver = world.makeArchiver({ baseIntervalMs: 5000 });
    await world.pass(4);
    const leader = world.makeArchiver({ intervalMs: 10_000, baseIntervalMs: 1e9 });
    const follower = world.makeArchiver({
      intervalMs: 10_000,
      source: world.source(() => false),
      workDirectory: "data/f",
    });
    const idle = async () => {
      for (let i = 0; i < 30; i++) {
        await server.clock.advance(5000);
        for (const archiver of [leader, follower]) await server.clock.run(archiver.round());
      }
    };
    await idle();
    const before = [objects.requestCount, objects.listedCount];
    await idle();
    expect(follower.statistics.isOnDuty).toBe(false);
    await server.stop();
    return [objects.requestCount - before[0], objects.listedCount - before[1]];
  };
  expect(await costOf(80)).toEqual(await costOf(10));
});

test("an archiver that stores chunks but cannot observe its member reports a lag, and a follower's replaces it", async () => {
  const world = await BackupWorld.start(21);
  const { clock } = world.server;
  const source = world.source();
  let isBlind = false;
  const status = (ms: number) => isBlind ? Promise.reject(new Error("permission denied")) : source.status(ms);
  world.archiver = world.makeArchiver({ source: { ...source, status } });
  const follower = world.makeArchiver({ source: world.source(() => false), workDirectory: "data/other" });
  await world.pass(5, 1);
  isBlind = true;
  for (let second = 1; second <= 120; second++) {
    await world.pass(1, 1);
    await clock.run(follower.round());
    if (second === 50) expect(world.archiver.statistics.lagMs).toBeGreaterThanOrEqual(45_000);
  }
  expect(world.wallMs - follower.statistics.restorableMs).toBeLessThan(6000);
  await world.restore({ kind: "time", ms: world.wallMs - 6000 });
  expect(world.archiver.statistics.lagMs).toBe(0);
});

test("a time whose entries were stored late, with those of the member's earlier run, is refused", async () => {
  const world = await BackupWorld.start(22);
  const { clock } = world.server;
  await world.pass(8, 1);
  await world.stopMember();
  await world.startMember();
  // The store is silent, so the archiver only polls.
  for (let second = 0; second < 20; second++) {
    await world.write();
    await clock.advance(1000);
    await clock.run(world.archiver.observe());
  }
  const ms = world.wallMs - 10_000;
  await world.pass(8, 1);
  await expect(world.restore({ kind: "time", ms })).rejects.toThrow("--to-revision");
});

test("a follower's archiver leaves the work to one that is far behind, but advances", async () => {
  const world = await BackupWorld.start(23);
  const { clock } = world.server;
  const source = world.source(() => false);
  const status = async (ms: number) => ({ ...await source.status(ms), appliedIndex: 1e6 });
  const follower = world.makeArchiver({ source: { ...source, status }, workDirectory: "data/other" });
  for (let second = 0; second < 100; second++) {
    await world.pass(1, 1);
    await clock.run(follower.round());
    expect(follower.statistics.isOnDuty).toBe(false);
  }
});
