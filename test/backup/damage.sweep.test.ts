import { expect, test } from "bun:test";
import { verifyRecording } from "../../src/backup/mod.ts";
import { type Chunk, decodeChunk, encodeChunk, encodeManifest, startOf } from "../../src/backup/format.ts";
import { readTimeline } from "../../src/backup/recording.ts";
import { SealedObjects } from "../../src/io/stores/mod.ts";
import { manifestName } from "../../src/backup/names.ts";
import { BackupWorld, TOOLS } from "./support.ts";

/** A backup with two bases, and several chunks after each. */
async function backedUp(seed: number): Promise<BackupWorld> {
  const world = await BackupWorld.start(seed, { baseIntervalMs: 20_000 });
  for (let round = 0; round < 14; round++) {
    for (let i = 0; i < 3; i++) await world.write();
    await world.server.clock.advance(4000);
    await world.archive();
  }
  await world.archive(true);
  return world;
}

async function verify(world: BackupWorld): Promise<string[]> {
  const problems: string[] = [];
  const [recording] = await world.recordings();
  await world.server.clock.run(verifyRecording(recording, world.loadParts, ({ kind, text }) => {
    if (kind === "problem") problems.push(text);
  }));
  return problems;
}

async function takeChunk({ objects: { contents } }: BackupWorld, name: string): Promise<Chunk> {
  const chunk = await decodeChunk(TOOLS, name, contents.get(name)!);
  contents.delete(name);
  return chunk;
}

/** Returns its name. */
function putChunk(world: BackupWorld, { head, entries }: Chunk): string {
  const { name, data } = encodeChunk(TOOLS, head.timeline, { ...head, previous: startOf(head), entries });
  world.objects.contents.set(name, data);
  return name;
}

test("a backup proves itself with read-only credentials, and records the proof if it may write", async () => {
  const world = await backedUp(1);
  const [{ bases, timeline }] = await world.recordings();
  expect(bases.length).toBeGreaterThan(1);
  world.objects.isReadOnly = true;
  expect(await verify(world)).toEqual([]);
  expect(await timeline.verified()).toEqual([]);
  world.objects.isReadOnly = false;
  expect(await verify(world)).toEqual([]);
  expect(await timeline.verified()).toEqual(bases.slice(1).map(({ index }) => index));
  await world.server.stop();
});

test("a restore writes to no file that somebody else has made", async () => {
  const world = await backedUp(1);
  const { disk } = world.server;
  await (await disk.open("restored.db", { write: true, create: true })).close();
  await expect(world.restore({ kind: "newest" })).rejects.toThrow("restored.db");
  expect((await disk.stat("restored.db"))?.size).toBe(0);
  await world.server.stop();
});

test("a damaged base is named, and the one before it is used with its log", async () => {
  const world = await backedUp(2);
  const last = world.moments.at(-1)!;
  for (const piece of world.names("/base/").filter((name) => name.endsWith(".zst")).slice(1)) {
    const data = world.objects.contents.get(piece)!;
    data[data.length >> 1] ^= 1;
  }
  expect((await world.restore({ kind: "newest" })).text).toBe(last.text);
  expect((await verify(world))[0]).toMatch(/base\/[\d-]+\/[0-9a-f]+\.zst is damaged/);
  await world.server.stop();
});

test("a part of the log that is damaged is named, and nothing behind it is given for the newest state", async () => {
  const world = await backedUp(3);
  const { contents } = world.objects;
  const [before, victim] = world.names(".log").slice(-2);
  const sound = contents.get(victim)!.slice();
  contents.get(victim)!.fill(0, -20);
  await expect(world.restore({ kind: "newest" })).rejects.toThrow(
    /is missing or damaged: the last state before it is revision/,
  );
  expect((await verify(world)).join()).toContain("is missing or damaged");

  // Another archiver may have stored the same entries in another chunk.
  const parts = [await decodeChunk(TOOLS, before, contents.get(before)!), await decodeChunk(TOOLS, victim, sound)];
  const head = { ...parts[0].head, notes: parts.flatMap(({ head }) => head.notes) };
  contents.delete(victim);
  putChunk(world, { head, entries: parts.flatMap(({ entries }) => entries) });
  expect((await world.restore({ kind: "newest" })).text).toBe(world.moments.at(-1)!.text);
  await world.server.stop();
});

/** Bugs that an archiver could have. Each writes an archive whose objects are sound by themselves. */
test("seeded bug: a chunk without its last entry", async () => {
  const world = await backedUp(4);
  const { head, entries } = await takeChunk(world, world.names(".log").at(-2)!);
  const [, revision, ms] = head.notes.at(-1)!;
  putChunk(world, { head: { ...head, notes: [[head.last - 1, revision, ms]] }, entries: entries.slice(0, -1) });
  await expect(world.restore({ kind: "newest" })).rejects.toThrow(`WAL entry ${head.last} is`);
  await world.server.stop();
});

test("seeded bug: a base that is ahead of its name", async () => {
  const world = await backedUp(5);
  const [{ bases, timeline }] = await world.recordings();
  const newest = bases.at(-1)!;
  const index = newest.index - 2;
  const name = manifestName(timeline.name.folder, index, newest.ms);
  world.objects.contents.delete(newest.name);
  world.objects.contents.set(name, encodeManifest(TOOLS.crypto, { ...newest, name, index }).data);
  // Two entries would be applied twice.
  await world.expectNewest();
  expect((await verify(world)).join()).toContain(`holds the state after entry ${newest.index}`);
  await world.server.stop();
});

test("seeded bug: an entry that was applied, and is another one in the backup", async () => {
  const world = await backedUp(6);
  const { head, entries } = await takeChunk(world, world.names(".log")[1]);
  putChunk(world, {
    head,
    entries: entries.map((entry, i) => i === 0 ? { ...entry, data: new Uint8Array(0) } : entry),
  });
  expect((await verify(world)).join()).toContain("differs from what the WAL leads to");
  await world.server.stop();
});

const flip = (data: Uint8Array) => void (data[data.length >> 1] ^= 1);

test.each<[string, (world: BackupWorld) => void]>([
  ["an emptied store", ({ objects }) => objects.contents.clear()],
  ["a missing chunk", (world) => world.objects.contents.delete(world.names(".log")[1])],
  ["a flipped bit in a chunk", (world) => flip(world.objects.contents.get(world.names(".log")[1])!)],
  ["an empty last chunk", (world) => world.objects.contents.set(world.names(".log").at(-1)!, new Uint8Array())],
  ["a flipped bit in a base", (world) => flip(world.objects.contents.get(world.names(".zst")[0])!)],
  ["a flipped bit in a manifest", (world) => flip(world.objects.contents.get(world.names("base.json")[0])!)],
  ["a damaged archive.json", ({ objects }) => objects.contents.set("archive.json", new Uint8Array())],
])("%s stops neither a running archiver, nor one that starts, nor the listing", async (_, damage) => {
  for (const isRestarted of [false, true]) {
    const world = await BackupWorld.start(7, { intervalMs: 1000 });
    await world.pass(8, 1);
    damage(world);
    if (world.objects.contents.size > 0) expect(await world.recordings()).toHaveLength(1);
    if (isRestarted) world.startArchiver();
    await world.pass(14, 1);
    await world.archive(true);
    await world.expectNewest();
    expect(world.archiver.statistics.restorableMs).toBe(Math.floor(world.wallMs));
    await world.server.stop();
  }
});

test.each([["no key", 0], ["another key", 2]])(
  "an archiver with %s writes nothing to an encrypted archive, even if the store replaces objects",
  async (_, byte) => {
    const world = await BackupWorld.start(8);
    const { objects } = world;
    const sealed = (byte: number) => byte === 0 ? objects : new SealedObjects(objects, [String(byte).repeat(64)]);
    objects.replaces = true;
    world.archiver = world.makeArchiver({ objects: sealed(1) });
    await world.pass(5, 1);
    for (const isMarkerLost of [false, true]) {
      if (isMarkerLost) objects.contents.delete("archive.json");
      const before = new Map(objects.contents);
      world.archiver = world.makeArchiver({ objects: sealed(byte) });
      await world.pass(2, 1);
      await world.archive(true);
      expect(world.failures.splice(0).map((text) => text.includes("--backup-key-file"))).toEqual([true, true, true]);
      expect(objects.contents).toEqual(before);
    }
    await world.server.stop();
  },
);

test("an archiver with a key leaves an unencrypted archive alone, and advises a new one", async () => {
  const world = await BackupWorld.start(8);
  const { objects } = world;
  await world.pass(5, 1);
  const before = new Map(objects.contents);
  world.archiver = world.makeArchiver({ objects: new SealedObjects(objects, ["1".repeat(64)]) });
  await world.pass(1, 1);
  expect(world.failures).toEqual([expect.stringContaining("back up to a new URL (--backup-to)")]);
  expect(objects.contents).toEqual(before);
  await world.server.stop();
});

test("without its key, an encrypted archive is neither called damaged nor recommended for deletion", async () => {
  const world = await BackupWorld.start(8);
  const { objects } = world;
  world.archiver = world.makeArchiver({ objects: new SealedObjects(objects, ["1".repeat(64)]) });
  await world.pass(5, 1);
  for (const wrong of [objects, new SealedObjects(objects, ["2".repeat(64)])]) {
    world.archiver = world.makeArchiver({ objects: wrong });
    await world.pass(1, 1);
  }
  const advice = expect.stringContaining("Pass the --backup-key-file that it was written with");
  expect(world.failures).toEqual([advice, advice]);
  expect(world.failures.join()).not.toMatch(/damaged|delete/);
  await world.server.stop();
});

test("a single base counts as verified after a verification, but not as proven", async () => {
  const world = await BackupWorld.start(10);
  await world.pass(5, 1);
  const [recording] = await world.recordings();
  expect(world.archiver.statistics.verifiedMs).toBe(0);
  expect(await world.server.clock.run(verifyRecording(recording, world.loadParts, () => {}))).toBe(true);
  world.startArchiver();
  await world.pass(2);
  expect(world.archiver.statistics.verifiedMs).toBe(recording.bases[0].ms);
  expect(await recording.timeline.verified()).toEqual([]);
  await world.server.stop();
});

test("a timeline of a million chunks can be listed", async () => {
  const world = await BackupWorld.start(9);
  await world.pass(1);
  const [{ timeline, bases: [base] }] = await world.recordings();
  const last = base.index + 1_000_000;
  const chunks = Array.from({ length: 1_000_000 }, (_, i) => {
    return { name: "", first: base.index + i + 1, last: base.index + i + 1, size: 1, hasBreaks: false };
  });
  const note = [last, 7, base.ms + 1] as const;
  timeline.wholeLog = () => Promise.resolve({ chunks, heartbeats: [], unlisted: [], lastName: "", missingIndex: 0 });
  timeline.readHead = () => Promise.resolve({ last, notes: [note], current: note } as unknown as Chunk["head"]);
  expect((await readTimeline(timeline))[0]).toMatchObject({ lastIndex: last, end: { index: last, revision: 7 } });
  await world.server.stop();
});

test("a base that expires while it is verified is no problem, and one that only lacks its pieces is", async () => {
  for (const isExpired of [true, false]) {
    const world = await backedUp(1);
    const findings: string[] = [];
    const [recording] = await world.recordings();
    const [first] = recording.bases;
    for (const { name } of first.pieces) world.objects.contents.delete(name);
    if (isExpired) world.objects.contents.delete(first.name);
    const onFinding = ({ kind }: { kind: string }) => void findings.push(kind);
    expect(await world.server.clock.run(verifyRecording(recording, world.loadParts, onFinding))).toBe(isExpired);
    expect(findings.slice(0, 2)).toEqual([isExpired ? "note" : "problem", "ok"]);
  }
});
