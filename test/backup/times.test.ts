import { expect, test } from "bun:test";
import { parseMoment } from "../../src/backup/mod.ts";
import { BackupWorld } from "./support.ts";

const at = (world: BackupWorld, ms: number) => world.restore({ kind: "time", ms: Math.floor(ms) });

test("a time within a pause of the archiver is refused with its range of revisions, which can be restored", async () => {
  const world = await BackupWorld.start(1);
  await world.pass(4, 2);
  await world.archive(true);
  const before = world.moments.at(-1)!;
  await world.writeMany(10);
  const within = world.moments.at(-1)!;
  await world.server.clock.advance(10_000);
  await world.writeMany(3);
  world.startArchiver();
  await world.archive(true);
  await expect(at(world, within.ms + 5000)).rejects.toThrow(
    `the cluster was at one of the revisions ${before.revision} to ${world.moments.at(-1)!.revision}`,
  );
  expect((await world.restore({ kind: "revision", revision: within.revision })).revision).toBe(within.revision);
  await world.server.stop();
});

test("a time within a restart can be restored if no key changed meanwhile", async () => {
  const world = await BackupWorld.start(1);
  await world.pass(4, 2);
  await world.archive(true);
  const { text } = world.moments.at(-1)!;
  await world.stopMember();
  await world.server.clock.advance(60_000);
  const ms = world.wallMs - 30_000;
  await world.startMember();
  world.startArchiver();
  await world.pass(2);
  await world.pass(2, 2);
  await world.archive(true);
  expect((await world.recordings())[0].spans).toHaveLength(2);
  expect((await at(world, ms)).text).toBe(text);
  await world.server.stop();
});

test("a write before the archiver's first poll does not make the preceding downtime unusable", async () => {
  const world = await BackupWorld.start(1);
  await world.pass(4, 2);
  await world.archive(true);
  await world.stopMember();
  await world.server.clock.advance(60_000);
  await world.startMember();
  const { index, revision, text, ms } = world.moments.at(-1)!;
  const source = world.source();
  const status = async (waitMs: number) => ({
    ...await source.status(waitMs),
    start: { index, revision, ageMs: world.wallMs - ms },
  });
  world.archiver = world.makeArchiver({ source: { ...source, status } });
  await world.pass(2, 5);
  await world.archive(true);
  expect((await at(world, ms - 30_000)).text).toBe(text);
  await world.server.stop();
});

test("an outage of the store, a pause without writes, and a failover lose no time", async () => {
  const world = await BackupWorld.start(2);
  const { clock } = world.server;
  let isLeader = false;
  const other = world.makeArchiver({ source: world.source(() => isLeader), workDirectory: "data/other" });
  await world.pass(2, 1);
  await world.archive(true);
  await clock.advance(20_000);
  world.startArchiver();
  await world.pass(1);
  world.objects.fault = "away";
  await world.pass(20, 1);
  world.objects.fault = undefined;
  for (let second = 0; second < 10; second++) {
    // The leader dies with entries that it has not stored.
    isLeader = second >= 6;
    await world.write();
    await clock.advance(1000);
    if (!isLeader) await world.archive();
    await clock.run(other.round());
  }
  await clock.run(other.finish());
  expect((await world.recordings()).flatMap(({ spans }) => spans)).toHaveLength(1);
  for (const { ms, text } of world.moments.slice(4).filter((_, i) => i % 5 === 0)) {
    expect((await at(world, ms + 1000)).text).toBe(text);
  }
  await world.server.stop();
});

test("an idle cluster can be restored up to its last heartbeat, and not beyond", async () => {
  const world = await BackupWorld.start(3);
  await world.pass(2, 2);
  await world.pass(45);
  const { restorableMs } = world.archiver.statistics;
  expect(world.wallMs - restorableMs).toBeLessThan(20_000);
  expect((await at(world, restorableMs)).text).toBe(world.moments.at(-1)!.text);
  await expect(at(world, restorableMs + 1)).rejects.toThrow("the last state that it can vouch for");
  expect(world.names("-alive-")).toHaveLength(1);
  // A reader may have listed a heartbeat that the archiver then replaces.
  const [{ timeline }] = await world.recordings();
  const [listed] = (await timeline.log(0)).heartbeats;
  await world.pass(20);
  expect((await timeline.readHeartbeat(listed))!.current[2]).toBeGreaterThan(restorableMs);
  await world.server.stop();
});

test.each([
  [3_600_000, 0, "the clock jumped around"],
  [3_600_000, 1, "the clock jumped around"],
  [-6000, 0, "ambiguous, because the clock was set back"],
  [-6000, 1, "ambiguous, because the clock was set back"],
])(
  "a jump of the clock by %d ms, with %d writes a second, makes only the times unusable that depend on it",
  async (byMs, writes, text) => {
    const world = await BackupWorld.start(4, { baseIntervalMs: 5000, retentionMs: 600_000 });
    await world.pass(3, 1);
    const early = { ms: world.wallMs, text: world.moments.at(-1)!.text };
    await world.pass(10, writes);
    const jumpMs = world.wallMs;
    world.jumpClock(byMs);
    await world.pass(12, writes);
    await world.archive(true);
    await expect(at(world, jumpMs + byMs / 2)).rejects.toThrow(text);
    // By the later clock, the early time is before the backup began, or among the writes that followed it.
    if (byMs < 0 && writes === 0) expect((await at(world, early.ms)).text).toBe(early.text);
    else await expect(at(world, early.ms)).rejects.toThrow("is uncertain, because the clock jumped");
    expect((await at(world, world.wallMs)).text).toBe(world.moments.at(-1)!.text);
    await world.server.stop();
  },
);

/** Writes until the revision has changed, and returns the time and the state `seconds` later. */
async function change(world: BackupWorld, seconds: number) {
  await world.writeMany(5);
  await world.pass(seconds);
  return { ms: world.wallMs - 1000, text: world.moments.at(-1)!.text };
}

async function restart(world: BackupWorld, jumpMs: number): Promise<void> {
  await world.archive(true);
  await world.stopMember();
  await world.server.clock.advance(10_000);
  world.jumpClock(jumpMs);
  await world.startMember();
  world.startArchiver();
  await world.pass(2);
}

test("a corrected clock makes a time uncertain only near a change, and only in its own run", async () => {
  const world = await BackupWorld.start(5);
  await world.pass(2);
  const earlier = await change(world, 3);
  await restart(world, 0);
  const quiet = await change(world, 30);
  const near = await change(world, 5);
  await change(world, 5);
  world.jumpClock(20_000);
  await change(world, 5);
  await world.archive(true);
  for (const { ms, text } of [earlier, quiet]) expect((await at(world, ms)).text).toBe(text);
  await expect(at(world, near.ms)).rejects.toThrow("is uncertain, because the clock jumped");
  await world.server.stop();
});

test("a run whose clock was behind throughout is not taken for the state of its recorded times", async () => {
  const world = await BackupWorld.start(6);
  await change(world, 5);
  await restart(world, -60_000);
  await change(world, 100);
  const { ms } = await change(world, 5);
  await restart(world, 60_000);
  const later = await change(world, 5);
  await world.archive(true);
  await expect(at(world, ms)).rejects.toThrow("is uncertain, because the clock jumped");
  expect((await at(world, later.ms)).text).toBe(later.text);
  await world.server.stop();
});

const NOW_MS = Date.parse("2026-12-25T14:00:00Z");

test.each([
  ["2026-12-25T13:30:00Z", "13:30:00.000"],
  ["2026-12-25t13:30:05.25z", "13:30:05.250"],
  ["2026-12-25 14:30+01:00", "13:30:00.000"],
  ["2026-12-25 08:00:00 -0530", "13:30:00.000"],
  ["2026-12-25 14:30:00.123456789 +0100 CET", "13:30:00.123"],
  ["2026-12-25 14:30:00+01", "13:30:00.000"],
  ["2026-12-25 13:30 UTC", "13:30:00.000"],
  ["10m ago", "13:50:00.000"],
  ["1h30m ago", "12:30:00.000"],
  ["90 seconds ago", "13:58:30.000"],
  ["0.5d ago", "02:00:00.000"],
  ["@1798205400", "13:30:00.000"],
])("%p is %s UTC", (text, time) => {
  expect(new Date(parseMoment(text, NOW_MS)).toISOString()).toBe(`2026-12-25T${time}Z`);
});

test.each([
  ["", "is not a date and time"],
  ["10:41", "is not a date and time"],
  ["-10m ago", "is not a date and time"],
  ["2 months ago", "is not a date and time"],
  ["2026-12-25", "has no time of day"],
  ["2026-12-25 13:30", "has no time zone"],
  ["2026-02-30T10:00:00Z", "is not a valid time"],
  ["2026-12-24T24:00:00Z", "is not a valid time"],
  ["2026-12-25T10:00:00+25:00", "is not a valid time"],
  ["2026-12-25T14:30:00Z", "is in the future"],
])("%p is refused: %s", (text, message) => {
  expect(() => parseMoment(text, NOW_MS)).toThrow(message);
});
