import { describe, expect, test } from "bun:test";
import { type Finding, verifyRecording } from "../../src/backup/mod.ts";
import { decodeChunk, encodeChunk, startOf } from "../../src/backup/format.ts";
import { forceNewCluster, recreate, restoreSnapshot, rollBackDisk, save, type Saved } from "./disasters.ts";
import { BackupWorld, TOOLS } from "./support.ts";

async function reasonsOf(world: BackupWorld): Promise<string[]> {
  return (await world.recordings()).map(({ bases }) => bases[0].origin.reason);
}

/** Lets the cluster idle, and returns a time in the middle of that with the state then. */
async function quietMoment(world: BackupWorld) {
  await world.pass(2);
  const moment = { ms: Math.floor(world.wallMs), text: world.moments.at(-1)!.text };
  await world.pass(2);
  return moment;
}

const DISASTERS: [string, string, (world: BackupWorld, saved: Saved) => Promise<void>][] = [
  ["a restored snapshot", "diverged", restoreSnapshot],
  ["a rolled-back disk", "diverged", rollBackDisk],
  ["a re-created cluster", "diverged", recreate],
  ["--force-new-cluster", "forced", forceNewCluster],
];

describe.each([["that outlives the member", false], ["that starts later", true]])(
  "with an archiver %s",
  (_, isLate) => {
    test.each(DISASTERS)(
      "%s begins a timeline once it owns the backup, and a time selects the one that was live",
      async (_, reason, disaster) => {
        const world = await BackupWorld.start(1);
        await world.pass(2, 3);
        const saved = await save(world);
        await world.pass(3, 3);
        const before = await quietMoment(world);
        await world.archive(true);
        await disaster(world, saved);
        if (isLate) {
          // The new history has passed the end of the old one.
          await world.writeMany(25);
          world.startArchiver();
        }
        if (reason === "diverged") {
          const stored = world.names("");
          await world.pass(2, 2);
          expect([world.archiver.statistics.obstacle?.code, world.names("")]).toEqual(["BACKUP_NOT_OWNED", stored]);
          await world.adopt();
        }
        await world.pass(3, 2);
        const after = await quietMoment(world);
        await world.archive(true);
        expect(await reasonsOf(world)).toEqual(["first", reason]);
        await world.expectNewest();
        for (const { ms, text } of [before, after]) expect((await world.restore({ kind: "time", ms })).text).toBe(text);
        expect(world.failures).toEqual([]);
        await world.server.stop();
      },
    );
  },
);

test("restarts of the member and of the archiver continue the timeline", async () => {
  const world = await BackupWorld.start(2);
  for (let count = 0; count < 4; count++) {
    await world.pass(2, 2);
    await world.stopMember();
    if (count % 2 === 0) await world.pass(2);
    else world.startArchiver();
    await world.startMember();
  }
  await world.archive(true);
  expect(await reasonsOf(world)).toEqual(["first"]);
  await world.expectNewest();
  await world.server.stop();
});

test("a chunk of another history is not applied, even with the right timeline, indexes and terms", async () => {
  const world = await BackupWorld.start(3, { intervalMs: 1000 });
  await world.pass(6, 2);
  const { contents } = world.objects;
  const name = world.names(".log").at(-1)!;
  const { head, entries } = await decodeChunk(TOOLS, name, contents.get(name)!);
  const spliced = encodeChunk(TOOLS, head.timeline, { ...head, entries, previous: { ...startOf(head), link: "0" } });
  contents.delete(name);
  contents.set(spliced.name, spliced.data);
  await expect(world.restore({ kind: "newest" })).rejects.toThrow("belongs to another history");
  await world.server.stop();
});

test("an ended timeline expires when its successor is as old as the retention, however long ago it ended", async () => {
  const world = await BackupWorld.start(6, { baseIntervalMs: 5000, retentionMs: 20_000 });
  await world.pass(8, 3);
  await world.server.clock.advance(60_000);
  await forceNewCluster(world);
  await world.pass(15, 1);
  expect(await reasonsOf(world)).toEqual(["first", "forced"]);
  await world.pass(20, 1);
  expect(await reasonsOf(world)).toEqual(["forced"]);
  await world.archive(true);
  await world.expectNewest();
  await world.server.stop();
});

test("a timeline verifies at every step of its removal, also by a listing from before", async () => {
  const world = await BackupWorld.start(6, { baseIntervalMs: 5000, retentionMs: 20_000 });
  for (let i = 0; i < 6; i++) {
    await world.pass(2, 3);
    await world.archive(true);
  }
  await forceNewCluster(world);
  await world.pass(2, 1);
  const [before] = await world.recordings();
  const { contents } = world.objects;
  const steps: Map<string, Uint8Array>[] = [];
  contents.delete = (name) => {
    const wasThere = Map.prototype.delete.call(contents, name);
    if (name.startsWith(before.timeline.name.folder)) steps.push(new Map(contents));
    return wasThere;
  };
  await world.pass(35, 1);
  await world.archive(true);
  expect(await reasonsOf(world)).toEqual(["forced"]);
  expect(steps.length).toBeGreaterThan(5);
  const problems: string[] = [];
  for (const step of steps) {
    contents.clear();
    for (const [name, data] of step) contents.set(name, data);
    const now = (await world.recordings()).filter(({ id }) => id === before.id);
    for (const recording of [before, ...now]) {
      const onFinding = ({ kind, text }: Finding) => void (kind === "problem" && problems.push(text));
      await world.server.clock.run(verifyRecording(recording, world.loadParts, onFinding));
    }
  }
  expect(problems).toEqual([]);
  await world.server.stop();
});

test("a damaged base is not taken for expired because the log before it is removed meanwhile", async () => {
  const world = await BackupWorld.start(6, { baseIntervalMs: 5000 });
  await world.pass(2, 3);
  await world.pass(15);
  const [recording] = await world.recordings();
  const { contents } = world.objects;
  const base = recording.bases.at(-1)!;
  expect(recording.chunks.at(-1)!.last).toBeLessThanOrEqual(base.index);
  contents.delete(recording.chunks.at(-1)!.name);
  contents.set(base.pieces[0].name, new Uint8Array(100));
  expect(await world.server.clock.run(verifyRecording({ ...recording, bases: [base] }, world.loadParts, () => {})))
    .toBe(
      false,
    );
  await world.server.stop();
});

test.each([365, -365])("a clock that is %d days off at a start removes no base, then or later", async (days) => {
  const world = await BackupWorld.start(12, { baseIntervalMs: 5000, retentionMs: 100_000 });
  await world.pass(15, 1);
  const bases = world.names("base.json");
  const offMs = days * 86_400_000;
  expect(bases.length).toBeGreaterThan(1);
  world.jumpClock(offMs);
  world.startArchiver();
  await world.pass(10, 1);
  world.jumpClock(-offMs);
  await world.pass(10, 1);
  world.startArchiver();
  await world.pass(15, 1);
  expect(world.names("base.json")).toEqual(expect.arrayContaining(bases));
  // The wrongly dated bases do not stop the retention either.
  const all = world.names("base.json");
  // The retention holds 20 intervals, so 20 newer bases must follow. One is stored every 6 s here.
  await world.pass(21 * 6, 1);
  expect(world.names("base.json").filter((name) => all.includes(name))).toEqual([]);
  await world.archive(true);
  await world.expectNewest();
  await world.server.stop();
});

test("old bases expire although the archiver keeps restarting", async () => {
  const world = await BackupWorld.start(13, { baseIntervalMs: 5000, retentionMs: 20_000 });
  await world.pass(1, 1);
  const [first] = world.names("base.json");
  for (let restart = 0; restart < 6; restart++) {
    await world.pass(8, 1);
    await world.archive(true);
    world.startArchiver();
  }
  expect(world.names("base.json")).not.toContain(first);
  await world.server.stop();
});
