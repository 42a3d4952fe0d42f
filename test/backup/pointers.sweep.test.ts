import { expect, test } from "bun:test";
import { type Finding, verifyRecording } from "../../src/backup/mod.ts";
import { chunkName, manifestName, parseChunkName, timelinePointerName } from "../../src/backup/names.ts";
import { pointedChunk, pointTo, storePointer } from "../../src/backup/pointers.ts";
import { RecordingLog } from "../harness/recording_log.ts";
import { SimulatedRandom } from "../harness/simulated_disk.ts";
import { FaultyObjects } from "./faulty_objects.ts";
import { BackupWorld } from "./support.ts";

test.each([1, 2, 3])("a restore has everything, whatever the store omits from its listings (seed %d)", async (seed) => {
  const world = await BackupWorld.start(seed, { baseIntervalMs: 15_000 });
  const { objects, random } = world;
  objects.isLocked = true;
  objects.failureRate = 0.08;
  for (let i = 0; i < 4; i++) {
    await world.pass(10, 1);
    world.startArchiver();
  }
  objects.failureRate = 0;
  await world.archive(true);
  for (const end of ["", ...world.names("/log/")]) {
    objects.isUnlisted = (name) => name > end;
    await world.expectNewest();
    objects.isUnlisted = () => random.chance(0.5);
    await world.expectNewest();
  }
});

test("a timeline that is not listed is still the newest, and is missed if its folder is deleted", async () => {
  const world = await BackupWorld.start(4);
  const { objects } = world;
  await world.pass(9, 1);
  const [piece] = world.names(".zst");
  const intact = objects.contents.get(piece)!;
  objects.contents.delete(piece);
  await world.pass(30, 1);
  await world.archive(true);
  objects.isUnlisted = (name) => name.includes("-000002-");
  await world.expectNewest();
  objects.contents.set(piece, intact);
  objects.contents.delete(world.names(".zst").at(-1)!);
  await expect(world.restore({ kind: "newest" })).rejects.toThrow(/can be read:[^]*--to-last-readable/);
  expect((await world.restore({ kind: "newest", tolerates: "hole" })).revision).toBeGreaterThan(1);
  objects.contents.delete(world.names("base.json").at(-1)!);
  await expect(world.restore({ kind: "newest" })).rejects.toThrow("the store lists no intact one");
  for (const name of world.names("-000002-")) objects.contents.delete(name);
  await expect(world.restore({ kind: "newest" })).rejects.toThrow(
    "the newest timeline, which began",
  );
  expect((await world.restore({ kind: "newest", tolerates: "hole" })).revision).toBeGreaterThan(1);
  objects.contents.delete(world.names("timelines/").at(-1)!);
  expect(await world.recordings()).toMatchObject([{ missingIndex: 0 }]);
  await world.restore({ kind: "newest" });
});

test("a missing timeline that an older one has outlived draws only a warning", async () => {
  const world = await BackupWorld.start(9);
  const name = manifestName("1-000001-abcdef", 1, world.wallMs);
  await world.pass(130);
  await storePointer(world.objects, timelinePointerName(2), { name, size: 1 });
  await world.expectNewest();
  const [recording] = await world.recordings();
  const findings: Finding[] = [];
  await world.server.clock.run(verifyRecording(recording, world.loadParts, (finding) => findings.push(finding)));
  expect(findings.filter(({ kind }) => kind !== "ok")).toEqual([
    { kind: "warning", text: expect.stringContaining(`delete ${timelinePointerName(2)} too`) },
  ]);
});

test.each(["intact", "damaged"])(
  "a restore and verify notice a lost last chunk, if its pointer is %s",
  async (pointer) => {
    const world = await BackupWorld.start(5);
    const { contents } = world.objects;
    await world.pass(9, 1);
    await world.archive(true);
    if (pointer === "damaged") contents.set(world.names("/entries/").at(-1)!, new Uint8Array(3));
    await world.expectNewest();
    for (const name of [world.names(".log").at(-1)!, ...world.names("-alive-")]) contents.delete(name);
    await expect(world.restore({ kind: "newest" })).rejects.toThrow("the backup ends early");
    const [recording] = await world.recordings();
    const kinds: string[] = [];
    await world.server.clock.run(verifyRecording(recording, world.loadParts, ({ kind }) => kinds.push(kind)));
    expect(kinds).toEqual(["ok", "early"]);
  },
);

test("an archiver reports a store that does not list what it wrote, and continues its timeline", async () => {
  const log = new RecordingLog();
  const world = await BackupWorld.start(6, { log });
  await world.pass(20, 1);
  expect(JSON.stringify(log)).not.toContain("does not list");
  world.objects.isUnlisted = (name) => name.includes("/log/");
  await world.pass(20, 1);
  expect(JSON.stringify(log)).toContain("does not list");
  world.startArchiver();
  await world.pass(5, 1);
  await world.archive(true);
  expect([world.failures, (await world.recordings()).length]).toEqual([[], 1]);
  await world.expectNewest();
});

test.each([[20, 25], [25, 20]])(
  "after chunks that end at %d and %d, pointers lead to the later end",
  async (one, other) => {
    const objects = new FaultyObjects(new SimulatedRandom(1));
    for (const last of [one, other]) {
      await pointTo(objects, "t", 11, parseChunkName(`t/log/${chunkName(11, last, "a".repeat(16), false)}`, 1)!);
    }
    expect((await pointedChunk(objects, "t", 21))?.last).toBe(25);
  },
);

test("old bases expire, and a restore finds the later ones, without any listing", async () => {
  const world = await BackupWorld.start(7, { baseIntervalMs: 5000, retentionMs: 10_000 });
  await world.pass(1, 1);
  const [first] = world.names("base.json");
  await world.pass(4, 1);
  const [chunk] = world.names(".log");
  world.objects.isUnlisted = () => true;
  await world.pass(50, 1);
  await world.archive(true);
  expect(world.names("base.json")).not.toContain(first);
  expect(world.names(".log")).not.toContain(chunk);
  await world.expectNewest();
});

test("a timeline that began without pointers gets a base at once, which is found although only the old one is listed", async () => {
  const world = await BackupWorld.start(8);
  const { objects } = world;
  await world.pass(20, 1);
  for (const name of [...world.names("/entries/"), ...world.names("timelines/")]) objects.contents.delete(name);
  const [old] = world.names("base.json");
  world.startArchiver();
  await world.pass(10, 1);
  await world.archive(true);
  objects.isUnlisted = (name) => name > old;
  await world.expectNewest();
});
